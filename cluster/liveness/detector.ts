import type { Heartbeat, HeartbeatSuspect } from "../../protocols/heartbeat/message.ts"
import { computeSilenceDeadlineMs, type SilenceEvidence, classifySilence, computeRetryIntervalMs } from "./silence.ts"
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

/**
 * The callbacks of a `FailureDetector`. The listener learns of failures, and its address queries travel in pings and
 * acks.
 */
export interface FailureDetectorListener {
  /** Returns true if this node's addresses depend on the peer. */
  dependsOn(name: string): boolean
  /** Returns true if this node would replace the peer for some address. */
  isNextAfter(name: string): boolean
  /** Returns the peers for which address queries are waiting. */
  listQueriedPeers(): Iterable<string>
  buildPingPayload(name: string): Heartbeat["addresses"]
  buildAckPayload(ping: Heartbeat): Pick<Heartbeat, "addresses" | "sample">
  /** Called for each ack that answers a recent ping. */
  onAck(ack: Heartbeat): void
  /** Called when a peer has appeared, failed or recovered. */
  onPeerChange(peer: MonitoredPeer): void
  /** Called after this node was isolated or declared down, when clients may have been sent elsewhere. */
  onRejoin(): void
}

export interface FailureDetectorOptions {
  /** A random 32-bit number that ties acks to this instance. */
  readonly session: number
  /**
   * The wall clock minus the monotonic clock. With it, all nodes ping at the same moments, so that each wakes up once
   * per interval.
   */
  readonly clockOffsetMs: number
}

/** The maximum age of an ack, and of a request to confirm a failure. Older ones are ignored. */
const maxAgeMs = 2000
const portProbeIntervalMs = 10_000

/** Finds out which other speakers are down on one segment. README.md describes the protocol. */
export class FailureDetector {
  readonly peers = new Map<string, MonitoredPeer>()
  readonly forwarding: ForwardingMonitor
  /** The time until which this node answers no pings, so that the others replace it. */
  mutedUntilMs = 0
  readonly #context: SegmentContext
  readonly #listener: FailureDetectorListener
  readonly #options: FailureDetectorOptions
  readonly #outbox: HeartbeatOutbox
  /** The peers to ping, oldest first, when the rate limit leaves a frame to spare. */
  readonly #deferred = new Set<MonitoredPeer>()
  /** Peers with an unanswered ping that are not down yet. */
  readonly #suspects = new Set<MonitoredPeer>()
  /** The peers that have been seen and are not down, in name order, starting after this node. */
  #ring: MonitoredPeer[] = []
  /** The peers that this node monitors. */
  #subjects: readonly MonitoredPeer[] = []
  /** The peers that monitor this node. */
  #monitors: readonly MonitoredPeer[] = []
  /** A pause discards the suspicions, but the next ack still has to count as the end of an isolation. */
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

  /** The name of the nearest peer that monitors this node. */
  get firstMonitor(): string | undefined {
    return this.#ring.at(-1)?.name
  }

  /** The monitored peers that answer. */
  get responsive(): readonly string[] {
    return this.#subjects.filter((peer) => peer.isResponsive).map(({ name }) => name)
  }

  /**
   * Returns true if heartbeats can decide about the member: they work on this segment, and it either answers them or
   * sends nothing at all.
   */
  covers(name: string): boolean {
    const peer = this.peers.get(name)
    const cannotReceive = peer?.cause !== undefined && this.#context.host.nowMs() - peer.lastSeenMs < maxAgeMs
    return peer?.isFiltered !== true && !cannotReceive && this.responsive.length > 0
  }

  /** Applies a change of the members or of the configuration. */
  update(before: ReadonlyMap<string, SegmentMember>): void {
    const { config, members } = this.#context
    for (const peer of this.peers.values()) {
      const member = members.get(peer.name)
      const hasChanged = member?.state !== before.get(peer.name)?.state
      // This node would not notice that an unmonitored peer is gone. If the peer is alive, its next hello adds it again.
      const isUnwatched =
        member?.state !== "alive" && hasChanged && peer.failure === undefined && !this.#isRelevant(peer)
      if (!config.liveness || isUnwatched || (member === undefined && !peer.isResponsive)) {
        this.peers.delete(peer.name)
        this.#suspects.delete(peer)
        this.#deferred.delete(peer)
      } else if (hasChanged) {
        // A firewall that has split gossip may also refuse connections.
        this.#retestPort(peer)
        if (peer.suspicion?.cause !== undefined) peer.suspicion.dueMs = this.#context.host.nowMs()
      }
    }
    if (!config.liveness) this.#scheduleHello()
    this.#ring = this.#ring.filter(({ name }) => this.peers.has(name))
    this.#updateSubjects()
  }

