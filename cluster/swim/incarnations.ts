import type { SwimIncarnationIncreaseRateLimit, GossipMemberRecord, GossipProtocolState } from "./state.ts"

/**
 * An incarnation number is a node's 32-bit counter, which the node raises to refute a suspicion. A forged message with the
 * maximum value could never be refuted, so only numbers that the node could have reached are accepted.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest gossip incarnation number that is accepted for a node whose previous number is unknown. The limit also applies to
 * this node after a restart, because it has then lost its own previous number.
 */
const maxInitialIncarnation = 0x8000_0000
/** The allowed growth of a gossip member's incarnation per second. At this rate, growing by 2³¹ takes eight months. */
const perSecond = 100
const burst = 1000
/**
 * The margin between this node's gossip incarnation number and the highest number that other members would accept. The margin
 * lets this node still raise the number to refute a report that it has failed.
 */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * A token bucket limits how fast a node's gossip incarnation number may grow. Returns the bucket after charging it for the
 * increase from the node's current number to `incarnation`.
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
 * Returns the highest gossip incarnation number that this node accepts for the node `name`. `isVerified` is true if this node
 * fetched the number over TCP directly from that node. For this node's own number, any configured peer counts as a source.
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
