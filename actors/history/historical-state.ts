import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"
import { markStandIns } from "./stand-ins.ts"

/** Which node answers ARP or NDP for each address, by the last word of the records. `moment.ts` also says what is unknown. */
export interface HistoricalState {
  readonly addresses: ReadonlyMap<string, { readonly layer2: string | undefined }>
}

/** `entries` are sorted oldest first. */
export function reconstructState(entries: Iterable<SourcedHistoryEntry>, atMs: number): HistoricalState {
  const replay = new Replay()
  for (const entry of markStandIns(entries)) if (entry.atMs <= atMs) replay.apply(entry)
  return replay
}
