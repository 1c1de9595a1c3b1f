import type { SwimSettings } from "./settings.ts"

export interface SuspicionTimeoutRange {
  readonly minMs: number
  readonly maxMs: number
}

/**
 * Returns the bounds of the suspicion timeout. `nodes` includes dead nodes. As in memberlist, the logarithm is
 * truncated to three decimals.
 */
export function computeSuspicionTimeoutRange(settings: SwimSettings, nodes: number): SuspicionTimeoutRange {
  const scale = Math.floor(Math.max(1, Math.log10(Math.max(1, nodes))) * 1000) / 1000
  // Round away floating-point errors, so that 4 · 1.041 · 1000 is exactly 4164.
  const minMs = Math.round(settings.suspicionMult * scale * 1000) * (settings.probeIntervalMs / 1000)
  return { minMs, maxMs: minMs * settings.suspicionMaxTimeoutMult }
}

/**
 * Returns how many members must confirm that a node is suspect for the suspicion timeout to shrink to its minimum. Returns 0 if
 * the cluster is too small.
 */
export function computeSuspicionConfirmations(settings: SwimSettings, nodes: number): number {
  const wanted = Math.max(0, settings.suspicionMult - 2)
  return nodes - 2 < wanted ? 0 : wanted
}

/**
 * Returns the time until a suspected node is declared dead, given `confirmations` of the `k` expected ones. It can be
 * negative.
 */
export function computeRemainingSuspicionMs(
  confirmations: number,
  k: number,
  span: SuspicionTimeoutRange,
  elapsedMs: number,
): number {
  const share = Math.log(confirmations + 1) / Math.log(k + 1)
  const totalMs = Math.floor(span.maxMs - share * (span.maxMs - span.minMs))
  return Math.max(totalMs, span.minMs) - elapsedMs
}

export function computeRetransmitLimit(retransmitMult: number, nodes: number): number {
  return retransmitMult * Math.ceil(Math.log10(nodes + 1))
}

/** Returns the interval between full state exchanges (push/pull). It grows with the cluster size above 32 nodes. */
export function computePushPullDelayMs(intervalMs: number, nodes: number): number {
  return nodes <= 32 ? intervalMs : intervalMs * (Math.ceil(Math.log2(nodes) - Math.log2(32)) + 1)
}
