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
/** Each node's gossip state has a version number. For a node not seen before, higher numbers are rejected. */
const maxInitialIncarnation = 0x8000_0000
/**
 * The maximum growth per second of a gossip member's version number.
 * Forged messages thus need months to exhaust the 32-bit number.
 */
const perSecond = 100
const burst = 1000
/**
 * Peers reject a node's gossip if its version number rises too fast.
 * So a node tries to stay this many increments below their limit.
 */
const reserve = 500

const computeAvailableTokens = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.tokens + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * Takes one token from a gossip member's rate limiter for each increment of the member's version number.
 * Returns the updated token bucket.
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

/** Returns the highest version (incarnation number) of a member's gossip state that this node accepts now. */
export function computeMaxAcceptedGossipIncarnation(
  ownNodeName: string,
  memberName: string,
  knownMember: GossipMemberRecord | undefined,
  /** True if the member itself sent its version number, over a TCP connection that this node opened. */
  isFromTrustedSource: boolean,
  nowMs: number,
): number {
  // For this node's own version number, a TCP reply from any configured peer counts as a trusted source.
  const isSelf = memberName === ownNodeName
  if (isFromTrustedSource && !isSelf) return maxGossipIncarnationNumber
  if (!knownMember) return maxInitialIncarnation
  // Compute how far the member's version number can plausibly have risen.
  // Without this cap, a forged failure report could use a number too high for the member to override.
  const reachable =
    knownMember.incarnation + Math.max(0, computeAvailableTokens(knownMember, nowMs) - (isSelf ? reserve : 0))
  return Math.min(
    maxGossipIncarnationNumber,
    isFromTrustedSource ? Math.max(reachable, maxInitialIncarnation) : reachable,
  )
}
