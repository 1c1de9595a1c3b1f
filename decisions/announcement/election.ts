import { hash } from "node:crypto"
import type { Ip } from "../../protocols/ip.ts"
import type { LocalEndpoints } from "./endpoints.ts"

/** A candidate, with everything that decides its place. */
export interface Ranked {
  readonly node: string
  /** How many Services on a shared address need an endpoint on this node and have none. Absent: 0. */
  readonly unserved?: number
  /** How many Services need an endpoint on this node and have only terminating ones. Absent: 0. */
  readonly terminating?: number
  /** By the policy `sticky`: the epoch in which it has claimed the address. */
  readonly claim?: number
  /** By the policy `spread`: 0 is the first. */
  readonly place?: number
  /** Sum of the preference weights of the matching advertisements. */
  readonly score: number
  /** SHA-256 of `<node>#<ip>`, lower-case hexadecimal: its text order is the order of the bytes. */
  readonly digest: string
}

/** The criteria that go before MetalLB's order. */
export interface Precedence {
  readonly local?: LocalEndpoints
  /** Epochs by node. */
  readonly claims?: ReadonlyMap<string, number>
  readonly spread?: readonly string[]
}

/**
 * Ranks the candidates for an address. The first one is the leader. Without `precedence` this is MetalLB's order, so speakers
 * of both kinds in one ring agree. When a node that does not lead goes away, the address stays where it is.
 */
export function rank(
  nodes: Iterable<string>,
  ip: Ip,
  scoreOf: (node: string) => number,
  precedence: Precedence = {},
): readonly Ranked[] {
  return [...new Set(nodes)].map((node) => rankedNode(node, ip, scoreOf(node), precedence)).sort(compareRanked)
}

/** Computes the sort key of one node. */
export function rankedNode(node: string, ip: Ip, score: number, { local, claims, spread }: Precedence): Ranked {
  const ranked: { -readonly [Field in keyof Ranked]: Ranked[Field] } = { node, score, digest: digestOf(node, ip) }
  if (local !== undefined) {
    const { serving = 0, ready = 0 } = local.byNode.get(node) ?? {}
    if (serving < local.services) ranked.unserved = local.services - serving
    if (ready < serving) ranked.terminating = serving - ready
  }
  const claim = claims?.get(node)
  if (claim !== undefined) ranked.claim = claim
  if (spread?.includes(node) === true) ranked.place = spread.indexOf(node)
  return ranked
}

/** Orders by local endpoints, then by the newest claim, the place in the spread, the highest score and the lowest digest. */
export const compareRanked = (a: Ranked, b: Ranked): number =>
  (a.unserved ?? 0) - (b.unserved ?? 0) ||
  (a.terminating ?? 0) - (b.terminating ?? 0) ||
  (b.claim ?? 0) - (a.claim ?? 0) ||
  (a.place ?? Number.MAX_SAFE_INTEGER) - (b.place ?? Number.MAX_SAFE_INTEGER) ||
  b.score - a.score ||
  (a.digest < b.digest ? -1 : 1)

export const digestOf = (node: string, ip: Ip): string => hash("sha256", `${node}#${ip}`, "hex")
