import type { BgpSessionReport } from "../actors/session/messages.ts"
import type { Clock } from "../common/clock.ts"
import type { HandOver } from "./frr/hand-over.ts"

/** After this time, the speaker is ready even without BGP sessions, so an unreachable router cannot block a rolling update. */
const maxWaitMs = 30_000

/**
 * Delays readiness until every BGP peer has this node's routes, so that a rolling update never leaves the router without
 * routes. Once ready, the speaker stays ready.
 *
 * `takenOver` gives the addresses of the peers whose sessions this speaker took from frr-k8s. They are awaited without a limit:
 * they worked a moment ago, and the next speaker would lose its sessions in the same way.
 */
export function createBgpReadiness(clock: Pick<Clock, "monotonicMs">, takenOver?: Promise<HandOver>) {
  let inherited: HandOver | undefined
  void takenOver?.then((handOver) => (inherited = handOver))
  let fromMs: number | undefined
  let isReady = false
  return {
    isReady: () => isReady,
    /**
     * Returns the reason to wait. `awaitedPeers` is undefined while the node's peers are not known.
     * `frrReason` is set while FRR runs no configuration of this speaker. That wait has no limit.
     */
    getWaitReason(
      awaitedPeers: readonly string[] | undefined,
      sessions: readonly Pick<BgpSessionReport, "address" | "name" | "state">[] = [],
      frrReason?: string,
    ): string | undefined {
      if (takenOver && !inherited) return "waiting for frr-k8s to close its BGP sessions"
      const served = sessions.filter(({ name }) => awaitedPeers?.includes(name) === false)
      const missing = inherited?.peers.filter((peer) => !served.some(({ address }) => address === peer)) ?? []
      // A mended BGPPeer may have another address. An unresolved one is not awaited, but it is not up either.
      const isAllUp =
        awaitedPeers?.length === 0 && served.length > 0 && served.every(({ state }) => state === "established")
      if (!isReady && missing.length > 0 && !isAllUp)
        return `waiting for the BGP sessions that frr-k8s had: ${missing.join(", ")}. To go on without them, delete this node's FRRConfiguration and then this Pod`

      // The limit is for the router. On a slow node, the BGP thread alone can take longer to load.
      const isStarting = sessions.length === 0 && (awaitedPeers?.length ?? 0) > 0
      if (!isReady && (isStarting || frrReason !== undefined)) {
        fromMs = undefined
        return frrReason ?? "waiting for the BGP backend to start"
      }

      fromMs ??= clock.monotonicMs()
      isReady ||= awaitedPeers?.length === 0 || clock.monotonicMs() - fromMs >= maxWaitMs
      if (isReady) {
        inherited?.finish()
        return undefined
      }
      return awaitedPeers === undefined
        ? "the state of the BGP sessions is not known yet"
        : `waiting up to ${maxWaitMs / 1000} s for these BGP peers to get this node's routes: ${awaitedPeers.join(", ")}`
    },
  }
}
