import type { SwimIncarnationIncreaseRateLimit, GossipMemberRecord, GossipProtocolState } from "./state.ts"

/**
 * A gossip member refutes a suspicion by raising its 32-bit incarnation number. A forged suspicion with the maximum number could
 * never be refuted. This module therefore limits how fast incarnation numbers may grow.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest incarnation number (the version of a node's gossip state) that is accepted when the node's previous
 * number is unknown.
 */
const maxInitialIncarnation = 0x8000_0000
/** How fast a gossip incarnation number may grow. At this rate, an attacker needs months to exhaust the 32-bit range. */
const perSecond = 100
const burst = 1000
/**
 * A safety margin for this node's incarnation number (the version of its gossip state). The number stays this far below
 * the highest value that other members accept, so that this node can still raise it to deny a false failure report.
 */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * Updates the rate limit on a node's incarnation number (the version of its gossip state), after the number has risen
 * to `incarnation`. Returns the remaining allowance.
 */
export function rateLimitSwimIncarnationIncrease(
  node: GossipMemberRecord | undefined,
  incarnation: number,
  nowMs: number,
): SwimIncarnationIncreaseRateLimit {
  const full: SwimIncarnationIncreaseRateLimit = { steps: burst, atMs: nowMs }
  if (!node || incarnation <= node.incarnation) return node?.incarnationBudget ?? full
  const steps = computeAvailableSteps(node, nowMs) - (incarnation - node.incarnation)
  return steps < 0 ? full : { steps, atMs: nowMs }
}

/**
 * Returns the highest incarnation number (the version of a node's gossip state) to accept for the node `name`.
 * @param isVerified True if the number came from a trusted source, over a TCP connection that this node opened. The
 *   limit is then higher.
 */
export function computeMaxAcceptedGossipIncarnation(
  { name: self }: Pick<GossipProtocolState, "name">,
  name: string,
  knownNode: GossipMemberRecord | undefined,
  isVerified: boolean,
  nowMs: number,
): number {
  const isSelf = name === self
  if (isVerified && !isSelf) return maxGossipIncarnationNumber
  if (!knownNode) return maxInitialIncarnation
  const reachable =
    knownNode.incarnation + Math.max(0, computeAvailableSteps(knownNode, nowMs) - (isSelf ? reserve : 0))
  return Math.min(maxGossipIncarnationNumber, isVerified ? Math.max(reachable, maxInitialIncarnation) : reachable)
}
