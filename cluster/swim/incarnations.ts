import type { IncarnationBudget, SwimNode } from "./state.ts"

/**
 * Limits how fast a gossip member's incarnation number (the version of its state) can grow, so that forged messages
 * cannot exhaust it.
 */

/**
 * The highest incarnation number (the version of a gossip member's state).
 * The limit keeps the 32-bit number from wrapping to 0.
 */
export const maxIncarnation = 0xffff_0000
/**
 * The highest incarnation number (the version of a member's gossip state) that this node accepts in gossip about a
 * member that it has not seen before.
 */
const maxInitialIncarnation = 0x8000_0000
/**
 * The maximum growth per second of a gossip member's version number.
 * Forged messages thus need months to exhaust the 32-bit number.
 */
const perSecond = 100
const burst = 1000
/**
 * A safety margin for this node's incarnation number (the version of its gossip state).
 * Other members accept that number only up to a limit, which grows over time.
 * This node tries to keep its number this far below the limit, so that its messages are not rejected.
 */
const reserve = 500

const computeAvailableTokens = ({ incarnationBudget }: SwimNode, nowMs: number): number =>
  Math.min(burst, incarnationBudget.tokens + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * Takes one token from a gossip member's rate limiter for each increment of the member's version number.
 * Returns the updated token bucket.
 */
export function spendIncarnationBudget(
  knownMember: SwimNode | undefined,
  incarnation: number,
  nowMs: number,
): IncarnationBudget {
  const full: IncarnationBudget = { tokens: burst, atMs: nowMs }
  if (!knownMember || incarnation <= knownMember.incarnation) return knownMember?.incarnationBudget ?? full
  const tokens = computeAvailableTokens(knownMember, nowMs) - (incarnation - knownMember.incarnation)
  return tokens < 0 ? full : { tokens, atMs: nowMs }
}

/** Returns the highest version (incarnation number) of a member's gossip state that this node accepts now. */
export function computeMaxIncarnation(
  ownNodeName: string,
  memberName: string,
  knownMember: SwimNode | undefined,
  /**
   * True if the member itself sent its version number, over a TCP connection that this node opened.
   * If the member is this node, the sender may be any known speaker.
   */
  isTrusted: boolean,
  nowMs: number,
): number {
  // Check whether the gossip message is about this node.
  // A member is trusted to report any version number for its own gossip state.
  // But a number for this node's state comes from another speaker, so it is limited even if that speaker is trusted.
  const isSelf = memberName === ownNodeName
  if (isTrusted && !isSelf) return maxIncarnation
  if (!knownMember) return maxInitialIncarnation
  // Compute the highest version number that the member's gossip state can plausibly have reached.
  // A member disproves a false report of its failure by sending a higher number than the one in the report.
  // Without this limit, a forged report could use the maximum number, and the member could not disprove it.
  const reachable =
    knownMember.incarnation + Math.max(0, computeAvailableTokens(knownMember, nowMs) - (isSelf ? reserve : 0))
  return Math.min(maxIncarnation, isTrusted ? Math.max(reachable, maxInitialIncarnation) : reachable)
}
