import { hash } from "node:crypto"
import type { Ip } from "../../protocols/ip.ts"
import type { LocalEndpoints } from "./endpoints.ts"
import type { LastResortReason } from "./last-resort-reason.ts"

export interface RankedCandidate {
  readonly node: string
  /**
   * The number of Services whose traffic this candidate node would drop if elected. Absent means 0.
   * They have `externalTrafficPolicy: Local` and no endpoint on that node.
   */
  readonly unserved?: number
  /** The number of Services with `externalTrafficPolicy: Local` that have only terminating endpoints on the node. Absent means 0. */
  readonly terminating?: number
  readonly lastResort?: LastResortReason
  /** The epoch of the node's `sticky` claim. The highest wins. */
  readonly claim?: number
  /** The node's rank under `spread`. 0 is best. */
  readonly place?: number
  /** The node's preference score: the sum of its preference weights in the L2Advertisements that select it. */
  readonly score: number
  /** The SHA-256 of `<node>#<ip>` in lower-case hexadecimal. These strings sort in the same order as the binary digests. */
  readonly digest: string
}

/** The criteria that Troupe adds to MetalLB's layer 2 election. They take precedence over MetalLB's own ranking of nodes. */
export interface ElectionPrecedence {
  readonly local?: LocalEndpoints
  readonly getLastResort?: (node: string) => LastResortReason | undefined
  /** The epoch of each node's claim. */
  readonly claims?: ReadonlyMap<string, number>
  readonly spread?: readonly string[]
}

/**
 * Ranks the nodes that can announce an address, best first. The first node is the leader.
 * Removing any other node does not change the leader.
 */
export function rankCandidates(
  nodes: Iterable<string>,
  ip: Ip,
  getScore: (node: string) => number,
  /** Troupe's own ranking criteria. Without them, the order is the same as in MetalLB, so both elect the same node. */
  extraCriteria: ElectionPrecedence = {},
): readonly RankedCandidate[] {
  return [...new Set(nodes)]
    .map((node) => toRankedCandidate(node, ip, getScore(node), extraCriteria))
    .sort(compareRanked)
}

export function toRankedCandidate(
  node: string,
  ip: Ip,
  score: number,
  preferences: ElectionPrecedence,
): RankedCandidate {
  const { local, getLastResort, claims, spread } = preferences
  const ranked: { -readonly [Field in keyof RankedCandidate]: RankedCandidate[Field] } = {
    node,
    score,
    digest: computeElectionDigest(node, ip),
  }
  if (local !== undefined) {
    const { serving = 0, ready = 0 } = local.byNode.get(node) ?? {}
    if (serving < local.services) ranked.unserved = local.services - serving
    if (ready < serving) ranked.terminating = serving - ready
  }
  const lastResort = getLastResort?.(node)
  if (lastResort !== undefined) ranked.lastResort = lastResort
  const claim = claims?.get(node)
  if (claim !== undefined) ranked.claim = claim
  if (spread?.includes(node) === true) ranked.place = spread.indexOf(node)
  return ranked
}

/** The better node sorts first. */
export const compareRanked = (a: RankedCandidate, b: RankedCandidate): number =>
  // Without an interface, a node serves nobody. Other last-resort nodes may well serve more than a node without an endpoint.
  Number(a.lastResort === "no-interface") - Number(b.lastResort === "no-interface") ||
  // With `externalTrafficPolicy: Local`, a node without an endpoint drops the traffic.
  (a.unserved ?? 0) - (b.unserved ?? 0) ||
  (a.terminating ?? 0) - (b.terminating ?? 0) ||
  Number(a.lastResort !== undefined) - Number(b.lastResort !== undefined) ||
  (b.claim ?? 0) - (a.claim ?? 0) ||
  (a.place ?? Number.MAX_SAFE_INTEGER) - (b.place ?? Number.MAX_SAFE_INTEGER) ||
  b.score - a.score ||
  (a.digest < b.digest ? -1 : 1)

/** Returns MetalLB's election hash: the SHA-256 of `<node>#<ip>` in hexadecimal. */
export const computeElectionDigest = (node: string, ip: string): string => hash("sha256", `${node}#${ip}`, "hex")
