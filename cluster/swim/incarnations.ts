import type { IncarnationBudget, SwimNode, SwimState } from "./state.ts"

/**
 * An incarnation is a node's 32-bit counter, which it raises to refute suspicion. A forged message with the maximum
 * value could never be refuted, so only incarnations that the node could have reached are accepted.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxIncarnation = 0xffff_0000
/** The highest incarnation accepted for a new node, or for this node after a restart. */
const maxInitialIncarnation = 0x8000_0000
/** The accepted growth of a node's incarnation per second. At this rate, half of the counter lasts eight months. */
const perSecond = 100
const burst = 1000
/** The number of incarnations that this node keeps as headroom, so that other members accept its refutation. */
const reserve = 500

const computeAvailableSteps = ({ incarnationBudget }: SwimNode, nowMs: number): number =>
  Math.min(burst, incarnationBudget.steps + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/** Returns the node's remaining budget after its incarnation has risen to `incarnation`. */
export function spendIncarnationBudget(
  known: SwimNode | undefined,
  incarnation: number,
  nowMs: number,
): IncarnationBudget {
  const full: IncarnationBudget = { steps: burst, atMs: nowMs }
  if (!known || incarnation <= known.incarnation) return known?.incarnationBudget ?? full
  const steps = computeAvailableSteps(known, nowMs) - (incarnation - known.incarnation)
  return steps < 0 ? full : { steps, atMs: nowMs }
}

/**
 * Returns the highest acceptable incarnation of a node. `isVerified` is true for a message on a stream that this node opened, either
 * to the node in question or, for this node's own incarnation, to a configured peer.
 */
export function computeMaxIncarnation(
  { name: self }: Pick<SwimState, "name">,
  name: string,
  known: SwimNode | undefined,
  isVerified: boolean,
  nowMs: number,
): number {
  const isSelf = name === self
  if (isVerified && !isSelf) return maxIncarnation
  if (!known) return maxInitialIncarnation
  const reachable = known.incarnation + Math.max(0, computeAvailableSteps(known, nowMs) - (isSelf ? reserve : 0))
  return Math.min(maxIncarnation, isVerified ? Math.max(reachable, maxInitialIncarnation) : reachable)
}
