import type { SwimIncarnationIncreaseRateLimit, GossipMemberRecord, GossipProtocolState } from "./state.ts"

/**
 * A gossip member refutes a suspicion by raising its 32-bit incarnation number. A forged suspicion with the maximum number could
 * never be refuted. This module therefore limits how fast incarnation numbers may grow.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest gossip incarnation number that is accepted for a newly seen node. After a restart, this node also accepts up to
 * this number for itself, because it has forgotten its own.
 */
const maxInitialIncarnation = 0x8000_0000
/** How fast a gossip incarnation number may grow. At this rate, an attacker needs months to exhaust the 32-bit range. */
const perSecond = 100
const burst = 1000
/**
 * Other gossip members limit how fast this node's incarnation number may grow. This node keeps this many increments in reserve,
 * so that it can still refute a suspicion.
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
 * Returns the highest gossip incarnation number that this node accepts for the node `name`.
 * `isVerified` is true if this node opened a TCP connection to that node and got the number in the reply. For this node's own
 * number, a reply from any configured peer counts.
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
