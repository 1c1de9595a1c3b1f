import type { SourcedHistoryEntry } from "./merge.ts"

/** A speaker leaves gossip before its heartbeats stop, so the election can be recorded this long before the stand-in. */
const electionLeadMs = 5_000

/**
 * Sets `isStandIn` on the layer 2 elections that a node won or lost while it only stood in, since they moved no traffic.
 * `entries` are sorted oldest first.
 */
export function* markStandIns(entries: Iterable<SourcedHistoryEntry>): Generator<SourcedHistoryEntry, undefined> {
  const marked = new WeakSet<SourcedHistoryEntry>()
  const withMark = (entry: SourcedHistoryEntry) => (marked.has(entry) ? { ...entry, isStandIn: true as const } : entry)
  // Starts with an election that a later entry may still mark.
  let held: SourcedHistoryEntry[] = []
  // Both are by node and address.
  const elections = new Map<string, SourcedHistoryEntry[]>()
  const owners = new Map<string, string>()

  for (const entry of entries) {
    if (entry.atMs - (held[0]?.atMs ?? Infinity) >= 2 * electionLeadMs) {
      const open = held.findIndex((one) => isElection(one) && entry.atMs - one.atMs < electionLeadMs)
      yield* (open < 0 ? held : held.slice(0, open)).map(withMark)
      held = open < 0 ? [] : held.slice(open)
    }

    if (entry.type === "started") for (const [key, owner] of owners) if (owner === entry.by) owners.delete(key)
    for (const ip of "ips" in entry && !("protocol" in entry && entry.protocol === "bgp") ? entry.ips : []) {
      const key = `${entry.by} ${ip}`
      const won = elections.get(key) ?? []
      if (entry.type === "stood-in") {
        owners.set(key, entry.node)
        for (const election of won) if (entry.atMs - election.atMs < electionLeadMs) marked.add(election)
      } else if (entry.type === "taken-over") {
        owners.delete(key)
        elections.delete(key)
      } else if (isElection(entry)) {
        elections.set(key, [...won, entry])
        if (owners.has(key)) marked.add(entry)
      } else if (entry.type === "announcement-ended" && entry.protocol === "layer2") {
        const isOwn = (election: SourcedHistoryEntry) => "service" in election && election.service === entry.service
        if (won.some((election) => isOwn(election) && marked.has(election))) marked.add(entry)
        elections.set(
          key,
          won.filter((election) => !isOwn(election)),
        )
        owners.delete(key)
      }
    }

    if (held.length > 0 || isElection(entry)) held.push(entry)
    else yield withMark(entry)
  }
  yield* held.map(withMark)
}

const isElection = (entry: SourcedHistoryEntry): boolean =>
  entry.type === "announcement-started" && entry.protocol === "layer2"
