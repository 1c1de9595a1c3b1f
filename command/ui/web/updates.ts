import { isDeepStrictEqual } from "node:util"
import type { ViewModel, ServiceModel, ViewModelUpdate } from "../model/view-model.ts"

/** Sends each new version of the cluster's view model to the browsers that wait for it by long polling. */
export interface ViewModelUpdates {
  /** Signals that the cluster has changed, which schedules a rebuild of the view model. */
  readonly touch: () => void
  /**
   * Returns the changes since `version` as a `ViewModelUpdate` in JSON. If `version` is the current one, waits up to 4 s for
   * a change, and returns undefined if there is none.
   */
  readonly after: (version: string) => Promise<string | undefined>
  readonly stop: () => void
}

/** The debounce time. All changes within this time cause a single rebuild of the view model. */
const debounceMs = 20
/** The empty answer after this time tells the page that the command still runs. */
const pollTimeoutMs = 4_000

/** Serves the dashboard's view model to long-polling clients. Calls `build` only after a cluster change has been signaled. */
export function startViewModelUpdates(build: () => ViewModel): ViewModelUpdates {
  const waiting = new Set<() => void>()
  let version = 0
  let newest: Snapshot | undefined
  /** The JSON update that turns the previous version of the view model into the current one. */
  let update = ""
  let timer: NodeJS.Timeout | undefined
  let isTouched = false

  function rebuild(): void {
    const startMs = performance.now()
    const snapshot = toSnapshot(build())
    // An update cannot say that a part is gone.
    const isFull = newest === undefined || newest.parts.keys().some((name) => !snapshot.parts.has(name))
    const changes = diffSnapshots(isFull ? undefined : newest, snapshot)
    // Pause for twice as long as this rebuild took, so that rebuilds use at most a third of the time.
    timer = setTimeout(endCooldown, Math.max(debounceMs, 2 * (performance.now() - startMs)))
    if (changes === undefined) return
    version++
    newest = snapshot
    update = JSON.stringify({
      version: String(version),
      isFull,
      ...changes,
    } satisfies ViewModelUpdate)
    for (const wake of waiting) wake()
  }

  function endCooldown(): void {
    timer = undefined
    if (isTouched) scheduleRebuild()
  }

  function scheduleRebuild(): void {
    isTouched = false
    timer = setTimeout(rebuild, debounceMs)
  }

  /** Returns the whole view model as a JSON update, for browsers that are more than one version behind. */
  const stringifyFullUpdate = (snapshot: Snapshot): string =>
    JSON.stringify({
      version: String(version),
      isFull: true,
      ...listEverything(snapshot),
    } satisfies ViewModelUpdate)

  return {
    touch() {
      isTouched = true
      if (timer === undefined) scheduleRebuild()
    },
    async after(known) {
      if (newest !== undefined && known !== String(version))
        return known === String(version - 1) ? update : stringifyFullUpdate(newest)
      const isWoken = await new Promise<boolean>((resolve) => {
        const finish = (hasChanged: boolean) => {
          clearTimeout(timeout)
          waiting.delete(wake)
          resolve(hasChanged)
        }
        const wake = () => finish(true)
        const timeout = setTimeout(() => finish(false), pollTimeoutMs)
        waiting.add(wake)
      })
      return isWoken ? update : undefined
    },
    stop() {
      clearTimeout(timer)
      for (const wake of waiting) wake()
    },
  }
}

/** The dashboard's view model, split into maps so that two versions can be compared entry by entry. */
interface Snapshot {
  readonly atMs: number
  readonly services: ReadonlyMap<string, ServiceModel>
  /** The dashboard's data other than the Services, such as `nodes` and `pools`. Each part is resent only if it changes. */
  readonly parts: ReadonlyMap<string, unknown>
}

function toSnapshot({ atMs, services, ...rest }: ViewModel): Snapshot {
  return {
    atMs,
    services: new Map(services.map((service) => [service.key, service])),
    parts: new Map(Object.entries(rest)),
  }
}

type Changes = Pick<ViewModelUpdate, "model" | "services" | "removed">

const listEverything = ({ atMs, services, parts }: Snapshot): Changes => ({
  model: { atMs, ...Object.fromEntries(parts) },
  services: [...services.values()],
  removed: [],
})

/** Compares two view models. Returns undefined if only the time has changed. */
function diffSnapshots(before: Snapshot | undefined, now: Snapshot): Changes | undefined {
  if (before === undefined) return listEverything(now)
  // The deep comparison is fast, because `build-view-model.ts` reuses the objects of unchanged Services.
  const services = [...now.services.values()].filter(
    (service) => !isDeepStrictEqual(service, before.services.get(service.key)),
  )
  const removed = [...before.services.keys()].filter((key) => !now.services.has(key))
  const parts = [...now.parts].filter(([name, value]) => !isDeepStrictEqual(value, before.parts.get(name)))
  if (services.length + removed.length + parts.length === 0) return undefined
  return { model: { atMs: now.atMs, ...Object.fromEntries(parts) }, services, removed }
}
