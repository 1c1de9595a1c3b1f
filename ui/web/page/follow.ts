import { useEffect, useState } from "preact/hooks"
import type { Happening, Picture, Update } from "../../model/picture.ts"
import { ask, NoAnswer } from "./ask.ts"
import { changesBetween } from "./changes.ts"

export interface Followed {
  readonly picture?: Picture
  /** What has changed since the page was opened, the newest first. */
  readonly changes: readonly Happening[]
  /** Why nothing comes any more. Absent: it does. */
  readonly lost?: string
}

export interface Cluster extends Followed {
  /** Adds something to what has changed. */
  readonly say: (text: string) => void
}

const mostChanges = 200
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
      changes: [{ atMs: Date.now(), mood: "plain", text }, ...changes],
    }))
  return { ...followed, say }
}

async function run(set: (change: (before: Followed) => Followed) => void): Promise<void> {
  let known = ""
  for (;;) {
    try {
      const update = await ask<Update>(`picture?known=${known}`)
      if (update !== undefined) known = update.version
      set(({ picture: before, changes }) => {
        if (update === undefined) return { changes, ...(before && { picture: before }) }
        const picture = updated(before, update)
        const news = before === undefined ? [] : changesBetween(before, picture)
        return { picture, changes: [...news, ...changes].slice(0, mostChanges) }
      })
    } catch (thrown) {
      const lost = thrown instanceof NoAnswer ? thrown.message : "the answer could not be read"
      set((before) => ({ ...before, lost }))
      if (thrown instanceof NoAnswer && thrown.final) return
      // A dashboard that was started again has other versions.
      known = ""
      await new Promise((resolve) => setTimeout(resolve, retryMs))
    }
  }
}

/** The next picture. What has not changed in it is the same object as before. */
function updated(before: Picture | undefined, { whole, picture, services, gone }: Update): Picture {
  if (whole || before === undefined) return { ...(picture as Picture), services }
  if (services.length + gone.length === 0) return { ...before, ...picture }
  const changed = new Map(services.map((one) => [one.key, one]))
  const left = new Set(gone)
  const list = before.services.flatMap((old) => {
    const next = changed.get(old.key) ?? old
    changed.delete(old.key)
    return left.has(old.key) ? [] : [next]
  })
  const isMore = changed.size > 0
  if (isMore) list.push(...changed.values())
  return { ...before, ...picture, services: isMore ? list.sort((a, b) => (a.key < b.key ? -1 : 1)) : list }
}
