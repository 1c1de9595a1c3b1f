import type { MonitoredPeer } from "./peer.ts"
import { heartbeatIntervalMs, maxUnannouncedMs } from "./settings.ts"
import type { SegmentContext } from "./state.ts"

/**
 * Tracks nodes whose speaker has failed but whose kernel still forwards traffic.
 * Open connections through such a node keep working.
 */
export class ForwardingMonitor {
  /** The time of the next round of TCP probes. The caller must call `tick` then. */
  dueMs = Infinity
  /** When this node last received a heartbeat reply. A recent reply shows that this node's own link works. */
  lastAckMs = -Infinity
  readonly #context: SegmentContext
  readonly #peers = new Map<MonitoredPeer, { readonly endMs: number; silentMs: number }>()
  #probedMs = 0

  constructor(context: SegmentContext) {
    this.#context = context
  }

  has(peer: MonitoredPeer | undefined): boolean {
    return peer !== undefined && this.#peers.has(peer)
  }

  /** Returns true if the peer's kernel has recently answered a TCP probe of its gossip port. */
  hasAnswered(peer: MonitoredPeer): boolean {
    return this.#context.host.nowMs() - peer.kernelSeenMs <= getMaxSilenceMs(peer)
  }

  /** Starts periodic TCP probes that check whether the peer's node is still up although its heartbeats have stopped. */
  track(peer: MonitoredPeer): void {
    const nowMs = this.#context.host.nowMs()
    if (!this.has(peer) && !this.hasAnswered(peer)) peer.kernelSeenMs = -Infinity
    this.#peers.set(peer, { endMs: nowMs + maxUnannouncedMs, silentMs: 0 })
    this.dueMs = Math.min(this.dueMs, nowMs + heartbeatIntervalMs)
  }

  /** Stops the TCP probes of a peer. From then on, only heartbeats decide whether the peer is up. */
  forget(peer: MonitoredPeer): void {
    this.#peers.delete(peer)
    peer.kernelSeenMs = -Infinity
    peer.isFiltered = false
  }

  /** Sends a TCP probe to each tracked node whose speaker has failed. Returns the nodes that this call stopped tracking. */
  tick(): readonly MonitoredPeer[] {
    const { host, members } = this.#context
    const nowMs = host.nowMs()
    if (nowMs < this.dueMs) return []
    const ended: MonitoredPeer[] = []
    for (const [peer, watch] of this.#peers) {
      if (peer.kernelSeenMs > this.#probedMs) watch.silentMs = 0
      else if (this.lastAckMs > this.#probedMs && peer.kernelSeenMs > -Infinity) watch.silentMs += heartbeatIntervalMs
      const member = members.get(peer.name)
      // The node has stopped answering TCP probes. So assume that it no longer forwards traffic.
      if (watch.silentMs >= getMaxSilenceMs(peer)) this.forget(peer)
      // Keep probing the node until gossip considers it down, or until the time limit.
      else if (member?.state === "alive" && nowMs < watch.endMs) host.probePort(member)
      else this.#peers.delete(peer)
      if (!this.has(peer)) ended.push(peer)
    }
    this.#probedMs = nowMs
    this.dueMs = this.#peers.size === 0 ? Infinity : nowMs + heartbeatIntervalMs
    return ended
  }
}

/** Returns how long TCP probes may go unanswered before the peer's whole machine, not just its speaker, counts as down. */
const getMaxSilenceMs = (peer: MonitoredPeer): number => 2 * heartbeatIntervalMs + peer.timeoutMs
