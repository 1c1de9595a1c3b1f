import type { WitnessResponse, WitnessClaim } from "./messages.ts"

/** How long two claims must overlap to count as a split brain. A handover or takeover overlaps for a shorter time. */
const splitAfterMs = 3000

/**
 * Returns another node that announces the same address as this node (a split brain).
 * If there are several, returns the one that began announcing last.
 */
export function findConflictingClaim({ own, others }: WitnessResponse): WitnessClaim | undefined {
  const rivals = own === undefined ? [] : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (outranksClaim(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: WitnessClaim, b: WitnessClaim): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/** Returns true if node `a` began to announce an address later than node `b`. */
const outranksClaim = (a: Pick<WitnessClaim, "epoch" | "node">, b: Pick<WitnessClaim, "epoch" | "node">): boolean =>
  // The sequence numbers (`epoch`) can be equal if Redis has lost its data. The lower node name then wins.
  a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch
