import type { Heartbeat, HeartbeatSuspect } from "../../protocols/heartbeat/message.ts"
import { computeDeadlineMs, type SilenceEvidence, classifySilence, computeRetryIntervalMs } from "./silence.ts"
import { ForwardingMonitor } from "./forwarding.ts"
import { HeartbeatOutbox } from "./outbox.ts"
import { MonitoredPeer, type PeerSuspicion } from "./peer.ts"
import {
  heartbeatIntervalMs,
  maxTimerLagMs,
  minMissedPings,
  minAckTimeoutMs,
  monitorsPerNode,
  pauseToleranceMs,
} from "./settings.ts"
import type { SegmentMember, SegmentContext } from "./state.ts"

/** The callbacks through which the heartbeat failure detector reports failed speakers and asks about Service addresses. */
export interface FailureDetectorListener {
  /** Returns true if a failure or recovery of the named speaker could move a Service address to or from this node. */
  dependsOn(name: string): boolean
  /** Returns true if this node is next in line for at least one Service address of the named speaker. */
  isNextAfter(name: string): boolean
  /** Returns the speakers that this node still has to ask, in a heartbeat ping, whether they announce an address. */
  listQueriedPeers(): Iterable<string>
  buildPingPayload(name: string): Heartbeat["addresses"]
  buildAckPayload(ping: Heartbeat): Pick<Heartbeat, "addresses" | "sample">
  /** Called for each ack that answers a recent ping. */
  onAck(ack: Heartbeat): void
  /** Called when a peer has appeared, failed or recovered. */
  onPeerChange(peer: MonitoredPeer): void
  /** Called when this node is back after it was isolated or declared down. Clients may have switched to another node. */
  onRejoin(): void
}

export interface FailureDetectorOptions {
  /**
   * A random 32-bit session ID. Each ping carries it and each ack echoes it, so acks for pings from before a restart can be
   * ignored.
   */
  readonly session: number
  /** The wall clock minus the monotonic clock. Pings follow the wall clock, so that all nodes ping at the same instant. */
  readonly clockOffsetMs: number
}

/** The age after which a heartbeat message is too old to count as evidence about a speaker. */
const maxAgeMs = 2000
const portProbeIntervalMs = 10_000

/** Uses heartbeats to detect failed speakers on one layer 2 network. See cluster/liveness/README.md for the protocol. */
export class FailureDetector {
  readonly peers = new Map<string, MonitoredPeer>()
  readonly forwarding: ForwardingMonitor
  /** Until this time, this node ignores heartbeat pings, so that other nodes declare it down and take over its addresses. */
  mutedUntilMs = 0
  readonly #context: SegmentContext
  readonly #listener: FailureDetectorListener
  readonly #options: FailureDetectorOptions
  readonly #outbox: HeartbeatOutbox
  /** The speakers whose heartbeat ping is deferred until the rate limit has spare capacity, oldest first. */
  readonly #deferred = new Set<MonitoredPeer>()
  /** Peers with an unanswered ping that are not down yet. */
  readonly #suspects = new Set<MonitoredPeer>()
  /**
   * The other live speakers on this layer 2 network, in name order.
   * The list starts after this node's name and wraps around.
   */
  #ring: MonitoredPeer[] = []
  /** The speakers that this node monitors with heartbeat pings. */
  #subjects: readonly MonitoredPeer[] = []
  /** The speakers that monitor this node with heartbeat pings. */
  #monitors: readonly MonitoredPeer[] = []
  /**
   * True if this process was paused, for example by CPU starvation, while no monitored speaker answered its pings.
   * The next heartbeat reply clears the flag and makes this node announce its addresses again.
   */
  #wasIsolatedBeforePause = false
  #nextRoundMs = Infinity
  #nextHelloMs = 0
  #helloIntervalMs = heartbeatIntervalMs

  constructor(context: SegmentContext, listener: FailureDetectorListener, options: FailureDetectorOptions) {
    this.#context = context
    this.#listener = listener
    this.#options = options
    this.forwarding = new ForwardingMonitor(context)
    this.#outbox = new HeartbeatOutbox(context.host)
  }

