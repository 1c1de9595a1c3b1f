import type { Ip } from "../../protocols/ip.ts"
import { computeElectionDigest } from "./election.ts"

/** An address that uses the election policy `spread`, with the nodes that can announce it. */
export interface IpAndNodesThatMayAnnounceIt {
  readonly ip: Ip
  /** The nodes that the configuration allows to announce the address, including dead ones, sorted by name. */
  readonly allowed: readonly string[]
  /** The nodes that can announce the address at present. */
  readonly candidates: readonly string[]
}

/** The assignment of addresses to nodes under the election policy `spread`, which balances the addresses per node. */
export interface BalancedIpToNodeAssignment {
  /** Up to three nodes per address, best first: the usual node, a substitute while that node is unavailable, and a successor. */
  readonly orders: ReadonlyMap<Ip, readonly string[]>
  /** The number of addresses that the election policy `spread` currently assigns to each node. */
  readonly shares: ReadonlyMap<string, number>
}

/** The assignment to use when no address has the election policy `spread`, which balances addresses across nodes. */
export const emptyIpToNodeAssignment: BalancedIpToNodeAssignment = {
  orders: new Map(),
  shares: new Map(),
}

type Loads = Map<string, number>

/**
 * Distributes addresses evenly over nodes. The result does not depend on the order of `entries`, so all speakers agree.
 * There are three rounds:
 * 1. Each address is placed on one of the nodes that the configuration allows for it, even if that node is down.
 * 2. Addresses on nodes that cannot announce now move to the remaining candidates.
 * 3. Each address gets a successor, in case its node fails.
 * A failure therefore moves only the failed node's addresses, and they return when it recovers. Among addresses with
 * the same nodes, the counts of two nodes differ by at most one.
 */
export function spreadAddressesOverNodes(entries: readonly IpAndNodesThatMayAnnounceIt[]): BalancedIpToNodeAssignment {
  const places = new Map<Ip, string>()
  layOut(entries, ({ allowed }) => allowed, new Map(), places)

  const holders = new Map<Ip, string>()
  const loads: Loads = new Map()
  const orphans: IpAndNodesThatMayAnnounceIt[] = []
  for (const entry of entries) {
    const place = places.get(entry.ip)
    if (place === undefined || !entry.candidates.includes(place)) orphans.push(entry)
    else {
      holders.set(entry.ip, place)
      addLoad(loads, place)
    }
  }
  layOut(orphans, ({ candidates }) => candidates, loads, holders)

  const successors = new Map<Ip, string>()
  const byHolder = Map.groupBy(entries, ({ ip }) => holders.get(ip))
  for (const [holder, held] of byHolder) {
    if (holder === undefined) continue
    layOut(held, ({ candidates }) => candidates.filter((node) => node !== holder), new Map(loads), successors)
  }
  const orders = entries.map(({ ip }) => {
    const named = [places.get(ip), holders.get(ip), successors.get(ip)].filter((node) => node !== undefined)
    return [ip, [...new Set(named)]] as const
  })
  return { orders: new Map(orders), shares: loads }
}

/**
 * Chooses a node for each address and records the choice in `nodeByAddress`. Updates the per-node address counts in `loads`.
 * Addresses with more eligible nodes are placed first.
 */
function layOut(
  entries: readonly IpAndNodesThatMayAnnounceIt[],
  getNodes: (entry: IpAndNodesThatMayAnnounceIt) => readonly string[],
  loads: Loads,
  nodeByAddress: Map<Ip, string>,
): void {
  const groups = Map.groupBy(entries, (entry) => getNodes(entry).join())
  const inOrder = [...groups.entries()]
    .map(([key, group]) => ({ key, group, nodes: group[0] === undefined ? [] : getNodes(group[0]) }))
    .filter(({ nodes }) => nodes.length > 0)
    .sort((a, b) => b.nodes.length - a.nodes.length || (a.key < b.key ? -1 : 1))
  for (const { group, nodes } of inOrder) placeEvenly(group, nodes, loads, nodeByAddress)
}

/**
 * Spreads a group of addresses evenly over the nodes that can announce all of them. It tries (node, address) pairs in the order
 * of their election hash, so that a small change in the input moves only a few addresses.
 */
function placeEvenly(
  entries: readonly IpAndNodesThatMayAnnounceIt[],
  nodes: readonly string[],
  loads: Loads,
  nodeByAddress: Map<Ip, string>,
): void {
  const current = nodes.map((node) => loads.get(node) ?? 0)
  const { full, extra } = computeEvenLoad(current, entries.length)
  let extraLeft = extra
  const pairs = entries.flatMap(({ ip }) => nodes.map((node) => ({ ip, node, distance: getDistance(node, ip) })))
  pairs.sort((a, b) => a.distance - b.distance || (a.ip < b.ip ? -1 : 1))
  for (const { ip, node } of pairs) {
    const load = loads.get(node) ?? 0
    if (load > full || nodeByAddress.has(ip) || (load === full && extraLeft === 0)) continue
    if (load === full) extraLeft--
    nodeByAddress.set(ip, node)
    addLoad(loads, node)
  }
}

/**
 * Computes how to spread `more` new addresses evenly over nodes. `loads` holds each node's current address count.
 * @returns `full` and `extra`: every node gets at least `full` addresses in total, and `extra` nodes then get one more.
 */
function computeEvenLoad(loads: readonly number[], more: number): { readonly full: number; readonly extra: number } {
  const sorted = loads.toSorted((a, b) => a - b)
  let full = sorted[0] ?? 0
  let left = more
  for (let reached = 1; reached <= sorted.length; reached++) {
    const step = (sorted[reached] ?? Number.POSITIVE_INFINITY) - full
    if (step * reached > left) {
      const perNode = Math.floor(left / reached)
      return { full: full + perNode, extra: left - perNode * reached }
    }
    full += step
    left -= step * reached
  }
  return { full, extra: left }
}

function addLoad(loads: Loads, node: string): void {
  loads.set(node, (loads.get(node) ?? 0) + 1)
}

/** Caches the results of `getDistance` by `<node>#<ip>`, because hashing would otherwise dominate the run time. */
const distances = new Map<string, number>()
const maxDistances = 200_000

/** Returns the first 48 bits of the election hash of a node and an address. An address prefers the node with the lowest value. */
function getDistance(node: string, ip: Ip): number {
  const pair = `${node}#${ip}`
  const known = distances.get(pair)
  if (known !== undefined) return known
  if (distances.size >= maxDistances) distances.clear()
  const distance = Number.parseInt(computeElectionDigest(node, ip).slice(0, 12), 16)
  distances.set(pair, distance)
  return distance
}
