import type { SessionReport } from "../../actors/session/messages.ts"
import type { Time } from "../../kubernetes/client/time.ts"

/** The peers reach FRR a moment after the speaker has its configuration. */
const beforeFirstLookMs = 1_000
/** FRR needs less time for a new session. A router that has not answered by then is away: a rolling update does not wait for it. */
const longestWaitMs = 30_000

/**
 * Why a speaker that has just started is not ready: FRR has no session with a router yet. A rolling update that went on would
 * leave the router without a route to any node. A speaker that was ready once stays ready.
 */
export function awaitFrrSessions(time: Pick<Time, "monotonicMs">) {
  let fromMs: number | undefined
  let ready = false
  return {
    isReady: () => ready,
    missing(sessions: readonly Pick<SessionReport, "name" | "state">[]): string | undefined {
      fromMs ??= time.monotonicMs()
      const waitedMs = time.monotonicMs() - fromMs
      const names = sessions.filter(({ state }) => state !== "established").map(({ name }) => name)
      ready ||= waitedMs >= (names.length === 0 ? beforeFirstLookMs : longestWaitMs)
      return ready ? undefined : `FRR has no BGP session yet${names.length === 0 ? "" : ` with ${names.join(", ")}`}`
    },
  }
}
