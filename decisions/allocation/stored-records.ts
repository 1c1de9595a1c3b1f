import { formatDuration } from "../../common/duration.ts"
import { formatAddressRecords, maxRecordBytes, maxStoredBytes, type UnknownLine } from "../../config/address-records.ts"
import type { ConfigMapData } from "../../config/config-map-store.ts"
import { formatStoredClaims } from "../../config/stored-claims.ts"
import { findPool } from "./pool-index.ts"
import type { RetentionTable } from "./retention-table.ts"

/** The whole ConfigMap is written at each change, so the history must not make up most of it. */
const maxHistoryBytes = 300_000

/**
 * Returns the content of the ConfigMap for a table. What this release does not know of `stored` stays: other keys, and the lines
 * `unknown` of `assignments` and `unknownHistory` of `history`. The displaced Services, the other claims and then the history get
 * the room that is left.
 *
 * With keys of 30 characters, there is room for a displaced address of each of 8,000 Services. Among 15,000 Services, only 5,400
 * fit. A Service has at most about eight further retained addresses.
 */
export function formatStoredRecords(
  table: RetentionTable,
  stored: ConfigMapData | undefined,
  unknown: readonly UnknownLine[],
  unknownHistory: readonly string[],
): ConfigMapData {
  const { displaced, claims, history, ...others } = stored ?? {}
  // Only in a pool that assigns on request can a changed request change what a restored Service gets.
  const texts = formatStoredClaims(table.claims, stored ?? {}, (ip) => !findPool(table.pools, [ip])?.autoAssign)
  const all = formatAddressRecords(texts.records, unknown)
  const assignments = all.length > maxRecordBytes ? all.slice(0, all.lastIndexOf("\n", maxRecordBytes - 1) + 1) : all
  const data: Record<string, string> = { ...others, retention: formatDuration(table.retentionMs), assignments }
  const countLeft = () => Object.values(data).reduce((left, text) => left - Buffer.byteLength(text), maxStoredBytes)
  // A key that another field manager has written stays unless it is set, so an existing one is never left out.
  const setText = (key: string, before: string | undefined, text: string) => {
    const fitting = text.slice(0, text.lastIndexOf("\n", countLeft() - 1) + 1)
    if (fitting !== "" || before !== undefined) data[key] = fitting
  }

  setText("displaced", displaced, texts.displaced)
  setText("claims", claims, texts.claims)
  const foreign = unknownHistory.map((line) => `${line}\n`).join("")
  const room = Math.min(maxHistoryBytes, countLeft() - foreign.length)
  setText("history", history, foreign + (table.retentionMs > 0 ? table.history.format(room) : ""))
  return data
}
