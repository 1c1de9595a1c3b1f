import { hash } from "node:crypto"
import type { Ip } from "../../protocols/ip.ts"
import { compareStandings, type ElectionPrecedence, listDecisive, readStanding, type Standing } from "./criteria.ts"

export interface RankedCandidate extends Standing {
  /** The SHA-256 of `<node>#<ip>` in lower-case hexadecimal. These strings sort in the same order as the binary digests. */
  readonly digest: string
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
  const ranked = [...new Set(nodes)].map((node) => toRankedCandidate(node, ip, getScore(node), extraCriteria))
  const decisive = listDecisive(ranked)
  return ranked.sort((a, b) => compareStandings(a, b, decisive) || compareDigests(a, b))
}

export function toRankedCandidate(
  node: string,
  ip: Ip,
  score: number,
  preferences: ElectionPrecedence,
): RankedCandidate {
  return Object.assign(readStanding(node, score, preferences), { digest: computeElectionDigest(node, ip) })
}

/** The better node sorts first. */
export const compareRanked = (a: RankedCandidate, b: RankedCandidate): number =>
  compareStandings(a, b) || compareDigests(a, b)

const compareDigests = (a: RankedCandidate, b: RankedCandidate): number => (a.digest < b.digest ? -1 : 1)

/** Returns MetalLB's election hash: the SHA-256 of `<node>#<ip>` in hexadecimal. */
export const computeElectionDigest = (node: string, ip: string): string => hash("sha256", `${node}#${ip}`, "hex")
