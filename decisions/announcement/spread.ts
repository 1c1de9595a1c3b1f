import type { Ip } from "../../protocols/ip.ts"
import { electionDigest } from "./election.ts"

/** One address with the policy `spread`. */
export interface SpreadEntry {
  readonly ip: Ip
  /** The nodes that the configuration allows, alive or not, sorted by name. */
  readonly fit: readonly string[]
  /** The nodes that are candidates now. */
  readonly candidates: readonly string[]
}

/** The distribution of the addresses with the policy `spread`. */
export interface Spread {
  /** The preferred nodes of each address: its leader when all nodes are up, its current leader, and the successor. */
  readonly orders: ReadonlyMap<Ip, readonly string[]>
  /** How many of the addresses each node has now. */
  readonly shares: ReadonlyMap<string, number>
}

export const noSpread: Spread = { orders: new Map(), shares: new Map() }

type Loads = Map<string, number>

/**
 * Distributes addresses evenly over nodes. It has no memory: the same entries, in any order, give every speaker the
 * same result. It goes in three rounds, so that few addresses move. First each address goes to one of the nodes that
 * could have it, dead or alive. Then the addresses of nodes that cannot announce now go to the others. Last, a
 * successor is chosen for each address, as if its node were gone. So when a node goes, its own addresses move and no
 * others, and it gets the same ones back.
 *
 *
 * Among the addresses with the same nodes, two nodes differ by at most one. Addresses with more possible nodes come
 * first; those with fewer go to the nodes that have the least.
 */
export function distributeAddresses(entries: readonly SpreadEntry[]): Spread {
  const places = new Map<Ip, string>()
  layOut(entries, ({ fit }) => fit, new Map(), places)

  const holders = new Map<Ip, string>()
  const loads: Loads = new Map()
  const orphans: SpreadEntry[] = []
  for (const entry of entries) {
    const place = places.get(entry.ip)
    if (place === undefined || !entry.candidates.includes(place)) orphans.push(entry)
    else {
      holders.set(entry.ip, place)
      add(loads, place, 1)
    }
  }
  layOut(orphans, ({ candidates }) => candidates, loads, holders)

  const seconds = new Map<Ip, string>()
  const byHolder = Map.groupBy(entries, ({ ip }) => holders.get(ip))
  for (const [holder, held] of byHolder) {
    if (holder === undefined) continue
    layOut(held, ({ candidates }) => candidates.filter((node) => node !== holder), new Map(loads), seconds)
  }
  const orders = entries.map(({ ip }) => {
    const named = [places.get(ip), holders.get(ip), seconds.get(ip)].filter((node) => node !== undefined)
    return [ip, [...new Set(named)]] as const
  })
  return { orders: new Map(orders), shares: loads }
}

/** Adds to `loads` and `into`. Entries without any node are left out. */
function layOut(
  entries: readonly SpreadEntry[],
  nodesOf: (entry: SpreadEntry) => readonly string[],
  loads: Loads,
  into: Map<Ip, string>,
): void {
  const groups = Map.groupBy(entries, (entry) => nodesOf(entry).join())
  const inOrder = [...groups.entries()]
    .map(([key, group]) => ({ key, group, nodes: group[0] === undefined ? [] : nodesOf(group[0]) }))
    .filter(({ nodes }) => nodes.length > 0)
    .sort((a, b) => b.nodes.length - a.nodes.length || (a.key < b.key ? -1 : 1))
  for (const { group, nodes } of inOrder) level(group, nodes, loads, into)
}

/**
 * Gives out the addresses of one group, so that its nodes have equally many in the end. A node gets the addresses that
 * are nearest to it by the election's digest, while it has room. So when few nodes or addresses change, few addresses
 * move.
 */
function level(entries: readonly SpreadEntry[], nodes: readonly string[], loads: Loads, into: Map<Ip, string>): void {
  const { full, extra } = levelFor(
    nodes.map((node) => loads.get(node) ?? 0),
    entries.length,
  )
  let above = extra
  const pairs = entries.flatMap(({ ip }) => nodes.map((node) => ({ ip, node, distance: distanceOf(node, ip) })))
  pairs.sort((a, b) => a.distance - b.distance || (a.ip < b.ip ? -1 : 1))
  for (const { ip, node } of pairs) {
    const load = loads.get(node) ?? 0
    if (load > full || into.has(ip) || (load === full && above === 0)) continue
    if (load === full) above--
    into.set(ip, node)
    add(loads, node, 1)
  }
}

/** Each node ends with `full` addresses, and `extra` nodes with one more. */
function levelFor(loads: readonly number[], more: number): { readonly full: number; readonly extra: number } {
  const sorted = loads.toSorted((a, b) => a - b)
  let full = sorted[0] ?? 0
  let left = more
  for (let reached = 1; reached <= sorted.length; reached++) {
    const step = (sorted[reached] ?? Number.POSITIVE_INFINITY) - full
    if (step * reached > left) {
      const each = Math.floor(left / reached)
      return { full: full + each, extra: left - each * reached }
    }
    full += step
    left -= step * reached
  }
  return { full, extra: left }
}

function add(loads: Loads, node: string, count: number): void {
  loads.set(node, (loads.get(node) ?? 0) + count)
}

/** Hashing takes most of the time, and the same pairs come again each time. */
const distances = new Map<string, number>()
const maxDistances = 200_000

/** 48 bits of the election's digest, which a number holds exactly. */
function distanceOf(node: string, ip: Ip): number {
  const pair = `${node}#${ip}`
  const known = distances.get(pair)
  if (known !== undefined) return known
  if (distances.size >= maxDistances) distances.clear()
  const distance = Number.parseInt(electionDigest(node, ip).slice(0, 12), 16)
  distances.set(pair, distance)
  return distance
}
