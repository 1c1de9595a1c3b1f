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
/** The allowed increase of a gossip incarnation number per second. Forged messages thus need months to reach the maximum. */
const perSecond = 100
const burst = 1000
/**
 * This node keeps its gossip incarnation number this far below the limit that other members enforce. That leaves room to
 * raise the number when this node must refute a suspicion.
 */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * A token bucket limits how fast a node's gossip incarnation number may grow. Each increment costs one token.
 * Returns the state of the bucket after the number has been raised to `incarnation`.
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
 * fetched the number over TCP from a trusted source: the node `name`, or any configured peer if `name` is this node.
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
