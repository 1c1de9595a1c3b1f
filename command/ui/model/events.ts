import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { describeEntry, describeStandIn, formatEntrySource } from "../../../actors/history/describe.ts"
import { markStandIns } from "../../../actors/history/stand-ins.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { formatList, pluralize } from "../../../diagnosis/text.ts"
import type { TimelineEvent } from "./view-model.ts"

/** History entries of the same type that occur within this time are shown as one event in the timeline. */
const groupWithinMs = 2_000
const maxDetails = 50

/** The types of history entries that are shown with the severity `good`. */
const good = new Set<SourcedHistoryEntry["type"]>([
  "address-assigned",
  "announcement-started",
  "session-up",
  "path-up",
  "configuration-adopted",
])
const bad = new Set<SourcedHistoryEntry["type"]>([
  "address-refused",
  "conflict",
  "split-brain",
  "session-down",
  "path-down",
  "configuration-refused",
  "actor-crashed",
])

type Group = [SourcedHistoryEntry, ...SourcedHistoryEntry[]]

/** Converts history entries to timeline events, oldest first. All entries of one failover become a single event. */
export function toTimelineEvents(entries: readonly SourcedHistoryEntry[]): readonly TimelineEvent[] {
  const groups: Group[] = []
  const open = new Map<string, Group>()
  for (const entry of markStandIns(entries)) {
    const key = [
      entry.type,
      entry.isStandIn,
      "from" in entry && entry.from,
      "peer" in entry && entry.peer,
      "protocol" in entry && entry.protocol,
    ].join()
    const group = open.get(key)
    const isRecent = group !== undefined && entry.atMs - group[0].atMs <= groupWithinMs
    if (isRecent && !group.some((other) => isRival(entry, other))) group.push(entry)
    else {
      const next: Group = [entry]
      groups.push(next)
      open.set(key, next)
    }
  }
  return groups.map(toEvent).sort((a, b) => a.atMs - b.atMs)
}

/** Two nodes that announce one Service by layer 2 do so in turn. In one line, they would read like a split brain. */
const isRival = (entry: SourcedHistoryEntry, other: SourcedHistoryEntry): boolean =>
  "protocol" in entry &&
  "protocol" in other &&
  entry.protocol === "layer2" &&
  entry.service === other.service &&
  entry.by !== other.by

function toEvent(group: Group): TimelineEvent {
  const [first] = group
  const isSingle = group.length === 1
  return omitUndefined({
    // Date a group of history entries by its last entry. A click on the event then shows the cluster after all of them.
    atMs: (group.at(-1) ?? first).atMs,
    severity:
      first.type === "taken-over" ? "warn" : good.has(first.type) ? "good" : bad.has(first.type) ? "bad" : "plain",
    text: isSingle && first.type !== "taken-over" ? describe({ ...first, reason: "" }) : describeGroup(group),
    reason: (group.every(({ reason }) => reason === first.reason) && first.reason) || undefined,
    details: isSingle ? undefined : group.slice(0, maxDetails).map(describe),
    service: isSingle && "service" in first ? first.service : undefined,
  })
}

const describe = (entry: SourcedHistoryEntry): string => describeEntry(entry, formatEntrySource(entry))

function describeGroup(group: Group): string {
  const [first] = group
  const names = [...new Set(group.map(formatEntrySource))].sort()
  const sources =
    names.length < 3 ? formatList(names) : pluralize(names.length, names.includes("controller") ? "daemon" : "node")
  const ips = [...new Set(group.flatMap((entry) => ("ips" in entry ? entry.ips : [])))]
  const addresses = ips.length === 1 ? ips.join() : `${ips.length} addresses`
  const keys = [...new Set(group.flatMap((entry) => ("service" in entry ? entry.service : [])))]
  const services = keys.length === 1 ? keys.join() : pluralize(keys.length, "Service")
  if (first.isStandIn) return describeStandIn(first.type, sources, services)
  const protocol = "protocol" in first && first.protocol === "bgp" ? "BGP" : "layer 2"
  const peer = "peer" in first ? first.peer : ""
  const texts: Partial<Record<SourcedHistoryEntry["type"], string>> = {
    "taken-over": `${addresses} failed over from ${"from" in first ? first.from : ""} to ${sources}`,
    "handed-back": `${sources} returned ${addresses}`,
    "handed-over": `${sources} handed over ${addresses}`,
    "announcement-started": `${sources} began to announce ${services} by ${protocol}`,
    "announcement-ended": `${sources} stopped announcing ${services} by ${protocol}`,
    "address-assigned": `${addresses} assigned to ${services}`,
    "address-kept": `${addresses} kept by ${services}`,
    "address-released": `${addresses} released by ${services}`,
    "session-up": `${sources} established a BGP session to ${peer}`,
    "session-down": `${sources} lost the BGP session to ${peer}`,
    "routes-sent": `${sources} sent routes to ${peer}`,
    "configuration-adopted": `${sources} loaded the configuration`,
    started: `${sources} started`,
  }
  return texts[first.type] ?? `${describe({ ...first, reason: "" })} (and ${group.length - 1} similar)`
}
