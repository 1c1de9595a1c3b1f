import type { MonitoredPeer } from "./peer.ts"
import { heartbeatIntervalMs, maxUnannouncedMs } from "./settings.ts"
import type { SegmentContext } from "./state.ts"

/**
 * Tracks nodes whose speaker has failed while their kernel still answers TCP probes. Such a node still forwards the
 * traffic of its addresses, and moving its clients would break their connections.
 */
export class ForwardingMonitor {
  /** When `tick` has to run next. */
  dueMs = Infinity
  /** When this node last received an ack. A missed probe counts only while acks arrive, because this node's link may be down. */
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

  /** Returns true if the peer's kernel has answered one of the last probes. */
  hasAnswered(peer: MonitoredPeer): boolean {
    return this.#context.host.nowMs() - peer.kernelSeenMs <= getMaxSilenceMs(peer)
  }

  /** Probes a failed peer until gossip decides about it, or for at most `maxUnannouncedMs`. */
  track(peer: MonitoredPeer): void {
    const nowMs = this.#context.host.nowMs()
    if (!this.has(peer) && !this.hasAnswered(peer)) peer.kernelSeenMs = -Infinity
    this.#peers.set(peer, { endMs: nowMs + maxUnannouncedMs, silentMs: 0 })
    this.dueMs = Math.min(this.dueMs, nowMs + heartbeatIntervalMs)
  }

  /** Stops tracking a peer, so that only its heartbeats count. */
  forget(peer: MonitoredPeer): void {
    this.#peers.delete(peer)
    peer.kernelSeenMs = -Infinity
    peer.isFiltered = false
  }

  /** Probes the tracked peers. Returns those that are no longer tracked. */
  tick(): readonly MonitoredPeer[] {
    const { host, members } = this.#context
    const nowMs = host.nowMs()
    if (nowMs < this.dueMs) return []
    const ended: MonitoredPeer[] = []
    for (const [peer, watch] of this.#peers) {
      if (peer.kernelSeenMs > this.#probedMs) watch.silentMs = 0
      else if (this.lastAckMs > this.#probedMs && peer.kernelSeenMs > -Infinity) watch.silentMs += heartbeatIntervalMs
      const member = members.get(peer.name)
      if (watch.silentMs >= getMaxSilenceMs(peer)) this.forget(peer)
      else if (member?.state === "alive" && nowMs < watch.endMs) host.probePort(member)
      else this.#peers.delete(peer)
      if (!this.has(peer)) ended.push(peer)
    }
    this.#probedMs = nowMs
    this.dueMs = this.#peers.size === 0 ? Infinity : nowMs + heartbeatIntervalMs
    return ended
  }
}

/** Returns the time after which a kernel that answers no probe counts as gone. */
const getMaxSilenceMs = (peer: MonitoredPeer): number => 2 * heartbeatIntervalMs + peer.timeoutMs
