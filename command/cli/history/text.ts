import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import type { Moment } from "../../../actors/history/moment.ts"
import { describeEntry, formatEntrySource } from "../../../actors/history/describe.ts"
import { markStandIns } from "../../../actors/history/stand-ins.ts"
import type { History } from "../../../actors/history/messages.ts"
import { toChunks } from "../../../common/collections.ts"
import { formatList } from "../../../diagnosis/text.ts"
import { formatTable } from "../../admin/table.ts"
import { formatLocalTime } from "./time.ts"

/** Formats history entries as a table of local time, daemon and description. */
export const formatHistoryEntries = (entries: readonly SourcedHistoryEntry[]): string =>
  [...formatHistoryPages(entries, entries)].join("\n")

const pageLines = 500

/** Yields that table in parts, so that the whole text is never in memory. `samples` has an entry of each daemon. */
export function* formatHistoryPages(
  entries: Iterable<SourcedHistoryEntry>,
  samples: readonly SourcedHistoryEntry[],
): Iterable<string> {
  // Each description starts with the daemon's name. Pad the names, so that they form a column.
  const nameWidth = samples.reduce((widest, entry) => Math.max(widest, formatEntrySource(entry).length), 0)
  for (const page of toChunks(markStandIns(entries), pageLines))
    yield formatTable(
      page.map((entry) => [
        formatLocalTime(entry.atMs),
        describeEntry(entry, formatEntrySource(entry).padEnd(nameWidth + 1)),
      ]),
    )
}

/** Daemons whose records begin within this time count as having started together. */
const togetherMs = 60_000

/** Says when the daemons' records begin, so that a gap is not taken for a quiet time. */
export function describeHistoryStart(histories: readonly Pick<History, "name" | "oldestMs">[]): string | undefined {
  const starts = histories.flatMap(({ name, oldestMs }) => (oldestMs === undefined ? [] : [{ name, oldestMs }]))
  if (starts.length === 0) return undefined
  const times = starts.map(({ oldestMs }) => oldestMs)
  const firstMs = Math.min(...times)
  const late = starts.flatMap(({ name, oldestMs }) => (oldestMs > firstMs + togetherMs ? name : []))
  const gap = `, and are complete from ${formatLocalTime(Math.max(...times))}: those of ${formatList(late)} begin later`
  return `The records begin at ${formatLocalTime(firstMs)}${late.length === 0 ? "" : gap}.`
}

/** Says why the state at a time is not known. `unknown` has the nodes without records of it. */
export function describeGap(atMs: number, unknown: readonly string[], isAnyKnown: boolean): string {
  const why =
    unknown.length > 0
      ? `the records of ${formatList(unknown)} begin later, or break off`
      : "not every speaker has answered"
  return `It is not known what ${isAnyKnown ? "the other nodes" : "was"} announced at ${formatLocalTime(atMs)}: ${why}.`
}

/** Formats which nodes announced each address, and which BGP sessions had failed, at one time in the past. */
export function describeMoment({ addresses, sessions, speakers }: Moment, gap?: string): string {
  const name = (node = "-") => (speakers.get(node) === "unknown" ? `${node} (last known)` : node)
  const rows = [...addresses].flatMap(([ip, { services, layer2, bgp, routers }]) =>
    services.length === 0 && layer2 === undefined && bgp.length === 0
      ? []
      : [
          [
            ip,
            services.join(", ") || "-",
            name(layer2),
            bgp.map(name).join(", ") || "-",
            Object.keys(routers).sort().join(", ") || "-",
          ],
        ],
  )
  const down = sessions
    .filter(({ node, state }) => state === "down" && speakers.get(node) === "running")
    .map(({ node, peer }) => `${node} had no BGP session with ${peer}`)
  const none = gap === undefined ? "nothing was announced" : "The records that reach back show no announcement."
  const found = rows.length === 0 ? none : formatTable([["ADDRESS", "SERVICE", "LAYER 2", "BGP", "ROUTERS"], ...rows])
  const unheard = [...speakers].flatMap(([node, state]) =>
    state === "silent"
      ? `${node} did not respond`
      : state === "stopped"
        ? `the speaker on ${node} was not running`
        : [],
  )
  return [found, [...unheard, ...down].join("\n"), gap].filter(Boolean).join("\n\n")
}
