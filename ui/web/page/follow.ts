import { useEffect, useState } from "preact/hooks"
import type { ViewModel, Update } from "../../model/view-model.ts"
import { request, RequestError } from "./api.ts"
import { type Change, changesBetween, mergeChanges } from "./changes.ts"

export interface Followed {
  readonly model?: ViewModel
  /** What has changed since the page was opened, the newest first. */
  readonly changes: readonly Change[]
  /** Why nothing comes any more. Absent: it does. */
  readonly lost?: string
}

export interface Cluster extends Followed {
  /** Adds something to what has changed. */
  readonly say: (text: string) => void
}

const retryMs = 1_000

/** The cluster as it is, for as long as the page is open. */
export function useCluster(): Cluster {
  const [followed, setFollowed] = useState<Followed>({ changes: [] })
  useEffect(() => {
    void run(setFollowed)
  }, [])
  const say = (text: string) =>
    setFollowed(({ changes, ...rest }) => ({
      ...rest,
      changes: [{ atMs: Date.now(), severity: "plain", text }, ...changes],
    }))
  return { ...followed, say }
}

async function run(set: (change: (before: Followed) => Followed) => void): Promise<void> {
  let known = ""
  for (;;) {
    try {
      const update = await request<Update>(`model?known=${known}`)
      if (update !== undefined) known = update.version
      set(({ model: before, changes }) => {
        if (update === undefined) return { changes, ...(before && { model: before }) }
        const model = updated(before, update)
        const news = before === undefined ? [] : changesBetween(before, model)
        return { model, changes: mergeChanges(changes, news) }
      })
    } catch (thrown) {
      const lost = thrown instanceof RequestError ? thrown.message : "the answer could not be read"
      set((before) => ({ ...before, lost }))
      if (thrown instanceof RequestError && thrown.final) return
      // A dashboard that was started again has other versions.
      known = ""
      await new Promise((resolve) => setTimeout(resolve, retryMs))
    }
  }
}

/** The next view model. What has not changed in it is the same object as before. */
function updated(before: ViewModel | undefined, { whole, model, services, gone }: Update): ViewModel {
  if (whole || before === undefined) return { ...(model as ViewModel), services }
  if (services.length + gone.length === 0) return { ...before, ...model }
  const changed = new Map(services.map((one) => [one.key, one]))
  const left = new Set(gone)
  const list = before.services.flatMap((old) => {
    const next = changed.get(old.key) ?? old
    changed.delete(old.key)
    return left.has(old.key) ? [] : [next]
  })
  const isMore = changed.size > 0
  if (isMore) list.push(...changed.values())
  return { ...before, ...model, services: isMore ? list.sort((a, b) => (a.key < b.key ? -1 : 1)) : list }
}
