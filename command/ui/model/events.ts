import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { describeEntry, formatEntrySource } from "../../../actors/history/describe.ts"
import { coversAny, isBookkeeping, isLayer2Step, listItems, listMentionedNames } from "../../../actors/history/entry.ts"
import { listMoves, type Move } from "../../../actors/history/moves.ts"
import { memoize } from "../../../common/collections.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { getIpFamily, ipToNumber, parseIp } from "../../../protocols/ip.ts"
import { formatList, pluralize } from "../../../diagnosis/text.ts"
import { createPrefixTest, nameNodes, parseSearch, problemSearchTerm } from "./search.ts"
import type { PoolModel, TimelineEvent, ViewModel } from "./view-model.ts"

/** History entries of the same type that occur within this time are shown as one event in the timeline. */
const groupWithinMs = 2_000
const maxDetails = 50

/** The types of history entries that are shown with the severity `good`. */
const good = new Set<SourcedHistoryEntry["type"]>([
  "address-assigned",
  "announcement-started",
  "node-responds",
  "session-up",
  "path-up",
  "link-up",
  "configuration-adopted",
])
const bad = new Set<SourcedHistoryEntry["type"]>([
  "address-refused",
  "conflict",
  "split-brain",
  "node-silent",
  "session-down",
  "path-down",
  "link-down",
  "configuration-refused",
  "actor-crashed",
])

type Item = SourcedHistoryEntry | Move
type Group<T = SourcedHistoryEntry> = [T, ...T[]]

/** Returns the moves and the other entries, oldest first. */
export const listTimelineItems = memoize((entries: readonly SourcedHistoryEntry[]): readonly Item[] => {
  const sinceMs = findRecordingStarts(entries)
  const isMovePart = (entry: SourcedHistoryEntry) =>
    entry.type.startsWith("answers-") || (isLayer2Step(entry) && entry.atMs >= (sinceMs.get(entry.by) ?? Infinity))
  const others = entries.filter((entry) => !isBookkeeping(entry) && !isMovePart(entry))
  return [...others, ...listMoves(entries)].sort((a, b) => a.atMs - b.atMs)
})

/** Returns the start of each speaker's first process that has recorded its state. Before it, there are events, but no moves. */
function findRecordingStarts(entries: readonly SourcedHistoryEntry[]): ReadonlyMap<string, number> {
  const [startedMs, sinceMs] = [new Map<string, number>(), new Map<string, number>()]
  for (const { type, by, atMs } of entries)
    if (type === "started") startedMs.set(by, atMs)
    else if (type === "recording-started") sinceMs.getOrInsert(by, startedMs.get(by) ?? -Infinity)
  return sinceMs
}

const listNames = (item: Item): readonly string[] =>
  item.type === "move"
    ? [item.ip, ...item.services, item.from ?? "", item.to ?? ""]
    : [item.by, formatEntrySource(item), ...listMentionedNames(item)]

/** Returns a test for the addresses, and the prefixes by their first one, that lie in the pool. */
function createPoolTest({ ranges }: PoolModel): (item: string) => boolean {
  return (item) => {
    const ip = parseIp(item.split("/")[0] ?? "")
    return ranges.some(({ first: text, length }) => {
      const first = parseIp(text)
      if (ip === undefined || first === undefined || getIpFamily(ip) !== getIpFamily(first)) return false
      const offset = ipToNumber(ip) - ipToNumber(first)
      return offset >= 0 && offset < length
    })
  }
}

const listAddressesOf = (item: Item, service: string): readonly string[] =>
  "service" in item && item.service === service && "ips" in item ? item.ips : []

/**
 * Selects what is about all the addresses, prefixes, Services, pools, nodes and routers of a search. If nothing has a word as
 * its name, a part of a name counts, unless `isExact` is set. The history knows no pools and no addresses of nodes, so `now` does.
 */
export function filterTimelineItems(
  items: readonly Item[],
  search: string,
  isExact = false,
  now: Pick<ViewModel, "nodes" | "pools"> = { nodes: [], pools: [] },
): readonly Item[] {
  const words = isExact ? [{ text: search }] : parseSearch(nameNodes(search, now.nodes))
  const tests = words.map(({ text }) => {
    if (text === problemSearchTerm) return (item: Item) => (item.type === "move" ? item.isFailover : bad.has(item.type))
    const pool = now.pools.find(({ name }) => name === text)
    const isInside = pool === undefined ? createPrefixTest(text) : createPoolTest(pool)
    const addresses = [text, ...new Set(items.flatMap((item) => listAddressesOf(item, text)))]
    const hasName = (item: Item) =>
      listNames(item).includes(text) ||
      (isInside !== undefined && (item.type === "move" ? [item.ip] : listItems(item)).some(isInside)) ||
      ("prefixes" in item && item.prefixes.some((one) => coversAny(one, addresses)))
    return isExact || items.some(hasName)
      ? hasName
      : (item: Item) => listNames(item).some((name) => name.includes(text))
  })
  return items.filter((item) => tests.every((matches) => matches(item)))
}

/** Converts history entries to timeline events, oldest first. */
export const toTimelineEvents = (entries: readonly SourcedHistoryEntry[]): readonly TimelineEvent[] =>
  groupTimelineItems(listTimelineItems(entries))

