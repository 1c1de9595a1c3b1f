import type { SourcedHistoryEntry } from "../../actors/history/merge.ts"
import type { HistoricalState } from "../../actors/history/historical-state.ts"
import { describeEntry, formatEntrySource } from "../../actors/history/describe.ts"
import { formatTable } from "../../admin/table.ts"
import { formatLocalTime } from "./time.ts"

/** Formats history entries as a table of local time, daemon and description. */
export function formatHistoryEntries(entries: readonly SourcedHistoryEntry[]): string {
  // Each description starts with the daemon's name. Pad the names, so that they form a column.
  const nameWidth = entries.reduce((widest, entry) => Math.max(widest, formatEntrySource(entry).length), 0)
  return formatTable(
    entries.map((entry) => [
      formatLocalTime(entry.atMs),
      describeEntry(entry, formatEntrySource(entry).padEnd(nameWidth + 1)),
    ]),
  )
}

/** Formats which nodes announced each address, and which BGP sessions had failed, at one time in the past. */
export function describeHistoricalState({ addresses, sessions }: HistoricalState): string {
  const rows = [...addresses].flatMap(([ip, { services, layer2, bgp }]) =>
    services.length === 0 && layer2 === undefined && bgp.length === 0
      ? []
      : [[ip, services.join(", ") || "-", layer2 ?? "-", bgp.join(", ") || "-"]],
  )
  const down = sessions.filter(({ isUp }) => !isUp).map(({ node, peer }) => `${node} had no BGP session with ${peer}`)
  const found =
    rows.length === 0 ? "nothing was announced" : formatTable([["ADDRESS", "SERVICE", "LAYER 2", "BGP"], ...rows])
  return [found, ...(down.length === 0 ? [] : ["", ...down])].join("\n")
}
