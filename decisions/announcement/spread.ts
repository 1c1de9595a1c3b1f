import { addToCache } from "../../common/cache.ts"
import type { Ip } from "../../protocols/ip.ts"
import { computeElectionDigest } from "./election.ts"

export interface SpreadPolicyAddress {
  readonly ip: Ip
  /** The nodes that the configuration allows to announce the address, including dead ones, sorted by name. */
  readonly allowed: readonly string[]
  /** The nodes that can announce the address at present. */
  readonly candidates: readonly string[]
}

/** The result of `spread`. */
export interface SpreadAssignment {
  /**
   * The preferred nodes of each address, in order and without duplicates.
   * The first node announces the address if all nodes are available.
   * Then come the node that announces the address now, and the node that takes over if that node fails.
   */
  readonly orders: ReadonlyMap<Ip, readonly string[]>
  /** The number of addresses on each node. */
  readonly shares: ReadonlyMap<string, number>
}

export const emptySpreadAssignment: SpreadAssignment = {
  orders: new Map(),
  shares: new Map(),
}

type Loads = Map<string, number>

/**
 * Distributes addresses evenly over the nodes that can announce them.
 * The order of `entries` does not matter, so all speakers agree.
 */
export function distributeAddresses(entries: readonly SpreadPolicyAddress[]): SpreadAssignment {
  // First, choose each address's ideal node: the node that announces it if all nodes are available.
  const places = new Map<Ip, string>()
  // Distribute the addresses evenly over the nodes that the configuration allows, including dead nodes.
  // If every node may announce every address, the number of addresses per node differs by at most one.
  layOut(entries, ({ allowed }) => allowed, new Map(), places)

  // Keep each address on its ideal node if that node is available.
  // So a node failure moves only that node's addresses, until it recovers.
  const holders = new Map<Ip, string>()
  const loads: Loads = new Map()
  const orphans: SpreadPolicyAddress[] = []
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
    layOut(held, ({ candidates }) => candidates.filter((node) => node !== holder), new Map(loads), successors)
  }
  const orders = entries.map(({ ip }) => {
    const named = [places.get(ip), holders.get(ip), successors.get(ip)].filter((node) => node !== undefined)
    return [ip, [...new Set(named)]] as const
  })
  return { orders: new Map(orders), shares: loads }
}

/**
 * Assigns each address to one of its eligible nodes, keeping the number of addresses per node even.
 * Writes the assignments to `nodeByAddress`, and updates the per-node counts in `loads`.
 */
function layOut(
  entries: readonly SpreadPolicyAddress[],
  getNodes: (entry: SpreadPolicyAddress) => readonly string[],
  loads: Loads,
  nodeByAddress: Map<Ip, string>,
): void {
  const groups = Map.groupBy(entries, (entry) => getNodes(entry).join())
  const inOrder = [...groups.entries()]
    .map(([key, group]) => ({ key, group, nodes: group[0] === undefined ? [] : getNodes(group[0]) }))
    .sort((a, b) => b.nodes.length - a.nodes.length || (a.key < b.key ? -1 : 1))
  for (const { group, nodes } of inOrder) placeEvenly(group, nodes, loads, nodeByAddress)
}

/** Distributes addresses evenly over `nodes`. Each of these nodes must be able to announce all the addresses. */
function placeEvenly(
  entries: readonly SpreadPolicyAddress[],
  nodes: readonly string[],
  loads: Loads,
  nodeByAddress: Map<Ip, string>,
): void {
  const current = nodes.map((node) => loads.get(node) ?? 0)
  const { minLoad, extra } = computeEvenLoad(current, entries.length)
  let extraLeft = extra
  const pairs = entries.flatMap(({ ip }) => nodes.map((node) => ({ ip, node, distance: getDistance(node, ip) })))
  // Assign addresses to nodes in hash order. So adding or removing a node or an address moves only a few addresses.
  pairs.sort((a, b) => a.distance - b.distance || (a.ip < b.ip ? -1 : 1))
  for (const { ip, node } of pairs) {
    const load = loads.get(node) ?? 0
    if (load > minLoad || nodeByAddress.has(ip) || (load === minLoad && extraLeft === 0)) continue
    if (load === minLoad) extraLeft--
    nodeByAddress.set(ip, node)
    addLoad(loads, node)
  }
}

/**
 * Computes how many addresses each node gets if `more` new addresses go to the nodes that have the fewest.
 * @param loads The current number of addresses on each node.
 */
function computeEvenLoad(
  loads: readonly number[],
  more: number,
): {
  /** The number of addresses that the least loaded node has after all addresses are assigned to nodes. */
  readonly minLoad: number
  /** The number of addresses that are left over after an even split. Each goes to a different node. */
  readonly extra: number
} {
  const sorted = loads.toSorted((a, b) => a - b)
  let minLoad = sorted[0] ?? 0
  let left = more
  for (let reached = 1; reached <= sorted.length; reached++) {
    const step = (sorted[reached] ?? Number.POSITIVE_INFINITY) - minLoad
    if (step * reached > left) {
      const perNode = Math.floor(left / reached)
      return { minLoad: minLoad + perNode, extra: left - perNode * reached }
    }
    minLoad += step
    left -= step * reached
  }
  return { minLoad, extra: left }
}

function addLoad(loads: Loads, node: string): void {
  loads.set(node, (loads.get(node) ?? 0) + 1)
}

/** Caches the results of `getDistance` by `<node>#<ip>`, because hashing would otherwise dominate the run time. */
const distances = new Map<string, number>()
const maxDistances = 200_000

/** Returns the first 48 bits of the SHA-256 of `<node>#<ip>`. Nodes with lower values are tried first for `ip`. */
function getDistance(node: string, ip: Ip): number {
  const pair = `${node}#${ip}`
  const known = distances.get(pair)
  if (known !== undefined) return known
  const distance = Number.parseInt(computeElectionDigest(node, ip).slice(0, 12), 16)
  addToCache(distances, pair, distance, maxDistances)
  return distance
}
