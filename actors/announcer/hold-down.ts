/** How long a node that was replaced for silence stays the last resort. */
export interface HoldDown {
  /** When the node last returned. */
  readonly sinceMs: number
  readonly forMs: number
}

const detectionTimesPerHold = 20
const minHoldMs = 5_000
/** The hold-down doubles with each flap, up to this multiple of the first. */
export const maxGrowth = 16
/** Each interface reports the same return. */
const sameFlapMs = 1_000

/** Returns the hold-down after this node has come back from a silence. A flap within it, or soon after it, doubles it. */
export function extendHoldDown(
  before: HoldDown | undefined,
  wasReplaced: boolean,
  detectionMs: number,
  nowMs: number,
): HoldDown | undefined {
  const firstMs = Math.max(minHoldMs, detectionTimesPerHold * detectionMs)
  const { sinceMs = -Infinity, forMs = 0 } = before ?? {}
  const wellMs = nowMs - sinceMs
  // A node that is held down has no addresses that could be taken from it.
  if (wellMs < sameFlapMs || (!wasReplaced && wellMs >= forMs)) return before
  const isRepeated = wellMs < forMs + maxGrowth * firstMs
  return { sinceMs: nowMs, forMs: isRepeated ? Math.min(2 * forMs, maxGrowth * firstMs) : firstMs }
}
