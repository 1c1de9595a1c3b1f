import type { HistoryEntry } from "../../../actors/history/entry.ts"
import type { History } from "../../../actors/history/messages.ts"
import type { Disruption } from "../../../diagnosis/input.ts"

/**
 * Finds past traffic interruptions in the event histories of the controllers and speakers.
 * @returns The interruptions, grouped by Service (`namespace/name`), IP address or BGP session.
 */
export function findDisruptions(
  histories: readonly Pick<History, "name" | "nowMs" | "entries">[],
): ReadonlyMap<string, readonly Disruption[]> {
  const index = new Map<string, Disruption[]>()
  for (const { name, nowMs, entries } of histories)
    for (const entry of entries)
      for (const [key, disruption] of classify(entry, name)) {
        if (!index.has(key)) index.set(key, [])
        index.get(key)?.push({ ...disruption, agoMs: nowMs - entry.atMs })
      }
  return index
}

/** Returns how long ago each Service got its first address, as far back as the histories go. */
export function findAddressAgesMs(
  histories: readonly Pick<History, "nowMs" | "entries">[],
): ReadonlyMap<string, number> {
  const events = histories.flatMap(({ nowMs, entries }) =>
    entries.map((entry) => ({ entry, agoMs: nowMs - entry.atMs })),
  )
  const agesMs = new Map<string, number>()
  for (const { entry, agoMs } of events.toSorted((a, b) => b.agoMs - a.agoMs)) {
    if (entry.type !== "address-assigned" && entry.type !== "address-released") continue
    if (entry.deleted) agesMs.delete(entry.service)
    else if (!agesMs.has(entry.service))
      agesMs.set(entry.service, entry.type === "address-assigned" ? agoMs : Number.POSITIVE_INFINITY)
  }
  return agesMs
}

function classify(entry: HistoryEntry, node: string): readonly (readonly [string, Omit<Disruption, "agoMs">])[] {
  const reason = entry.reason ?? ""
  if ("overwrittenBy" in entry)
    return [[entry.service, { kind: "overwritten", by: entry.overwrittenBy ?? "", reason: "" }]]
  // The key of a BGP session is the node name and the BGP peer, separated by a space.
  if (entry.type === "session-down")
    return [[`${node} ${entry.peer}`, { kind: "session-lost", by: node, reason: `peer ${entry.peer}` }]]
  if (entry.type === "taken-over")
    return entry.ips.map((ip) => [ip, { kind: "moved", by: entry.from, reason: "the node stopped responding" }])
  if (entry.type !== "announcement-ended") return []
  return [[entry.service, { kind: entry.to === undefined ? "withdrawn" : "moved", by: node, reason }]]
}