/** Makes one event of similar items that are close in time, such as the moves of one failover. */
export function groupTimelineItems(items: readonly Item[]): readonly TimelineEvent[] {
  const groups: Group<Item>[] = []
  const open = new Map<string, Group<Item>>()
  for (const item of items) {
    const key = getGroupKey(item)
    const group = open.get(key)
    if (group !== undefined && item.atMs - group[0].atMs <= groupWithinMs) group.push(item)
    else {
      const next: Group<Item> = [item]
      groups.push(next)
      open.set(key, next)
    }
  }
  return groups
    .map((group) => (group[0].type === "move" ? toMoveEvent(group as Group<Move>) : toEvent(group as Group)))
    .sort((a, b) => a.atMs - b.atMs)
}

const getGroupKey = (item: Item): string =>
  (item.type === "move"
    ? [item.from, item.to === undefined, item.isFailover]
    : [item.type, "protocol" in item && item.protocol, "node" in item && item.node, "peer" in item && item.peer]
  ).join()

/** What all events have. A group gets the time of its last item, so that a click shows the cluster after all of them. */
const summarize = <T extends Item>(group: Group<T>, describeItem: (item: T) => string) => ({
  id: `${group[0].atMs} ${group[0].type} ${getGroupKey(group[0])}`,
  atMs: (group.at(-1) ?? group[0]).atMs,
  reason: (group.every(({ reason }) => reason === group[0].reason) && group[0].reason) || undefined,
  details: group.length === 1 ? undefined : group.slice(0, maxDetails).map(describeItem),
})

function toMoveEvent(group: Group<Move>): TimelineEvent {
  const { from, to, isFailover } = group[0]
  const [service, ...others] = new Set(group.flatMap(({ services }) => services))
  return omitUndefined({
    ...summarize(group, (move) => `${describeMoves([move])} (${move.services.join(", ") || "unknown Service"})`),
    severity: isFailover ? "warn" : to !== undefined && from === undefined ? "good" : "plain",
    text: describeMoves(group),
    service: others.length === 0 ? service : undefined,
  })
}

function describeMoves(group: Group<Move>): string {
  const { from, to, isFailover } = group[0]
  const addresses = nameOrCount(
    group.map(({ ip }) => ip),
    "addresses",
  )
  const nodes = [...new Set(group.map((move) => move.to ?? ""))].sort()
  const targets = nodes.length < 3 ? formatList(nodes) : `${nodes.length} nodes`
  if (from === undefined) return `${targets} began to announce ${addresses} by layer 2`
  if (to === undefined) return `${from} stopped announcing ${addresses} by layer 2`
  return `${addresses} ${isFailover ? "failed over" : "moved"} from ${from} to ${targets}`
}

function nameOrCount(names: readonly string[], plural: string): string {
  const { size } = new Set(names)
  return size === 1 ? (names[0] ?? "") : `${size} ${plural}`
}

function toEvent(group: Group): TimelineEvent {
  const [first] = group
  const isSingle = group.length === 1
  return omitUndefined({
    ...summarize(group, describe),
    severity: good.has(first.type) ? "good" : bad.has(first.type) ? "bad" : "plain",
    text: isSingle ? describe({ ...first, reason: "" }) : describeGroup(group),
    service: isSingle && "service" in first ? first.service : undefined,
  })
}

const describe = (entry: SourcedHistoryEntry): string => describeEntry(entry, formatEntrySource(entry))

function describeGroup(group: Group): string {
  const [first] = group
  const names = [...new Set(group.map(formatEntrySource))].sort()
  const sources =
    names.length < 3 ? formatList(names) : pluralize(names.length, names.includes("controller") ? "daemon" : "node")
  const addresses = nameOrCount(
    group.flatMap((entry) => ("ips" in entry ? entry.ips : [])),
    "addresses",
  )
  const services = nameOrCount(
    group.flatMap((entry) => ("service" in entry ? entry.service : [])),
    "Services",
  )
  const peer = "peer" in first ? first.peer : ""
  const node = "node" in first ? first.node : ""
  const prefixes = nameOrCount(group.flatMap(listItems), "prefixes")
  const protocol = "protocol" in first && first.protocol === "layer2" ? "layer 2" : "BGP"
  const texts: Partial<Record<SourcedHistoryEntry["type"], string>> = {
    "node-silent": `${sources} got no response from ${node}`,
    "node-responds": `${sources} got responses from ${node} again`,
    "pods-avoided": `${sources} began to avoid the Pods of ${node}`,
    "avoidance-ended": `${sources} stopped avoiding the Pods of ${node}`,
    "announcement-started": `${sources} began to announce ${services} by ${protocol}`,
    "announcement-ended": `${sources} stopped announcing ${services} by ${protocol}`,
    "address-assigned": `${addresses} assigned to ${services}`,
    "address-kept": `${addresses} kept by ${services}`,
    "address-released": `${addresses} released by ${services}`,
    "session-up": `${sources} established a BGP session to ${peer}`,
    "session-down": `${sources} lost the BGP session to ${peer}`,
    "session-wanted": `${sources} began to want a BGP session to ${peer}`,
    "session-unwanted": `${sources} gave up the BGP session to ${peer}`,
    "routes-sent": `${sources} sent routes to ${peer}`,
    "prefixes-sent": `${sources} sent ${prefixes} to ${peer}`,
    "prefixes-withdrawn": `${sources} stopped advertising ${prefixes} to ${peer}`,
    "configuration-adopted": `${sources} loaded the configuration`,
    started: `${sources} started`,
  }
  return texts[first.type] ?? `${describe({ ...first, reason: "" })} (and ${group.length - 1} similar)`
}
