import type { WitnessResponse, WitnessClaim } from "./messages.ts"

/**
 * The duration after which two overlapping claims count as a split brain. Claims overlap briefly during a hand-over or
 * after a node failure.
 */
const splitAfterMs = 3000

/** Returns the highest-ranking conflicting claim, or undefined if none has overlapped long enough. */
export function findConflictingClaim({ own, others }: WitnessResponse): WitnessClaim | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (outranksClaim(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: WitnessClaim, b: WitnessClaim): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Returns true if the first claim wins: by the higher epoch, or by node name on a tie, which occurs after the store has lost its
 * data. Both nodes compute the same result.
 */
export const outranksClaim = (
  a: Pick<WitnessClaim, "epoch" | "node">,
  b: Pick<WitnessClaim, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
