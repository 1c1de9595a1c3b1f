import { hash } from "node:crypto"
import type { Ip } from "../../protocols/ip.ts"
import type { LocalEndpointCounts } from "./endpoints.ts"

/** A node that is a candidate in a layer 2 election, with the values by which it is ranked. */
export interface RankedElectionCandidate {
  readonly node: string
  /** The number of Services with this address that have `externalTrafficPolicy: Local` but no endpoint on the node. Default 0. */
  readonly unserved?: number
  /** The number of Services with `externalTrafficPolicy: Local` that have only terminating endpoints on the node. Absent means 0. */
  readonly terminating?: number
  /** Set if the node asks to keep an address that it already announces (no failback). The highest number wins. */
  readonly claim?: number
  /** The node's rank under the `spread` election policy, which balances addresses across nodes. 0 is best. */
  readonly place?: number
  /** The node's preference score: the sum of its preference weights in the L2Advertisements that select it. */
  readonly score: number
  /** The SHA-256 of `<node>#<ip>` in lower-case hexadecimal. These strings sort in the same order as the binary digests. */
  readonly digest: string
}

/** The criteria that Troupe adds to MetalLB's layer 2 election. They take precedence over MetalLB's own ranking of nodes. */
export interface NodePreferencesForLayer2Election {
  readonly local?: LocalEndpointCounts
  /** The nodes that ask to keep announcing the address (policy `sticky`), each with a sequence number. The highest wins. */
  readonly claims?: ReadonlyMap<string, number>
  readonly spread?: readonly string[]
}

/**
 * Ranks the nodes that can announce an address. The first one is the leader. Without `extraCriteria`, the order is the same as in
 * MetalLB, so MetalLB's and Troupe's speakers elect the same node. Removing a node other than the leader does not move the
 * address.
 */
export function rankElectionCandidates(
  nodes: Iterable<string>,
  ip: Ip,
  getScore: (node: string) => number,
  extraCriteria: NodePreferencesForLayer2Election = {},
): readonly RankedElectionCandidate[] {
  return [...new Set(nodes)]
    .map((node) => toRankedElectionCandidate(node, ip, getScore(node), extraCriteria))
    .sort(compareElectionCandidates)
}

/** Computes the values by which a node is ranked in a layer 2 election. */
export function toRankedElectionCandidate(
  node: string,
  ip: Ip,
  score: number,
  preferences: NodePreferencesForLayer2Election,
): RankedElectionCandidate {
  const { local, claims, spread } = preferences
  const ranked: { -readonly [Field in keyof RankedElectionCandidate]: RankedElectionCandidate[Field] } = {
    node,
    score,
    digest: computeLeaderElectionHash(node, ip),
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

/**
 * Orders the candidates of a layer 2 election, best first. The criteria, from most to least important:
 * 1. The node has endpoints for the Services with `externalTrafficPolicy: Local`.
 * 2. The node claimed the address most recently (the `sticky` policy, which prevents failback).
 * 3. The node is chosen to balance the addresses across nodes (the `spread` policy).
 * 4. The node has the highest sum of L2Advertisement preference weights.
 * 5. The node has the lowest hash of node name and address.
 */
export const compareElectionCandidates = (a: RankedElectionCandidate, b: RankedElectionCandidate): number =>
  (a.unserved ?? 0) - (b.unserved ?? 0) ||
  (a.terminating ?? 0) - (b.terminating ?? 0) ||
  (b.claim ?? 0) - (a.claim ?? 0) ||
  (a.place ?? Number.MAX_SAFE_INTEGER) - (b.place ?? Number.MAX_SAFE_INTEGER) ||
  b.score - a.score ||
  (a.digest < b.digest ? -1 : 1)

/** Returns MetalLB's election hash: the SHA-256 of `<node>#<ip>` in hexadecimal. */
export const computeLeaderElectionHash = (node: string, ip: Ip): string => hash("sha256", `${node}#${ip}`, "hex")
