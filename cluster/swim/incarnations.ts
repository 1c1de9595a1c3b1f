import type { GossipIncarnationRateLimit, GossipMemberRecord, GossipProtocolState } from "./state.ts"

/**
 * An incarnation number is a node's 32-bit counter, which the node raises to refute a suspicion. A forged message with the
 * maximum value could never be refuted, so only numbers that the node could have reached are accepted.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest gossip incarnation number that is accepted for a node whose previous number is unknown. After a restart, this
 * node's own previous number is unknown too.
 */
const maxInitialIncarnation = 0x8000_0000
/** How much a gossip member's incarnation may grow per second. At this rate, using up 2³¹ numbers takes eight months. */
const perSecond = 100
const burst = 1000
/**
 * This node keeps its incarnation number (the version of its membership record) this far below the limit that other gossip
 * members accept. It can then still raise the number to refute a report that it has failed.
 */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * A token bucket limits how fast a node's incarnation number (the version of its gossip state) may grow. Returns the bucket after
 * deducting the increase to `incarnation`.
 */
export function chargeGossipIncarnationRateLimit(
  node: GossipMemberRecord | undefined,
  incarnation: number,
  nowMs: number,
): GossipIncarnationRateLimit {
  const full: GossipIncarnationRateLimit = { steps: burst, atMs: nowMs }
  if (!node || incarnation <= node.incarnation) return node?.incarnationBudget ?? full
  const steps = computeAvailableSteps(node, nowMs) - (incarnation - node.incarnation)
  return steps < 0 ? full : { steps, atMs: nowMs }
}

/**
 * Returns the highest gossip incarnation number that this node accepts for the node `name`. `isVerified` is true if this node
 * fetched the number over TCP from the node `name` itself or, if `name` is this node, from any configured peer.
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
