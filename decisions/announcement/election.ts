import { hash } from "node:crypto"
import type { Ip } from "../../protocols/ip.ts"
import type { LocalEndpoints } from "./endpoints.ts"

/** A candidate with its sort key. */
export interface RankedCandidate {
  readonly node: string
  /** How many Services on a shared address need an endpoint on this node and have none. Absent: 0. */
  readonly unserved?: number
  /** How many Services need an endpoint on this node and have only terminating ones. Absent: 0. */
  readonly terminating?: number
  /** The epoch of the node's `sticky` claim. */
  readonly claim?: number
  /** The node's position in the `spread` order, from 0. */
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
export function rankCandidates(
  nodes: Iterable<string>,
  ip: Ip,
  scoreOf: (node: string) => number,
  precedence: Precedence = {},
): readonly RankedCandidate[] {
  return [...new Set(nodes)].map((node) => rankedNode(node, ip, scoreOf(node), precedence)).sort(compareRanked)
}

/** Computes the sort key of one node. */
export function rankedNode(
  node: string,
  ip: Ip,
  score: number,
  { local, claims, spread }: Precedence,
): RankedCandidate {
  const ranked: { -readonly [Field in keyof RankedCandidate]: RankedCandidate[Field] } = {
    node,
    score,
    digest: electionDigest(node, ip),
  }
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
export const compareRanked = (a: RankedCandidate, b: RankedCandidate): number =>
  (a.unserved ?? 0) - (b.unserved ?? 0) ||
  (a.terminating ?? 0) - (b.terminating ?? 0) ||
  (b.claim ?? 0) - (a.claim ?? 0) ||
  (a.place ?? Number.MAX_SAFE_INTEGER) - (b.place ?? Number.MAX_SAFE_INTEGER) ||
  b.score - a.score ||
  (a.digest < b.digest ? -1 : 1)

/** Returns MetalLB's election hash: the SHA-256 of `<node>#<ip>` in hexadecimal. */
export const electionDigest = (node: string, ip: Ip): string => hash("sha256", `${node}#${ip}`, "hex")
