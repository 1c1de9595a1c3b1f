// 300 speakers keep up to three million entries. As objects, these would take gigabytes.
import { constants, deflateRawSync, inflateRawSync } from "node:zlib"
import { listSourcedEntries, type SourcedHistoryEntry, sortCausesFirst } from "../../../actors/history/merge.ts"
import { toChunks } from "../../../common/collections.ts"
import type { HistoryResponse } from "../../admin/history.ts"

/** A merge unpacks one block of each daemon at a time. */
const blockEntries = 100

/** A daemon's response, whose entries have moved into compressed blocks, oldest first. */
export interface PackedHistory extends HistoryResponse {
  readonly blocks: readonly Uint8Array[]
}

export function packHistory(response: HistoryResponse): PackedHistory {
  const entries = listSourcedEntries(response).toSorted((a, b) => a.atMs - b.atMs)
  // The copy frees the rest of zlib's output buffer.
  const blocks = Array.from(
    toChunks(entries, blockEntries),
    (block) => new Uint8Array(deflateRawSync(JSON.stringify(block), { level: constants.Z_BEST_SPEED })),
  )
  return { ...response, history: { ...response.history, entries: [] }, blocks }
}

/** Yields the entries in the order of `mergeHistories`. */
export const mergePacked = (histories: readonly PackedHistory[]): Generator<SourcedHistoryEntry, undefined> =>
  sortCausesFirst(mergeByTime(histories))

function* mergeByTime(histories: readonly PackedHistory[]): Generator<SourcedHistoryEntry, undefined> {
  if (histories.length <= 1) {
    for (const block of histories[0]?.blocks ?? [])
      yield* JSON.parse(inflateRawSync(block).toString()) as SourcedHistoryEntry[]
    return
  }

  const middle = histories.length >> 1
  const others = mergeByTime(histories.slice(middle))
  let other = others.next().value
  for (const entry of mergeByTime(histories.slice(0, middle))) {
    for (; other !== undefined && other.atMs < entry.atMs; other = others.next().value) yield other
    yield entry
  }
  for (; other !== undefined; other = others.next().value) yield other
}
