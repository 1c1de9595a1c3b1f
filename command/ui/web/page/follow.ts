import { useEffect, useState } from "preact/hooks"
import type { TimelineEvent, ViewModel, ViewModelUpdate } from "../../model/view-model.ts"
import { requestApi, describeRequestError } from "./api.ts"
import { type TimelineChange, diffViewModels, mergeChanges } from "./changes.ts"

interface DashboardState {
  readonly model?: ViewModel
  /** The changes in the cluster since the dashboard was opened, newest first. */
  readonly changes: readonly TimelineChange[]
  /** The error message while the dashboard has no connection to its server. */
  readonly lost?: string
  /** When the server last answered, in Unix milliseconds. */
  readonly answeredMs?: number
  /** The results of the user's experiments in a lab, newest first. */
  readonly reports: readonly TimelineEvent[]
}

export interface LiveCluster extends DashboardState {
  /** Adds a message to the dashboard's list of recent events. */
  readonly report: (text: string) => void
}

const retryMs = 1_000
const maxReports = 30

/** Keeps the view model up to date by long polling. */
export function useCluster(): LiveCluster {
  const [followed, setFollowed] = useState<DashboardState>({ changes: [], reports: [] })
  useEffect(() => {
    void run(setFollowed)
  }, [])
  const report = (text: string) =>
    setFollowed((before) => ({
      ...before,
      reports: [{ atMs: Date.now(), severity: "plain", text }, ...before.reports.slice(0, maxReports - 1)],
    }))
  return { ...followed, report }
}

async function run(set: (change: (before: DashboardState) => DashboardState) => void): Promise<void> {
  let known = ""
  for (;;) {
    try {
      if (document.hidden) {
        set((before) => ({ ...before, lost: "Reconnecting …" }))
        await waitUntilVisible()
        known = ""
      }
      const update = await requestApi<ViewModelUpdate>(`model?known=${known}`)
      if (update !== undefined) known = update.version
      const answeredMs = Date.now()
      set(({ model: before, changes, reports }) => {
        const model = update === undefined ? before : applyUpdate(before, update)
        const added = before && model && model !== before ? diffViewModels(before, model) : []
        return { changes: mergeChanges(changes, added), reports, answeredMs, ...(model && { model }) }
      })
    } catch (thrown) {
      set((before) => ({ ...before, lost: describeRequestError(thrown) }))
      // Forget the last known data version, because the server may have restarted.
      // The next request then fetches all data.
      known = ""
      await new Promise((resolve) => setTimeout(resolve, retryMs))
    }
  }
}

/** A browser opens six connections to a server, so the long polls of tabs in the background would starve the one in front. */
const waitUntilVisible = (): Promise<unknown> =>
  new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }))

/** Returns the view model with an update applied. The objects of unchanged parts are reused. */
function applyUpdate(before: ViewModel | undefined, { isFull, model, services, removed }: ViewModelUpdate): ViewModel {
  if (isFull || before === undefined) return { ...(model as ViewModel), services }
  if (services.length + removed.length === 0) return { ...before, ...model }
  const changed = new Map(services.map((service) => [service.key, service]))
  const left = new Set(removed)
  const list = before.services.flatMap((old) => {
    const next = changed.get(old.key) ?? old
    changed.delete(old.key)
    return left.has(old.key) ? [] : [next]
  })
  const hasNewServices = changed.size > 0
  if (hasNewServices) list.push(...changed.values())
  return { ...before, ...model, services: hasNewServices ? list.sort((a, b) => (a.key < b.key ? -1 : 1)) : list }
}