  get dueMs(): number {
    if (!this.#context.config.liveness) return this.#outbox.dueMs
    const roundMs = this.#ring.length === 0 ? this.#nextHelloMs : this.#nextRoundMs
    let dueMs = Math.min(this.#outbox.dueMs, this.forwarding.dueMs, roundMs)
    if (this.#deferred.size > 0) dueMs = Math.min(dueMs, this.#outbox.spareMs)
    for (const { suspicion } of this.#suspects) dueMs = Math.min(dueMs, suspicion?.dueMs ?? Infinity)
    return dueMs
  }

  /**
   * The speaker that precedes this node in name order (wrapping around), and therefore monitors it.
   * Undefined if no other speaker is up.
   */
  get firstMonitor(): string | undefined {
    return this.#ring.at(-1)?.name
  }

  /** The names of the speakers that this node monitors and that answer its heartbeats. */
  get responsive(): readonly string[] {
    return this.#subjects.filter((peer) => peer.isResponsive).map(({ name }) => name)
  }

  /** Returns true if heartbeats reliably show whether the named speaker is up. */
  covers(name: string): boolean {
    const peer = this.peers.get(name)
    const cannotReceive = peer?.cause !== undefined && this.#context.host.nowMs() - peer.lastSeenMs < maxAgeMs
    // Heartbeats are unreliable if the network drops them in either direction, or if no speaker answers this node.
    return peer?.isFiltered !== true && !cannotReceive && this.responsive.length > 0
  }

  /** Updates the monitored peers after the gossip members or the configuration have changed. */
  update(before: ReadonlyMap<string, SegmentMember>): void {
    const { config, members } = this.#context
    for (const peer of this.peers.values()) {
      const member = members.get(peer.name)
      const hasChanged = member?.state !== before.get(peer.name)?.state
      // True if gossip has just reported the peer as gone, and this node neither monitors it nor has declared it down.
      const isUnwatched =
        member?.state !== "alive" && hasChanged && peer.failure === undefined && !this.#isRelevant(peer)
      if (!config.liveness || isUnwatched || (member === undefined && !peer.isResponsive)) {
        // Forget the peer, because heartbeats are turned off or gossip reports the peer as gone.
        // Without regular pings, its state would become stale. If it still runs, its next broadcast adds it again.
        this.peers.delete(peer.name)
        this.#suspects.delete(peer)
        this.#deferred.delete(peer)
      } else if (hasChanged) {
        // The peer's gossip state has changed, so ignore failed TCP probes until its gossip port accepts one again.
        // A new firewall rule may be refusing the connections, which would otherwise look like a crashed speaker.
        this.#retestPort(peer)
        if (peer.suspicion?.cause !== undefined) peer.suspicion.dueMs = this.#context.host.nowMs()
      }
    }
    if (!config.liveness) this.#scheduleHello()
    this.#ring = this.#ring.filter(({ name }) => this.peers.has(name))
    this.#updateSubjects()
  }

  /**
   * Sends a heartbeat ping to another speaker, unless one was just sent. With `deferred`, the ping waits until the rate
   * limit has spare capacity.
   */
  probe(name: string, when: "now" | "deferred" = "now"): void {
    // Look up the speaker to ping. Start tracking a new speaker only if another one is known to be up on this LAN.
    // Otherwise the LAN may have no other speakers at all, so wait for a discovery broadcast from one.
    const peer = this.#ring.length > 0 ? this.#getPeer(name) : this.peers.get(name)
    if (peer === undefined) return
    const pauseMs = peer.suspicion === undefined && peer.failure === undefined ? minAckTimeoutMs : heartbeatIntervalMs
    if (this.#context.host.nowMs() - peer.pingedMs < pauseMs) return
    if (when === "now") this.#ping(peer)
    else this.#defer(peer)
  }

  /** Restarts the timeouts of all suspected peers, because this node itself was paused or disconnected. */
  #resetSuspicions(): void {
    const nowMs = this.#context.host.nowMs()
    for (const peer of this.#suspects) peer.suspicion = { sinceMs: nowMs, pings: 0, dueMs: nowMs }
  }

  tick(): void {
    const { config, host, counts } = this.#context
    const nowMs = host.nowMs()
    const lateMs = nowMs - this.dueMs
    this.#outbox.flush()
    if (!config.liveness) return
    if (lateMs > maxTimerLagMs && this.#ring.length > 0) {
      counts.pauses++
      this.#wasIsolatedBeforePause ||= this.responsive.length === 0
      host.report({ kind: "paused", lateMs })
      this.#resetSuspicions()
    }
    if (nowMs >= this.#nextRoundMs) this.#pingRound(nowMs)
    if (nowMs >= this.#nextHelloMs) this.#sendHello(nowMs)
    for (const peer of this.#suspects) {
      if (peer.suspicion !== undefined && nowMs >= peer.suspicion.dueMs) this.#investigate(peer, peer.suspicion, nowMs)
    }
    for (const peer of this.forwarding.tick()) this.#listener.onPeerChange(peer)
    this.#pingDeferred()
  }

  /** Handles an authenticated heartbeat. Only an ack proves that the sender is alive, because other kinds can be replayed. */
  receive(message: Heartbeat): void {
    const { self } = this.#context.config
    if (message.from === self || (message.to !== "" && message.to !== self)) return
    const peer = this.#getPeer(message.from)
    if (message.kind === "ping") this.#acknowledge(message, peer)
    if (peer === undefined) return
    peer.lastSeenMs = this.#context.host.nowMs()
    if (message.kind === "ack") return this.#onAck(peer, message)
    const isNew = peer.mac === undefined
    if (isNew || peer.failure !== undefined || (peer.suspicion?.pings ?? 0) > 1) peer.mac = message.mac
    if (isNew) this.#onChange(peer)
    if (peer.cause !== undefined) this.probe(peer.name)
    else if (message.kind === "hello") peer.helloMs = peer.lastSeenMs
    else if (message.kind === "suspect-node-alert") this.#onAlert(peer, message.suspects)
    // None of the speakers that this node monitors is answering.
    // Ping this heartbeat's sender to find out whether this node is isolated.
    else if (!this.#subjects.some((subject) => subject.isResponsive)) this.probe(peer.name)
  }

  onPortProbe(name: string, result: "accepts" | "refused"): void {
    const peer = this.peers.get(name)
    const { host, members } = this.#context
    const member = members.get(name)
    if (peer === undefined || member === undefined) return
    // True if the peer's speaker process has crashed.
    // A refused TCP connection means that the node is up, but the process is gone.
    const hasCrashed = result === "refused" || peer.failure?.cause === "process-dead"
    // Record that the peer's node is up, because its kernel has answered a TCP probe.
    // Count the answer only if it came over this LAN, as a node that has lost this link can still answer over another.
    // If the speaker has crashed, the crash explains the missing heartbeats, so an answer over any network counts.
    if (hasCrashed || host.isNeighbor(member.address)) peer.kernelSeenMs = host.nowMs()
    if (result === "accepts" && !peer.isPortOpen) {
      peer.isPortOpen = true
      peer.nextPortProbeMs = 0
    }
    if (peer.suspicion !== undefined && peer.suspicion.pings > 2) peer.suspicion.port = result
    if (result === "refused" && peer.isFiltered && peer.failure?.cause !== "process-dead") {
      peer.isFiltered = false
      peer.failure = { cause: "process-dead", reasons: [`${name} refuses gossip connections`] }
      this.#listener.onPeerChange(peer)
    }
  }

  #pingRound(nowMs: number): void {
    // All nodes ping at the same wall-clock instants, so one CPU wake-up handles several heartbeats.
    this.#nextRoundMs = nowMs + heartbeatIntervalMs - ((nowMs + this.#options.clockOffsetMs) % heartbeatIntervalMs)
    for (const peer of this.#subjects) this.#ping(peer)
    // Ping each speaker that should monitor this node, if it has sent a discovery broadcast since the last ping.
    // That speaker may not have discovered this node yet, and the ping introduces this node to it.
    for (const peer of this.#monitors) if (peer.helloMs > peer.pingedMs) this.#defer(peer)
    const queried = [...this.#listener.listQueriedPeers()].flatMap((name) => this.peers.get(name) ?? [])
    for (const peer of queried.sort((a, b) => a.pingedMs - b.pingedMs).slice(0, monitorsPerNode))
      if (peer.suspicion === undefined && peer.failure === undefined) this.#defer(peer)
  }

  /**
   * Broadcasts a hello heartbeat, so that other speakers discover this node.
   * Schedules the next hello with exponential backoff.
   */
  #sendHello(nowMs: number): void {
    this.#send("hello", undefined, {})
    const hasFailures = this.#ring.length < this.peers.size
    // With more speakers, send discovery broadcasts less often, so that the whole network carries at most about ten per
    // second.
    const maxMs = this.peers.size === 0 ? 60_000 : Math.max(hasFailures ? 400 : 2000, 100 * this.peers.size)
    this.#helloIntervalMs = Math.min(maxMs, 2 * this.#helloIntervalMs)
    this.#nextHelloMs = nowMs + this.#helloIntervalMs
  }

  #scheduleHello(): void {
    this.#helloIntervalMs = heartbeatIntervalMs
    this.#nextHelloMs = Math.min(this.#nextHelloMs, this.#context.host.nowMs())
  }

  #defer(peer: MonitoredPeer): void {
    this.#deferred.add(peer)
    this.#pingDeferred()
  }

  /** Sends the queued low-priority heartbeat pings, as far as the rate limit allows. */
  #pingDeferred(): void {
    while (this.#deferred.size > 0 && this.#context.host.nowMs() >= this.#outbox.spareMs) {
      const [oldest] = this.#deferred
      // Ping possibly failed speakers first, so that the many pings at startup do not delay failure detection.
      const peer = this.#suspects.values().find((suspect) => this.#deferred.has(suspect)) ?? oldest
      if (peer !== undefined) this.#ping(peer)
    }
  }

  #ping(peer: MonitoredPeer): void {
    const { host, counts } = this.#context
    const nowMs = host.nowMs()
    if (peer.failure === undefined && (peer.suspicion?.pings ?? 0) === 0) {
      peer.suspicion = { sinceMs: nowMs, pings: 0, dueMs: nowMs + this.#getTimeoutMs(peer) }
      this.#suspects.add(peer)
    }
    this.#deferred.delete(peer)
    const pings = peer.suspicion === undefined ? 0 : ++peer.suspicion.pings
    const isOverdue = peer.suspicion !== undefined && nowMs - peer.suspicion.sinceMs >= this.#getTimeoutMs(peer)
    peer.pingedMs = nowMs
    peer.unansweredPings++
    counts.probesSent++
    if (isOverdue) counts.probesMissed++
    const suspects: HeartbeatSuspect[] = []
    for (const other of this.#suspects) {
      const isSuspected = (other.suspicion?.pings ?? 0) > (this.#subjects.includes(other) ? 2 : 1)
      if (other !== peer && isSuspected && this.#isRelevant(other)) suspects.push({ name: other.name })
    }
    const addresses = this.#listener.buildPingPayload(peer.name)
    // Send one retry of an unanswered heartbeat ping as a broadcast, in case the peer's MAC address has changed.
    this.#send("ping", pings === minMissedPings - 1 ? undefined : peer.mac, {
      to: peer.name,
      suspects,
      addresses,
    })
    if (isOverdue && pings > 2 && peer.cause === undefined && this.#isRelevant(peer)) this.#probePort(peer)
  }

  #probePort({ name }: MonitoredPeer): void {
    const member = this.#context.members.get(name)
    if (member !== undefined) this.#context.host.probePort(member)
  }

  #acknowledge(ping: Heartbeat, sender: MonitoredPeer | undefined): void {
    const nowMs = this.#context.host.nowMs()
    if (nowMs < this.mutedUntilMs) return
    const suspects: HeartbeatSuspect[] = []
    for (const { name } of ping.suspects) {
      const peer = this.#getPeer(name)
      if (peer === undefined) continue
      // True if other speakers have asked twice in a short time whether this peer is down.
      // A single question may be due to one late reply.
      const isRepeated = nowMs - peer.queriedMs < 2 * heartbeatIntervalMs
      peer.queriedMs = nowMs
      if (peer.failure !== undefined) suspects.push({ name, cause: peer.failure.cause, isConfirmed: true })
      else if (peer.cause !== undefined) suspects.push({ name, cause: peer.cause })
      else if (isRepeated && !this.#subjects.includes(peer)) this.probe(name, "deferred")
    }
    const { from: to, session, sentMs } = ping
    const downCount = sender?.downCount ?? 0
    this.#send("ack", ping.mac, { to, session, sentMs, downCount, suspects, ...this.#listener.buildAckPayload(ping) })
  }

  #onAck(peer: MonitoredPeer, ack: Heartbeat): void {
    const nowMs = this.#context.host.nowMs()
    if (ack.session !== this.#options.session || ack.sentMs <= peer.ackedMs || nowMs - ack.sentMs > maxAgeMs) return
    const { isResponsive: wasResponsive, cause } = peer
    const wasIsolated = this.#wasIsolatedBeforePause || (cause !== undefined && this.responsive.length === 0)
    this.#wasIsolatedBeforePause = false
    this.forwarding.lastAckMs = nowMs
    this.forwarding.forget(peer)
    peer.addRoundTrip(nowMs - ack.sentMs)
    peer.mac = ack.mac
    peer.ackedMs = ack.sentMs
    peer.unansweredPings = 0
    peer.suspicion = undefined
    peer.failure = undefined
    this.#suspects.delete(peer)
    this.#deferred.delete(peer)
    if (cause === undefined) this.#confirm(peer.name, ack.suspects, nowMs)
    else {
      // A peer answers again, so the fault may have been this node's own link. Restart all pending heartbeat timeouts.
      this.#resetSuspicions()
      this.#retestPort(peer)
      this.#scheduleHello()
    }
    if (!wasResponsive) this.#onChange(peer)
    // If this node was cut off or declared down, announce its addresses again. Another node may have taken them over.
    if (wasIsolated || (ack.downCount !== peer.remoteDownCount && ack.downCount !== 0)) this.#listener.onRejoin()
    peer.remoteDownCount = ack.downCount
    this.#listener.onAck(ack)
    if (peer.isPortOpen || nowMs < peer.nextPortProbeMs || !this.#subjects.includes(peer)) return
    peer.nextPortProbeMs = nowMs + portProbeIntervalMs
    this.#probePort(peer)
  }

  /**
   * Handles an alert in which the speaker `monitor` reports an unresponsive node.
   * This node verifies the alert with its own pings.
   */
  #onAlert(monitor: MonitoredPeer, [suspect]: readonly HeartbeatSuspect[]): void {
    const peer = suspect && this.peers.get(suspect.name)
    if (peer === undefined || peer.failure !== undefined || !this.#isRelevant(peer)) return
    this.probe(peer.name)
    const { suspicion } = peer
    if (suspicion === undefined || suspicion.confirmation !== undefined) return
    // Ask the alert's sender to confirm it. An attacker can replay an alert, but cannot answer a fresh ping.
    if (this.#subjects.includes(peer)) this.#ping(monitor)
    // Another speaker has broadcast an alert that the peer is down. Remember to ask that speaker for confirmation.
    // A node that does not monitor the peer asks only if it would take over one of the peer's addresses.
    // Otherwise, all nodes would flood the alert's sender.
    else if (this.#listener.isNextAfter(peer.name)) {
      suspicion.monitors = [...(suspicion.monitors ?? []), monitor].slice(-monitorsPerNode)
      this.#probePort(peer)
    }
  }

  #confirm(by: string, suspects: readonly HeartbeatSuspect[], nowMs: number): void {
    for (const { name, cause, isConfirmed = false } of suspects) {
      const suspicion = this.peers.get(name)?.suspicion
      if (suspicion === undefined || cause === undefined || suspicion.confirmation?.isConfirmed === true) continue
      suspicion.confirmation = { by, cause, isConfirmed }
      if (suspicion.pings > 1) suspicion.dueMs = nowMs
    }
  }

  /** Pings a suspected speaker again. Declares it down if it stays silent and this node's own link is ruled out as the cause. */
  #investigate(peer: MonitoredPeer, suspicion: PeerSuspicion, nowMs: number): void {
    if (suspicion.hasLinkTestFailed === true && this.#context.host.receivedMs() >= (suspicion.linkTestMs ?? 0)) {
      // This node's own link has recovered.
      // The outage explains the missed heartbeats, so restart the heartbeat timeouts.
      this.#resetSuspicions()
      // Announce this node's addresses again, because another speaker may have taken them over during the outage.
      return this.#listener.onRejoin()
    }
    const isSubject = this.#subjects.includes(peer)
    const evidence: SilenceEvidence = {
      missedPings: suspicion.pings,
      silentMs: nowMs - suspicion.sinceMs,
      timeoutMs: this.#getTimeoutMs(peer),
      port: peer.isPortOpen ? (suspicion.port ?? "no-answer") : "unknown",
      wasSeen: peer.mac !== undefined,
    }
    const verdict = suspicion.cause === undefined ? classifySilence(evidence) : undefined
    if (verdict !== undefined) {
      suspicion.cause = verdict
      if (isSubject) this.#send("suspect-node-alert", undefined, { suspects: [{ name: peer.name }] })
      this.#publishNodes()
    }
    // True if a second speaker confirms that it has declared the silent speaker down, and does not merely suspect it.
    const isConfirmed = suspicion.confirmation?.isConfirmed === true
    // True if this node accepts another speaker's verdict that the silent speaker is down.
    // The verdict replaces this node's own TCP probe, which a firewall may block.
    const canAdopt = isConfirmed && !peer.isPortOpen && suspicion.pings > 1 && evidence.silentMs >= evidence.timeoutMs
    const cause = suspicion.cause ?? (canAdopt ? suspicion.confirmation?.cause : undefined)
    const confirmation = cause && this.#findConfirmation(peer, suspicion, evidence)
    if (cause !== undefined && confirmation !== undefined) {
      const missed = `${peer.name} missed ${evidence.missedPings} heartbeats in ${Math.round(evidence.silentMs)} ms`
      peer.failure = { cause, reasons: [missed, confirmation] }
      peer.downCount = (peer.downCount % 255) + 1
      this.#endSuspicion(peer)
      if (this.forwarding.hasAnswered(peer) && this.#listener.isNextAfter(peer.name)) this.forwarding.track(peer)
      this.#publishNodes()
      return this.#onChange(peer)
    }
    if (verdict !== undefined) this.#listener.onPeerChange(peer)
    if (cause !== undefined && !this.#isRelevant(peer) && nowMs - peer.queriedMs > maxAgeMs)
      return this.#endSuspicion(peer)
    const isRetry = suspicion.pings < minMissedPings
    const isRecent = evidence.silentMs < computeDeadlineMs(evidence) + pauseToleranceMs
    suspicion.dueMs = nowMs + (isRecent ? computeRetryIntervalMs(evidence.timeoutMs) : heartbeatIntervalMs)
    const monitor = suspicion.monitors?.[(this.#options.session + suspicion.pings) % suspicion.monitors.length]
    if (isRetry && (isSubject || monitor !== undefined)) this.#ping(peer)
    else if (isRetry || (!isSubject && nowMs - peer.pingedMs >= evidence.silentMs / 4)) this.#defer(peer)
    if (isRetry && monitor !== undefined && !isConfirmed) this.#ping(monitor)
    // If the silent speaker's gossip port accepted the last TCP probe, probe the port again.
    // The port can stay open for a moment after the process is killed, so only a later probe reveals the crash.
    if (suspicion.port !== "accepts" || cause !== undefined || nowMs < peer.nextPortProbeMs) return
    peer.nextPortProbeMs = nowMs + 2 * computeRetryIntervalMs(evidence.timeoutMs)
    this.#probePort(peer)
  }

  /**
   * Looks for evidence that the peer's heartbeats are missing because the peer has failed, and not because this node's
   * own link has. Returns a description of the evidence, or undefined if there is none.
   */
  #findConfirmation(
    peer: MonitoredPeer,
    suspicion: PeerSuspicion,
    { silentMs, timeoutMs }: SilenceEvidence,
  ): string | undefined {
    const { host, members } = this.#context
    const { cause, confirmation, linkTestMs } = suspicion
    if (confirmation !== undefined) return `${confirmation.by} cannot reach ${peer.name} either`
    const member = members.get(peer.name)
    if (member?.state !== "alive") return `gossip does not list ${peer.name} as alive`
    const isOnlyPeer = this.#ring.length === 1 && this.#ring[0] === peer && peer.ackedMs > -Infinity
    if (cause !== "process-dead" && !(isOnlyPeer && silentMs >= pauseToleranceMs)) return undefined
    // A packet has arrived since the link test began, so this node's own link is not the cause of the missed
    // heartbeats.
    if (linkTestMs !== undefined && host.receivedMs() >= linkTestMs)
      return "this node still receives ARP or NDP packets, so its own network link works"
    if (linkTestMs === undefined || host.nowMs() - linkTestMs >= Math.max(pauseToleranceMs, timeoutMs, silentMs / 8)) {
      suspicion.hasLinkTestFailed = linkTestMs !== undefined
      suspicion.linkTestMs = host.nowMs()
      host.testLink(member.address)
    }
    return undefined
  }

  #endSuspicion(peer: MonitoredPeer): void {
    peer.suspicion = undefined
    this.#suspects.delete(peer)
  }

  #retestPort(peer: MonitoredPeer): void {
    peer.isPortOpen = false
    peer.nextPortProbeMs = 0
  }

  #isRelevant(peer: MonitoredPeer): boolean {
    return this.#subjects.includes(peer) || this.#listener.dependsOn(peer.name)
  }

  /** Returns how long to wait for `peer` to answer a heartbeat ping, based on recent round-trip times. */
  #getTimeoutMs(peer: MonitoredPeer): number {
    if (peer.ackedMs === -Infinity && peer.mac !== undefined && this.#subjects.includes(peer))
      return heartbeatIntervalMs
    // A peer that this node monitors has its own timeout, which is computed from the round-trip times of regular pings.
    // Other peers are pinged too rarely for that, so they use the timeout of a monitored peer.
    return this.#subjects.includes(peer) ? peer.timeoutMs : (this.#subjects.at(-1) ?? peer).timeoutMs
  }

  /**
   * Returns the heartbeat state of another speaker. Missing state is created only if heartbeats are enabled and the speaker is a
   * gossip member, so the map stays bounded.
   */
  #getPeer(name: string): MonitoredPeer | undefined {
    const { config, members } = this.#context
    if (!this.peers.has(name) && config.liveness && members.has(name)) this.peers.set(name, new MonitoredPeer(name))
    return this.peers.get(name)
  }

  #onChange(peer: MonitoredPeer): void {
    if (this.#ring.length === 0) this.#scheduleHello()
    const { self } = this.#context.config
    let [low, high] = [0, this.#ring.length]
    while (low < high) {
      const middle = (low + high) >> 1
      const name = this.#ring[middle]?.name ?? ""
      const isBefore = name < self === peer.name < self ? name < peer.name : name > self
      if (isBefore) low = middle + 1
      else high = middle
    }
    this.#ring.splice(low, this.#ring[low] === peer ? 1 : 0, ...(peer.failure === undefined ? [peer] : []))
    this.#updateSubjects()
    this.#listener.onPeerChange(peer)
  }

  #updateSubjects(): void {
    this.#subjects = this.#ring.slice(0, monitorsPerNode)
    this.#monitors = this.#ring.slice(-monitorsPerNode)
    if (this.#ring.length === 0) this.#nextRoundMs = Infinity
    else if (this.#nextRoundMs === Infinity) this.#nextRoundMs = this.#context.host.nowMs()
    this.#publishNodes()
  }

  #publishNodes(): void {
    const silent = this.#subjects.filter((peer) => peer.cause !== undefined)
    this.#context.host.onNodesChange({ responsive: this.responsive, silent: silent.map(({ name }) => name) })
  }

  #send(kind: Heartbeat["kind"], mac: string | undefined, fields: Partial<Heartbeat>): void {
    const { config, host } = this.#context
    const { to = "", session = this.#options.session, sentMs = host.nowMs(), downCount = 0, sample } = fields
    const { suspects = [], addresses = [] } = fields
    const isRegular = to === "" || (kind === "ack" ? this.#monitors : this.#subjects).some(({ name }) => name === to)
    this.#outbox.send(
      { kind, from: config.self, mac: config.mac, to, session, sentMs, downCount, suspects, addresses, sample },
      mac,
      isRegular ? "high" : "normal",
    )
  }
}
