import type { SplitBrainWitnessResponse, SplitBrainWitnessClaim } from "./messages.ts"

/**
 * The duration after which two overlapping claims count as a split brain. Claims overlap briefly during a hand-over or
 * after a node failure.
 */
const splitAfterMs = 3000

/**
 * Returns another node's claim that conflicts with this node's claim to an address, or undefined. Claims conflict if they
 * have overlapped for `splitAfterMs`. If this node has no claim, every other claim conflicts. If there are several, the
 * winning claim is returned.
 */
export function findConflictingAddressClaim({
  own,
  others,
}: SplitBrainWitnessResponse): SplitBrainWitnessClaim | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (winsOverAddressClaim(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: SplitBrainWitnessClaim, b: SplitBrainWitnessClaim): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Returns true if claim `a` to an address wins over claim `b`. The higher epoch wins. Epochs can be equal after the witness
 * store has lost its data; the lower node name then wins.
 */
export const winsOverAddressClaim = (
  a: Pick<SplitBrainWitnessClaim, "epoch" | "node">,
  b: Pick<SplitBrainWitnessClaim, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
