import { maxHops } from "../../common/pass-table.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Announcers } from "./announcers.ts"
import type { Peer } from "./segment.ts"

/**
 * Returns the nodes that may have connections to an address: its announcers, and as many former ones as a packet can visit.
 * The latest come first, because they have the most. Nothing expires, because a connection can last for months.
 */
export function updateRecent(recent: readonly string[], announcers: Announcers): readonly string[] {
  if (announcers === "many") return []
  const { active, standby } = announcers
  const nodes = [...new Set([...active, ...recent])].slice(0, maxHops + 1)
  // The standby may take over before this node hears of it.
  return standby === undefined || nodes.includes(standby) ? nodes : [...nodes.slice(0, maxHops), standby]
}

/** Returns true if a packet can visit all peers. A node that has just booted does not know who announced before. */
export const visitsAll = (peers: readonly Peer[]): boolean =>
  peers.filter(({ state }) => state !== "down").length <= maxHops

/**
 * Returns the addresses of the nodes that a packet visits, in order.
 * @param reachable The address of each peer that returns probes, by name.
 */
export function planHops(recent: readonly string[], reachable: ReadonlyMap<string, Ip>, isAll: boolean): readonly Ip[] {
  const nodes = isAll ? new Set([...recent, ...reachable.keys()]) : recent
  return [...nodes].flatMap((node) => reachable.get(node) ?? []).slice(0, maxHops)
}
