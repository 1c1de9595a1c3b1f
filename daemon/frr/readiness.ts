import type { BgpSessionReport } from "../../actors/session/messages.ts"
import type { Time } from "../../kubernetes/client/connection/time.ts"

/** The minimum time before the speaker reports ready. It gives FRR time to load the BGP peers that the speaker has configured. */
const minWaitMs = 1_000
/** After this time, the speaker is ready even without BGP sessions, so an unreachable router cannot block a rolling update. */
const maxWaitMs = 30_000

/**
 * Delays readiness until FRR's sessions are established, so that a rolling update never leaves the router without
 * routes. `getWaitReason` returns the reason to wait. Once ready, the speaker stays ready.
 */
export function createFrrReadiness(time: Pick<Time, "monotonicMs">) {
  let fromMs: number | undefined
  let isReady = false
  return {
    isReady: () => isReady,
    getWaitReason(sessions: readonly Pick<BgpSessionReport, "name" | "state">[]): string | undefined {
      fromMs ??= time.monotonicMs()
      const waitedMs = time.monotonicMs() - fromMs
      const names = sessions.filter(({ state }) => state !== "established").map(({ name }) => name)
      isReady ||= waitedMs >= (names.length === 0 ? minWaitMs : maxWaitMs)
      return isReady
        ? undefined
        : `waiting for FRR to establish BGP sessions${names.length === 0 ? "" : ` with ${names.join(", ")}`}`
    },
  }
}
