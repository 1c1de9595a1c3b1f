import type { GossipIncarnationTokenBucket, GossipMemberRecord } from "./state.ts"

/**
 * Limits how fast a gossip member's incarnation number (the version of its state) can grow, so that forged messages
 * cannot exhaust it.
 */

/**
 * The highest incarnation number (the version of a gossip member's state).
 * The limit keeps the 32-bit number from wrapping to 0.
 */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest incarnation number (the version of a node's gossip state) that is accepted when the node's previous
 * number is unknown.
 */
const maxInitialIncarnation = 0x8000_0000
/**
 * The maximum growth per second of a gossip member's version number.
 * Forged messages thus need months to exhaust the 32-bit number.
 */
const perSecond = 100
const burst = 1000
/**
 * A node refutes gossip about its failure by raising its version number.
 * This safety margin keeps the raised number within its peers' rate limit.
 */
const reserve = 500

const computeAvailableTokens = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.tokens + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * Computes a gossip member's new token bucket after its version number rises.
 * The bucket keeps forged messages from exhausting the 32-bit number.
 */
export function updateGossipIncarnationTokenBucket(
  node: GossipMemberRecord | undefined,
  incarnation: number,
  nowMs: number,
): GossipIncarnationTokenBucket {
  const full: GossipIncarnationTokenBucket = { tokens: burst, atMs: nowMs }
  if (!node || incarnation <= node.incarnation) return node?.incarnationBudget ?? full
  const tokens = computeAvailableTokens(node, nowMs) - (incarnation - node.incarnation)
  return tokens < 0 ? full : { tokens, atMs: nowMs }
}

/**
 * Returns the highest incarnation number (the version of a node's gossip state) to accept for the node `memberName`.
 * @param isFromTrustedSource True if this node opened a TCP connection to that member and got the number in the reply.
 *   For this node's own number, a reply from any configured peer counts. The limit is then higher.
 */
export function computeMaxAcceptedGossipIncarnation(
  ownNodeName: string,
  memberName: string,
  knownMember: GossipMemberRecord | undefined,
  isFromTrustedSource: boolean,
  nowMs: number,
): number {
  const isSelf = memberName === ownNodeName
  if (isFromTrustedSource && !isSelf) return maxGossipIncarnationNumber
  if (!knownMember) return maxInitialIncarnation
  // A member denies its failure by raising its incarnation number. A forged maximum number would make that impossible.
  const reachable =
    knownMember.incarnation + Math.max(0, computeAvailableTokens(knownMember, nowMs) - (isSelf ? reserve : 0))
  return Math.min(
    maxGossipIncarnationNumber,
    isFromTrustedSource ? Math.max(reachable, maxInitialIncarnation) : reachable,
  )
}
