import { once } from "node:events"
import { setTimeout } from "node:timers/promises"
import { type ClusterOptions, selectCluster, withCluster } from "../../admin/connect/cluster.ts"
import type { ServiceScope } from "../../admin/connect/select-services.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { describeSystemError } from "../../../common/output.ts"
import { watchCluster } from "../model/cluster.ts"
import { groupTimelineItems, listTimelineItems } from "../model/events.ts"
import { renderScreen, type ScreenContent } from "./screen.ts"
import { openTerminal } from "./terminal.ts"
import { initialViewState, applyKey } from "./view-state.ts"

/** The flags of `troupe top`. */
export interface TopOptions extends ClusterOptions, ServiceScope {
  readonly troupeNamespace: string
  readonly lbClass?: string
}

/** The additional content and keyboard shortcuts that `troupe lab` adds to the `troupe top` screen. */
export interface LabScreenExtension {
  /** Returns the test cluster's latest HTTP results (from its client) and routes (from its router). Called twice a second. */
  readonly observe: () => Promise<Pick<ScreenContent, "client" | "routes">>
  readonly keys: Readonly<Record<string, KeyboardShortcut>>
  /** Lines of text that are always shown above the footer. */
  readonly banner: readonly string[]
  readonly hints: readonly string[]
  /** Registers a callback for the lab's progress messages. */
  readonly listen: (onMessage: (text: string) => void) => void
}

/** The action of a keyboard shortcut, with the label that the footer shows for it. */
export interface KeyboardShortcut {
  readonly label: string
  /** Runs when the user presses the shortcut's key. Returns a message to show to the user. */
  readonly act: () => Promise<string>
}

const redrawDelayMs = 100
/** A frame is followed by a pause of this many times its duration, because the lab's API server shares the process. */
const pauseFactor = 4
const observeIntervalMs = 500
/** How often the screen is redrawn even if the cluster is unchanged. Some content, such as ages, depends on the current time. */
const refreshIntervalMs = 5_000
const maxEntries = 5_000
const maxEventAgeMs = 3_600_000

/** Shows the `troupe top` screen until the user quits or the signal `stopped` is aborted. */
export async function runTop(options: TopOptions, stopped: AbortSignal, extension?: LabScreenExtension): Promise<void> {
  const { troupeNamespace: installNamespace, lbClass } = options
  const place = await selectCluster(options)
  await withCluster(options, async (cluster) => {
    const oldestMs = Date.now() - maxEventAgeMs
    const quit = new AbortController()
    const ended = AbortSignal.any([quit.signal, stopped])

    const { banner = [], hints = [], keys: actions = {} } = extension ?? {}
    const keys = Object.entries(actions).map(([key, { label }]) => [key, label] as const)
    let content: ScreenContent = { model: undefined, events: [], keys, banner, hints }
    if (extension !== undefined) content = { ...content, client: new Map() }
    let state = initialViewState
    let isStale = true
    let timer: NodeJS.Timeout | undefined
    let pausedUntilMs = 0
    let lastAction = Promise.resolve()

    function draw(): void {
      const { lines, from } = renderScreen(content, state, terminal.size())
      state = { ...state, from }
      terminal.draw(lines)
    }

    function rebuild(): void {
      const startMs = performance.now()
      timer = undefined
      if (isStale && followed.isComplete()) {
        const items = listTimelineItems(followed.past.entries()).slice(-maxEntries)
        const events = groupTimelineItems(items.filter(({ atMs }) => atMs > oldestMs))
        content = { ...content, model: followed.model(), events }
        isStale = false
      }
      draw()
      const endMs = performance.now()
      pausedUntilMs = endMs + Math.min(refreshIntervalMs, pauseFactor * (endMs - startMs))
    }

    function update(change: Partial<ScreenContent>): void {
      content = { ...content, ...change }
      const delayMs = Math.max(redrawDelayMs, pausedUntilMs - performance.now())
      if (!ended.aborted) timer ??= globalThis.setTimeout(rebuild, delayMs)
    }

    function invalidate(): void {
      isStale = true
      update({})
    }

    async function keepObserving({ observe }: LabScreenExtension): Promise<void> {
      while (!ended.aborted) {
        update(await observe().catch(() => ({})))
        await setTimeout(observeIntervalMs)
      }
    }

    const showMessage = (text: string) => update({ banner: [...banner, text] })
    const followed = watchCluster(
      cluster,
      omitUndefined({ place, scope: options, installNamespace, lbClass }),
      invalidate,
    )
    const refresh = setInterval(invalidate, refreshIntervalMs)

    const terminal = openTerminal({
      resized: draw,
      key(key) {
        if (key === "interrupt" || (key === "q" && !state.isTyping)) return quit.abort()
        const action = state.isTyping ? undefined : actions[key]
        if (action === undefined) state = applyKey(state, key) ?? state
        else lastAction = lastAction.then(action.act).catch(describeSystemError).then(showMessage)
        draw()
      },
    })

    try {
      draw()
      extension?.listen(showMessage)
      if (extension !== undefined) void keepObserving(extension)
      if (!ended.aborted) await once(ended, "abort")
    } finally {
      clearTimeout(timer)
      clearInterval(refresh)
      terminal.close()
      await followed.stop()
    }
  })
}
