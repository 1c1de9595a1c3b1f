import type { Clock } from "../common/clock.ts"

/** After this time, the speaker is ready even without BGP sessions, so an unreachable router cannot block a rolling update. */
const maxWaitMs = 30_000

/**
 * Delays readiness until every BGP peer has this node's routes, so that a rolling update never leaves the router without
 * routes. Once ready, the speaker stays ready.
 */
export function createBgpReadiness(clock: Pick<Clock, "monotonicMs">) {
  let fromMs: number | undefined
  let isReady = false
  return {
    isReady: () => isReady,
    /** Returns the reason to wait. `awaitedPeers` is undefined while the node's peers are not known. */
    getWaitReason(awaitedPeers: readonly string[] | undefined): string | undefined {
      fromMs ??= clock.monotonicMs()
      isReady ||= awaitedPeers?.length === 0 || clock.monotonicMs() - fromMs >= maxWaitMs
      if (isReady) return undefined
      return awaitedPeers === undefined
        ? "the state of the BGP sessions is not known yet"
        : `waiting up to ${maxWaitMs / 1000} s for these BGP peers to get this node's routes: ${awaitedPeers.join(", ")}`
    },
  }
}