  /**
   * Pings a member, unless a ping is under way. A node that is alone on its segment does not search for members.
   * With `deferred`, the ping waits for a spare frame.
   */
  probe(name: string, when: "now" | "deferred" = "now"): void {
    const peer = this.#ring.length > 0 ? this.#getPeer(name) : this.peers.get(name)
    if (peer === undefined) return
    const pauseMs = peer.suspicion === undefined && peer.failure === undefined ? minAckTimeoutMs : heartbeatIntervalMs
    if (this.#context.host.nowMs() - peer.pingedMs < pauseMs) return
    if (when === "now") this.#ping(peer)
    else this.#defer(peer)
  }

  /** Discards unconfirmed evidence, after this node was paused or cut off itself. */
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

  /** Handles an authenticated heartbeat. Only an ack is known to be fresh; other messages merely prompt a ping. */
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
    else if (message.kind === "alert") this.#onAlert(peer, message.suspects)
    // If all peers that this node monitors have failed at once, one of its own monitors has to confirm it.
    else if (!this.#subjects.some((subject) => subject.isResponsive)) this.probe(peer.name)
  }

  onPortProbe(name: string, result: "accepts" | "refused"): void {
    const peer = this.peers.get(name)
    const { host, members } = this.#context
    const member = members.get(name)
    if (peer === undefined || member === undefined) return
    // A speaker that has not crashed, and accepts connections only on another segment, may have lost this one.
    const hasCrashed = result === "refused" || peer.failure?.cause === "process-dead"
    if (hasCrashed || host.isNeighbor(member.address)) peer.kernelSeenMs = host.nowMs()
    if (result === "accepts" && !peer.isPortOpen) {
      peer.isPortOpen = true
      peer.nextPortProbeMs = 0
    }
    if (peer.suspicion !== undefined && peer.suspicion.pings > 2) peer.suspicion.port = result
    if (result === "refused" && peer.isFiltered && peer.failure?.cause !== "process-dead") {
      peer.isFiltered = false
      peer.failure = { cause: "process-dead", reasons: ["its gossip port refuses connections"] }
      this.#listener.onPeerChange(peer)
    }
  }

  #pingRound(nowMs: number): void {
    this.#nextRoundMs = nowMs + heartbeatIntervalMs - ((nowMs + this.#options.clockOffsetMs) % heartbeatIntervalMs)
    for (const peer of this.#subjects) this.#ping(peer)
    // A monitor that has just started learns from this ping that it has to monitor this node.
    for (const peer of this.#monitors) if (peer.helloMs > peer.pingedMs) this.#defer(peer)
    const queried = [...this.#listener.listQueriedPeers()].flatMap((name) => this.peers.get(name) ?? [])
    for (const peer of queried.sort((a, b) => a.pingedMs - b.pingedMs).slice(0, monitorsPerNode))
      if (peer.suspicion === undefined && peer.failure === undefined) this.#defer(peer)
  }

  /** Broadcasts a hello. Hellos back off until all nodes of a segment together send at most ten a second. */
  #sendHello(nowMs: number): void {
    this.#send("hello", undefined, {})
    const hasFailures = this.#ring.length < this.peers.size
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

  /**
   * Sends deferred pings while the rate limit has frames to spare. Retries go first, so that the search for many peers
   * after a start delays no verdict.
   */
  #pingDeferred(): void {
    while (this.#deferred.size > 0 && this.#context.host.nowMs() >= this.#outbox.spareMs) {
      const [oldest] = this.#deferred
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
    // One retry is a broadcast, in case the peer's MAC has changed.
    this.#send("ping", pings === minMissedPings - 1 ? undefined : peer.mac, { to: peer.name, suspects, addresses })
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
      // The first request may be about a ping that is still under way.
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
      // The outage may have been this node's own, or the whole switch's.
      this.#resetSuspicions()
      this.#retestPort(peer)
      this.#scheduleHello()
    }
    if (!wasResponsive) this.#onChange(peer)
    if (wasIsolated || (ack.downCount !== peer.remoteDownCount && ack.downCount !== 0)) this.#listener.onRejoin()
    peer.remoteDownCount = ack.downCount
    this.#listener.onAck(ack)
    if (peer.isPortOpen || nowMs < peer.nextPortProbeMs || !this.#subjects.includes(peer)) return
    peer.nextPortProbeMs = nowMs + portProbeIntervalMs
    this.#probePort(peer)
  }

  /** Pings the suspect, and asks the monitor to repeat its verdict in an ack. */
  #onAlert(monitor: MonitoredPeer, [suspect]: readonly HeartbeatSuspect[]): void {
    const peer = suspect && this.peers.get(suspect.name)
    if (peer === undefined || peer.failure !== undefined || !this.#isRelevant(peer)) return
    this.probe(peer.name)
    const { suspicion } = peer
    if (suspicion === undefined || suspicion.confirmation !== undefined) return
    if (this.#subjects.includes(peer)) this.#ping(monitor)
    // Later candidates get their confirmation from the peers that they monitor, which spares the suspect's monitors.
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

  /** Retries, judges the evidence, and declares the peer down once the verdict is confirmed. */
  #investigate(peer: MonitoredPeer, suspicion: PeerSuspicion, nowMs: number): void {
    if (suspicion.hasLinkTestFailed === true && this.#context.host.receivedMs() >= (suspicion.linkTestMs ?? 0)) {
      // This node's own link has come back, so the silence proves nothing. The peer may even have replaced this node.
      this.#resetSuspicions()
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
      if (isSubject) this.#send("alert", undefined, { suspects: [{ name: peer.name }] })
      this.#publishNodes()
    }
    // A node that cannot test the peer's port relies on the monitors. One alone may have lost all its port probes.
    const isConfirmed = suspicion.confirmation?.isConfirmed === true
    const canAdopt = isConfirmed && !peer.isPortOpen && suspicion.pings > 1 && evidence.silentMs >= evidence.timeoutMs
    const cause = suspicion.cause ?? (canAdopt ? suspicion.confirmation?.cause : undefined)
    const confirmation = cause && this.#findConfirmation(peer, suspicion, evidence)
    if (cause !== undefined && confirmation !== undefined) {
      const missed = `${evidence.missedPings} heartbeats were not answered in ${Math.round(evidence.silentMs)} ms`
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
    const isRecent = evidence.silentMs < computeSilenceDeadlineMs(evidence) + pauseToleranceMs
    suspicion.dueMs = nowMs + (isRecent ? computeRetryIntervalMs(evidence.timeoutMs) : heartbeatIntervalMs)
    const monitor = suspicion.monitors?.[(this.#options.session + suspicion.pings) % suspicion.monitors.length]
    if (isRetry && (isSubject || monitor !== undefined)) this.#ping(peer)
    else if (isRetry || (!isSubject && nowMs - peer.pingedMs >= evidence.silentMs / 4)) this.#defer(peer)
    if (isRetry && monitor !== undefined && !isConfirmed) this.#ping(monitor)
    // A killed process accepts connections until the kernel has freed its memory, which can outlast the retries.
    if (suspicion.port !== "accepts" || cause !== undefined || nowMs < peer.nextPortProbeMs) return
    peer.nextPortProbeMs = nowMs + 2 * computeRetryIntervalMs(evidence.timeoutMs)
    this.#probePort(peer)
  }

  /** Returns the evidence that the peer has failed and not this node, or undefined if there is none. */
  #findConfirmation(
    peer: MonitoredPeer,
    suspicion: PeerSuspicion,
    { silentMs, timeoutMs }: SilenceEvidence,
  ): string | undefined {
    const { host, members } = this.#context
    const { cause, confirmation, linkTestMs } = suspicion
    if (confirmation !== undefined) return `${confirmation.by} cannot reach that node either`
    const member = members.get(peer.name)
    if (member?.state !== "alive") return "that node is not a live gossip member"
    const isOnlyPeer = this.#ring.length === 1 && this.#ring[0] === peer && peer.ackedMs > -Infinity
    if (cause !== "process-dead" && !(isOnlyPeer && silentMs >= pauseToleranceMs)) return undefined
    // A node that cannot receive must not attract traffic.
    if (linkTestMs !== undefined && host.receivedMs() >= linkTestMs)
      return "the local link works, because other hosts answer on it"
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

  /**
   * Returns the ack timeout of a peer. If this node does not monitor the peer, it is estimated from the peers that it
   * does monitor.
   */
  #getTimeoutMs(peer: MonitoredPeer): number {
    if (peer.ackedMs === -Infinity && peer.mac !== undefined && this.#subjects.includes(peer))
      return heartbeatIntervalMs
    return this.#subjects.includes(peer) ? peer.timeoutMs : (this.#subjects.at(-1) ?? peer).timeoutMs
  }

  /**
   * Returns the state of a peer, and creates it if necessary. Returns undefined for a name that is neither a member nor
   * a known peer, so the map stays bounded.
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
