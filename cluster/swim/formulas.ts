import type { SwimSettings } from "./settings.ts"

export interface SuspicionRange {
  readonly minMs: number
  readonly maxMs: number
}

/**
 * Returns the minimum and maximum time for which gossip suspects a node before declaring it dead. Both grow with the logarithm of
 * `nodeCount`, which includes dead nodes. As in memberlist, that logarithm is truncated to three decimals.
 */
export function suspicionRange(settings: SwimSettings, nodeCount: number): SuspicionRange {
  const scale = Math.floor(Math.max(1, Math.log10(Math.max(1, nodeCount))) * 1000) / 1000
  // Round to remove floating-point errors from the product.
  const minMs = Math.round(settings.suspicionMult * scale * 1000) * (settings.probeIntervalMs / 1000)
  return { minMs, maxMs: minMs * settings.suspicionMaxTimeoutMult }
}

/**
 * Returns how many members must confirm that a node is suspect for the suspicion timeout to shrink to its minimum. Returns 0 if
 * the cluster is too small.
 */
export function countConfirmations(settings: SwimSettings, nodeCount: number): number {
  const wanted = Math.max(0, settings.suspicionMult - 2)
  return nodeCount - 2 < wanted ? 0 : wanted
}

/**
 * Returns the time until gossip declares an unresponsive (suspected) node dead. The time shrinks as other nodes confirm that the
 * node does not respond. It is negative if the deadline has passed.
 */
export function suspicionLeftMs(
  confirmations: number,
  expectedConfirmations: number,
  timeoutRange: SuspicionRange,
  elapsedMs: number,
): number {
  const share = Math.log(confirmations + 1) / Math.log(expectedConfirmations + 1)
  const totalMs = Math.floor(timeoutRange.maxMs - share * (timeoutRange.maxMs - timeoutRange.minMs))
  return Math.max(totalMs, timeoutRange.minMs) - elapsedMs
}

export function computeRetransmitLimit(retransmitMult: number, nodeCount: number): number {
  return retransmitMult * Math.ceil(Math.log10(nodeCount + 1))
}

/** Returns the interval between full state exchanges (push/pull). It grows with the cluster size above 32 nodes. */
export function computePushPullDelayMs(intervalMs: number, nodeCount: number): number {
  return nodeCount <= 32 ? intervalMs : intervalMs * (Math.ceil(Math.log2(nodeCount) - Math.log2(32)) + 1)
}
