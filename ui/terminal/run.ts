import { once } from "node:events"
import { setTimeout } from "node:timers/promises"
import { UserError } from "../../common/user-error.ts"
import { type ClusterOptions, placeOf, withCluster } from "../../admin/connect/cluster.ts"
import { followCluster } from "../model/cluster.ts"
import type { Picture } from "../model/picture.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { happenedIn } from "./happenings.ts"
import { everything, press } from "./looking.ts"
import { type Happened, screen, type Shown, withinList } from "./screen.ts"
import { openTerminal } from "./terminal.ts"

export interface TopOptions extends ClusterOptions {
  /** Where Troupe and its resources live. */
  readonly troupeNamespace: string
  readonly lbClass?: string
}

/** What a lab can show and do besides. */
export interface Beside {
  /** Asked again and again. */
  readonly look: () => Promise<Pick<Shown, "client" | "tables">>
  readonly keys: Readonly<Record<string, Action>>
  /** Lines that stay on the screen. */
  readonly banner: readonly string[]
  readonly hints: readonly string[]
  /** Calls `tell` with what it has to say, from now on. */
  readonly listen: (tell: (text: string) => void) => void
}

export interface Action {
  readonly does: string
  /** Gives a line to say, or nothing. */
  readonly act: () => Promise<string | undefined>
}

/** Changes come in crowds. */
const drawWithinMs = 100
const lookEveryMs = 500
const mostSaid = 100

/** The live screen of a cluster, until somebody quits or the signal. */
export async function runTop(options: TopOptions, stopped: AbortSignal, beside?: Beside): Promise<void> {
  const { troupeNamespace: home, lbClass } = options
  const place = await placeOf(options)
  await withCluster(options, async (cluster) => {
    const openedMs = Date.now()
    const quit = new AbortController()
    const ends = AbortSignal.any([quit.signal, stopped])
    const keys = Object.entries(beside?.keys ?? {}).map(([key, { does }]) => [key, does] as const)
    let looking = everything
    let seen: Pick<Shown, "client" | "tables"> = {}
    let said: readonly Happened[] = []
    let picture: Picture | undefined
    let isOld = true
    let timer: NodeJS.Timeout | undefined

    function draw(): void {
      timer = undefined
      if (isOld && followed.complete()) {
        picture = followed.picture()
        isOld = false
      }
      const happened = happenedIn(followed.past, said, openedMs)
      const shown = {
        picture,
        happened,
        ...seen,
        keys,
        banner: [...(beside?.banner ?? []), ...said.slice(-1).map(({ text }) => text)],
        hints: beside?.hints ?? [],
      }
      looking = withinList(shown, looking, terminal.size())
      terminal.draw(screen(shown, looking, terminal.size()))
    }
    const drawSoon = () => {
      if (ends.aborted) return
      timer ??= globalThis.setTimeout(draw, drawWithinMs)
    }
    const followed = followCluster(cluster, omitUndefined({ place, home, lbClass }), () => {
      isOld = true
      drawSoon()
    })
    const say = (text: string) => {
      said = [...said, { atMs: Date.now(), by: "lab", text }].slice(-mostSaid)
      drawSoon()
    }
    beside?.listen(say)

    let last: Promise<unknown> = Promise.resolve()
    /** One after the other, in the order in which they were asked for. */
    function act({ act: doIt }: Action): void {
      last = last.then(doIt).then(
        (line) => (line === undefined ? undefined : say(line)),
        (error: unknown) => say(error instanceof UserError ? error.message : "that did not work"),
      )
    }
    const terminal = openTerminal({
      resized: draw,
      key(key) {
        if (key === "interrupt" || (key === "q" && !looking.isTyping)) return quit.abort()
        const action = looking.isTyping ? undefined : beside?.keys[key]
        if (action !== undefined) return act(action)
        looking = press(looking, key) ?? looking
        draw()
      },
    })
    async function look({ look: lookOnce }: Beside): Promise<void> {
      while (!ends.aborted) {
        seen = await lookOnce().catch(() => seen)
        drawSoon()
        await setTimeout(lookEveryMs)
      }
    }
    try {
      draw()
      if (beside !== undefined) void look(beside)
      if (!ends.aborted) await once(ends, "abort")
    } finally {
      clearTimeout(timer)
      terminal.close()

      await followed.stop()
    }
  })
}
