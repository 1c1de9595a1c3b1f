import { describeEntry, tellerOf } from "../../actors/history/words.ts"
import type { FollowedPast } from "../model/past.ts"
import type { Happened } from "./screen.ts"

const mostHappened = 500
/** What happened before the screen was opened, and is still of interest. */
const pastMs = 3_600_000

/** What happened in a cluster, and what was `said` besides; the oldest first. */
export function happenedIn(past: FollowedPast, said: readonly Happened[], openedMs: number): readonly Happened[] {
  const told = past.newest(mostHappened).filter(({ atMs }) => atMs > openedMs - pastMs)
  const happened = told.map(
    (entry): Happened => ({ atMs: entry.atMs, by: tellerOf(entry), text: describeEntry(entry) }),
  )
  return [...happened, ...said].toSorted((a, b) => a.atMs - b.atMs).slice(-mostHappened)
}
