import type { IncarnationRateLimit, SwimNode, SwimState } from "./state.ts"

/**
 * An incarnation number is a node's 32-bit counter, which the node raises to refute a suspicion. A forged message with the
 * maximum value could never be refuted, so only numbers that the node could have reached are accepted.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxIncarnation = 0xffff_0000
/** The highest incarnation number accepted for a node whose previous one is unknown, such as this node after a restart. */
const maxInitialIncarnation = 0x8000_0000
/** The maximum accepted growth of a node's incarnation number per second. At this rate, 2³¹ increments take eight months. */
const perSecond = 100
const burst = 1000
/**
 * This node limits its own incarnation number to this much below what other members accept. They therefore still accept the
 * higher number with which this node refutes a suspicion.
 */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: SwimNode, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/** Deducts an increase of a node's incarnation number from the node's rate limit, and returns the updated limit. */
export function deductIncarnationIncrease(
  node: SwimNode | undefined,
  incarnation: number,
  nowMs: number,
): IncarnationRateLimit {
  const full: IncarnationRateLimit = { steps: burst, atMs: nowMs }
  if (!node || incarnation <= node.incarnation) return node?.incarnationBudget ?? full
  const steps = computeAvailableSteps(node, nowMs) - (incarnation - node.incarnation)
  return steps < 0 ? full : { steps, atMs: nowMs }
}

/**
 * Returns the highest incarnation number that this node accepts for the node `name`. `isVerified` is true if this node fetched
 * the number over TCP, either from the node `name` or, for its own number, from a configured peer.
 */
export function computeMaxIncarnation(
  { name: self }: Pick<SwimState, "name">,
  name: string,
  knownNode: SwimNode | undefined,
  isVerified: boolean,
  nowMs: number,
): number {
  const isSelf = name === self
  if (isVerified && !isSelf) return maxIncarnation
  if (!knownNode) return maxInitialIncarnation
  const reachable =
    knownNode.incarnation + Math.max(0, computeAvailableSteps(knownNode, nowMs) - (isSelf ? reserve : 0))
  return Math.min(maxIncarnation, isVerified ? Math.max(reachable, maxInitialIncarnation) : reachable)
}
