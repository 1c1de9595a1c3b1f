import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"

/** Returns the last word of the records. `moment.ts` also says what is unknown. `entries` are sorted oldest first. */
export function reconstructState(entries: Iterable<SourcedHistoryEntry>, atMs: number): Replay {
  const replay = new Replay()
  for (const entry of entries) if (entry.atMs <= atMs) replay.apply(entry)
  return replay
}
