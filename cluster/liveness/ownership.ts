import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type HeartbeatAddressState,
  type Heartbeat,
  maxHeartbeatAddresses,
  claimPrecedences,
} from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { FailureDetector } from "./detector.ts"
import type { PeerFailure, MonitoredPeer } from "./peer.ts"
import {
  defendIntervalMs,
  gossipConvergenceMs,
  handoverTimeoutMs,
  ineligibleHandoverMs,
  minMissedPings,
} from "./settings.ts"
import type { ElectionOverrides, SegmentContext, RankedAddress } from "./state.ts"

/** Whether and why this node answers ARP and NDP for one address. */
type Entry =
  | Active
  /** This node does not answer ARP or NDP for the address, because the node `holder` does. */
  | { readonly state: "yielded"; readonly holder: string; readonly sinceMs: number; isReported?: true }
  /** This node has given up the address because of an address conflict. */
  | { readonly state: "ceased" }
  | Handover

interface Active {
  /**
   * Why this node answers ARP and NDP for the address.
   * - `own`: it won the election.
   * - `taken`: it took the address over after a failure.
   * - `covering`: it replies for a failed speaker whose node still forwards traffic. It sends no gratuitous ARP or NDP.
   */
  readonly state: "own" | "taken" | "covering"
  announcedMs: number
  /** Another speaker that also answers ARP or NDP for the address. */
  competitor?: { readonly name: string; readonly sinceMs: number }
}

interface Handover {
  readonly state: "handing-over"
  readonly sinceMs: number
  /** The recovered node to which this node returns the address. Undefined if this is not a failback. */
  readonly returnsTo: string | undefined
  endMs: number
  successor?: { readonly to?: string; readonly mac: string; readonly afterMs: number }
}

/** How long an address's old owner keeps answering after the new owner has started, so that no ARP or NDP request is lost. */
const overlapMs = 50
/** The default minimum interval between two bursts of gratuitous ARP or NDP for the same address. */
const burstMs = 3000
/** How long to wait before repeating a gratuitous ARP or NDP packet, in case the first packet was lost. */
const repeatMs = 200

const isAnnouncing = (entry: Entry | undefined): entry is Active => entry?.state === "own" || entry?.state === "taken"
const isTakenOver = (entry: Entry | undefined): boolean => entry?.state === "taken" || entry?.state === "covering"
const isActive = (entry: Entry | undefined): entry is Active => entry?.state === "own" || isTakenOver(entry)

/**
 * Decides for which addresses this node answers ARP and NDP on one layer 2 segment, based on the election results and on which
 * peers have failed.
 */
export class AddressOwnership {
  readonly table = new Map<Ip, RankedAddress>()
  /** For each peer node, the addresses to ask about in a heartbeat, to learn whether that peer announces them. */
  readonly queries = new Map<string, Set<Ip>>()
  /** The time of the next scheduled action: ending an address hand-over, or repeating a gratuitous announcement. */
  dueMs = Infinity
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  /**
   * Whether and why this node answers ARP and NDP for each address.
   * An address has no entry while this node is only a standby for it.
   */
  readonly #entries = new Map<Ip, Entry>()
  readonly #deviations = {
    taken: new Set<Ip>(),
    unannounced: new Set<Ip>(),
    yielded: new Set<Ip>(),
    handingOver: new Set<Ip>(),
  }
  /** For each address, when to repeat the gratuitous ARP or NDP announcement that corrects clients' neighbor caches. */
  readonly #repeats = new Map<Ip, number>()
  /** The speakers whose failure or recovery could move a Service address to or from this node. */
  #dependencies = new Set<string>()
  #previousDependencies = new Set<string>()

  constructor(context: SegmentContext, detector: FailureDetector) {
    this.#context = context
    this.#detector = detector
  }

  get answering(): ElectionOverrides {
    const { taken, unannounced, yielded, handingOver } = this.#deviations
    return omitUndefined({
      taken: new Set(taken),
      unannounced: unannounced.size === 0 ? undefined : new Set(unannounced),
      yielded: new Set(yielded),
      handingOver: handingOver.size === 0 ? undefined : new Set(handingOver),
    })
  }

  getState(ip: Ip): Entry["state"] | undefined {
    return this.#entries.get(ip)?.state
  }

  isAnnounced(ip: Ip): boolean {
    return isAnnouncing(this.#entries.get(ip))
  }

  isTakenOver(ip: Ip): boolean {
    return isTakenOver(this.#entries.get(ip))
  }

  *listAnnounced(): Generator<Ip, undefined> {
    for (const [ip, entry] of this.#entries) if (isAnnouncing(entry)) yield ip
  }

  dependsOn(name: string): boolean {
    return this.#dependencies.has(name) || this.queries.has(name)
  }

  /** Returns true if this node is next in line for at least one Service address of the named speaker. */
  isNextAfter(name: string): boolean {
    const isOut = (other: string) =>
      this.#context.members.get(other)?.state !== "alive" || this.#detector.peers.get(other)?.failure !== undefined
    return this.table
      .values()
      .some(({ ahead }) => ahead.includes(name) && ahead.every((each) => each === name || isOut(each)))
  }

  /**
   * Stores this node's position in the layer 2 election for one address.
   * @param wasAnswered True to keep answering ARP and NDP for the address after a restart.
   */
  upsert(watched: RankedAddress, wasAnswered: boolean): void {
    if (wasAnswered && !this.table.has(watched.ip)) this.#set(watched.ip, { state: "own", announcedMs: -Infinity })
    this.table.set(watched.ip, watched)
  }

  remove(ip: Ip): void {
    this.table.delete(ip)
    this.#set(ip, undefined)
  }

  evaluateAll(): void {
    this.#previousDependencies = this.#dependencies
    this.#dependencies = new Set()
    // Without other speakers, this node cannot take over an address.
    // So reevaluate only the addresses for which it already has ARP or NDP state.
    for (const ip of (this.#detector.peers.size === 0 ? this.#entries : this.table).keys()) this.evaluate(ip)
    this.#previousDependencies.clear()
    for (const name of this.queries.keys()) if (!this.#isReachable(name)) this.queries.delete(name)
  }

  /** Decides whether this node answers for the address. It does if it is elected, or if all higher-ranked nodes have failed. */
  evaluate(ip: Ip): void {
    const watched = this.table.get(ip)
    const entry = this.#entries.get(ip)
    if (watched === undefined) return
    if (watched.role === "own") return this.#acquire(watched, entry, "own")
    let replaced: (PeerFailure & { from: string }) | undefined
    let isForwarded = true
    for (const name of watched.ahead) {
      if (this.#context.members.get(name)?.state !== "alive") continue
      const failure = this.#getFailure(name, watched)
      if (failure === undefined) return this.#release(ip, watched.role, entry, name)
      replaced ??= { ...failure, from: name }
      isForwarded &&= this.#detector.forwarding.has(this.#detector.peers.get(name))
    }
    // True if this node has taken the address over from a failed node, but the election still lists it as a standby.
    // The election result lags behind the failure, so this node keeps the address in the meantime.
    const isKept = watched.role === "standby" && isTakenOver(entry) && this.#context.config.liveness
    if (replaced !== undefined)
      // A node can still forward traffic after its speaker fails.
      // In that case, send no gratuitous ARP or NDP, which would break open connections.
      this.#acquire(watched, entry, isForwarded && !isAnnouncing(entry) ? "covering" : "taken", replaced)
    else if (!isKept) this.#release(ip, watched.role, entry, undefined)
  }

  /** Decides again which addresses this node announces, after another speaker has appeared, failed or recovered. */
  onPeerChange({ name }: MonitoredPeer): void {
    if (this.dependsOn(name) || this.#dependencies.size === 0) this.evaluateAll()
    // Ask the peer whether it also announces this node's addresses. Skip those for which this node surely ranks higher.
    for (const [ip, entry] of this.#entries)
      if (isActive(entry) && this.#getPrecedence(ip, name) !== "ranks-above-peer") this.query(name, ip)
  }

  /** Queues a question for the next heartbeat ping: does the speaker on node `name` answer ARP or NDP for `ip`? */
  query(name: string, ip: Ip): void {
    if (this.#isReachable(name)) this.queries.set(name, (this.queries.get(name) ?? new Set<Ip>()).add(ip))
  }

  /**
   * Returns the Service addresses to list in the next heartbeat ping.
   * The ping asks the speaker `name` whether it announces them.
   */
  buildPingPayload(name: string): readonly HeartbeatAddressState[] {
    const ips = this.queries.get(name)
    if (ips === undefined) return []
    const next = ips.values().take(maxHeartbeatAddresses).toArray()
    // A ping has room for only some of the queued addresses. Rotate the queue, so that every address gets a turn.
    for (const ip of next) if (ips.delete(ip)) ips.add(ip)
    return next.map((ip) => ({ ip, precedence: this.#getPrecedence(ip, name) }))
  }

  /**
   * Builds the reply to another speaker's heartbeat ping. For each address in the ping, the reply says whether this
   * node answers ARP or NDP for it, and which of the two nodes ranks higher in the election.
   */
  buildAckPayload({ from, addresses }: Heartbeat): readonly HeartbeatAddressState[] {
    return addresses.map(({ ip, precedence }) => {
      if (precedence === "stopped-announcing") this.#onReleased(ip)
      else if (
        precedence !== "not-announcing" &&
        this.#getPrecedence(ip, from) !== "ranks-above-peer" &&
        isActive(this.#entries.get(ip))
      )
        this.query(from, ip)
      return { ip, precedence: this.#getPrecedence(ip, from) }
    })
  }

  onAck({ from, mac, addresses }: Heartbeat): void {
    for (const { ip, precedence } of addresses) {
      const entry = this.#entries.get(ip)
      const watched = this.table.get(ip)
      const isAnswered = precedence !== "not-announcing" && precedence !== "stopped-announcing"
      if (entry?.state === "handing-over") {
        if (!isAnswered) continue
        this.onSuccessor(ip, from, mac)
      } else if (entry?.state === "yielded" && entry.holder === from && watched !== undefined) {
        if (isAnswered) {
          this.#reportSplit(watched, entry, mac)
          continue
        }
        this.#succeed(watched, from, { cause: "released", reasons: [] })
      } else if (isActive(entry) && isAnswered && this.#contest(ip, entry, { from, mac }, precedence)) continue
      this.queries.get(from)?.delete(ip)
    }
    if (this.queries.get(from)?.size === 0) this.queries.delete(from)
  }

  /**
   * Records that another host now announces the address.
   * If this node is handing the address over, the handover ends shortly.
   */
  onSuccessor(ip: Ip, to: string | undefined, mac: string): void {
    const entry = this.#entries.get(ip)
    if (entry?.state !== "handing-over" || entry.successor !== undefined) return
    const nowMs = this.#context.host.nowMs()
    entry.successor = omitUndefined({ to, mac, afterMs: nowMs - entry.sinceMs })
    entry.endMs = Math.min(entry.endMs, nowMs + (entry.returnsTo === undefined ? overlapMs : 0))
    this.dueMs = Math.min(this.dueMs, entry.endMs)
  }

  /**
   * Starts a burst of gratuitous announcements for an address of this node. Returns false if this node does not announce the
   * address, or if the last burst began less than `minAgeMs` ago.
   */
  reannounce(ip: Ip, minAgeMs = burstMs): boolean {
    const { host } = this.#context
    const entry = this.#entries.get(ip)
    if (!isAnnouncing(entry) || host.nowMs() - entry.announcedMs < minAgeMs) return false
    entry.announcedMs = host.nowMs()
    host.announce(ip, "burst")
    return true
  }

  /** Sends gratuitous ARP or NDP for the address, because clients may have cached another node's MAC. */
  reclaim(ip: Ip): void {
    const { host } = this.#context
    if (!this.reannounce(ip)) host.announce(ip, "once")
    this.#repeats.set(ip, host.nowMs() + repeatMs)
    this.dueMs = Math.min(this.dueMs, host.nowMs() + repeatMs)
  }

  /**
   * Announces all addresses again after this node was isolated or declared down. Several calls for the same outage have no
   * extra effect.
   */
  onRejoin(): void {
    for (const ip of this.listAnnounced())
      if (this.#context.host.isOnLink(ip) && !this.#repeats.has(ip)) this.reclaim(ip)
  }

  /** Stops or resumes answering for an address that a host outside the cluster claims. */
  setCeased(ip: Ip, isCeased: boolean): void {
    if (isCeased) return this.#set(ip, { state: "ceased" })
    if (this.getState(ip) === "ceased") this.#set(ip, undefined)
    this.evaluate(ip)
  }

  tick(): void {
    const { host } = this.#context
    const nowMs = host.nowMs()
    if (nowMs < this.dueMs) return
    this.dueMs = Infinity
    for (const [ip, dueMs] of this.#repeats) {
      if (nowMs < dueMs) this.dueMs = Math.min(this.dueMs, dueMs)
      else if (this.#repeats.delete(ip) && this.isAnnounced(ip)) host.announce(ip, "once")
    }
    for (const ip of this.#deviations.handingOver) {
      const entry = this.#entries.get(ip)
      if (entry?.state !== "handing-over") continue
      if (nowMs < entry.endMs) this.dueMs = Math.min(this.dueMs, entry.endMs)
      else {
        this.#set(ip, undefined)
        // True if this node had to give up the address, as in a drain, but no other node took it in time.
        const isOrphaned = entry.successor === undefined && this.table.get(ip)?.role === "handing-over"
        if (isOrphaned && this.#entries.size === 0)
          // This node has given up its last address, but no other speaker has taken the address over.
          // The others probably still think that this node announces it.
          // Stop answering their heartbeats, so that they declare this node down and take over.
          this.#detector.mutedUntilMs = nowMs + handoverTimeoutMs
        if (entry.returnsTo !== undefined) this.#reportYield(ip, entry.returnsTo, entry.successor?.mac ?? "")
        else host.report({ kind: "handed-over", ip, afterMs: nowMs - entry.sinceMs, ...entry.successor })
      }
    }
  }

  /**
   * Handles an address that another speaker has stopped announcing. If this node answers for the address, it sends
   * gratuitous ARP or NDP, because clients may still use the other node's MAC.
   */
  #onReleased(ip: Ip): void {
    const { peers, forwarding } = this.#detector
    const covered = this.table
      .get(ip)
      ?.ahead.flatMap((name) => peers.get(name) ?? [])
      .filter((peer) => forwarding.has(peer))
    for (const peer of covered ?? []) forwarding.forget(peer)
    if (covered?.length) this.evaluateAll()
    this.reannounce(ip)
  }

  /**
   * Returns the failure that heartbeats have detected for the node `name`.
   * Undefined if the node is up or its state is unknown.
   */
  #getFailure(name: string, { ip, elsewhere }: RankedAddress): PeerFailure | undefined {
    const { peers } = this.#detector
    if (peers.size === 0) return undefined
    const peer = peers.get(name)
    const isExpected =
      peer?.mac !== undefined || (elsewhere?.includes(name) !== true && this.#context.host.isOnLink(ip))
    if (!this.#dependencies.has(name)) {
      this.#dependencies.add(name)
      if (isExpected && !this.#previousDependencies.has(name)) this.#detector.probe(name, "deferred")
    }
    if (isExpected && peer === undefined) this.#detector.probe(name, "deferred")
    return isExpected && peer?.isFiltered === false ? peer.failure : undefined
  }

  #acquire(
    watched: RankedAddress,
    entry: Entry | undefined,
    state: Active["state"],
    replaced?: PeerFailure & { from: string },
  ): void {
    const { ip } = watched
    if (entry === undefined) return this.#succeed(watched, replaced?.from, replaced, 0, state)
    if (entry.state === "ceased") return
    if (entry.state === "yielded") {
      const { holder } = entry
      if (this.#isReachable(holder) && this.#rank(watched, holder) !== "ranks-above-peer") return this.#set(ip, entry)
      return this.#succeed(watched, holder, this.#detector.peers.get(holder)?.failure)
    }
    if (entry.state === state) return
    this.#set(ip, { state, announcedMs: this.#context.host.nowMs() })
    // This node took the address over early, and has now been elected for it too.
    // Repeat the gratuitous ARP or NDP in case it was lost, as MetalLB would.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Starts answering ARP and NDP for the address, unless a higher-ranked node turns out to be alive. */
  #succeed(
    { ip, role, ahead }: RankedAddress,
    from: string | undefined,
    failure: PeerFailure | undefined,
    firstIndex = ahead.indexOf(from ?? "") + 1,
    state: Active["state"] = role === "own" ? "own" : "taken",
  ): void {
    const { host, members, counts } = this.#context
    const isPresent = (name: string) =>
      this.#isReachable(name) && (this.#detector.peers.get(name)?.unansweredPings ?? 0) < minMissedPings
    // Find a node that beats this node in the election and still answers heartbeats, although gossip lists it as dead.
    const holder = ahead.find((name, i) => i >= firstIndex && members.get(name)?.state === "dead" && isPresent(name))
    if (holder !== undefined) {
      this.#set(ip, { state: "yielded", holder, sinceMs: host.nowMs() })
      this.query(holder, ip)
      return this.#detector.probe(holder)
    }
    this.#set(ip, { state, announcedMs: host.nowMs() })
    if (from === undefined || failure === undefined) return
    const { cause, reasons } = failure
    // Send an ARP or NDP request to the node that was declared down.
    // A reply suggests that the node is healthy and only its heartbeats are lost.
    if (state === "covering" && cause !== "process-dead") host.resolve(ip, this.#detector.peers.get(from)?.mac)
    counts.takeovers = { ...counts.takeovers, [cause]: (counts.takeovers[cause] ?? 0) + 1 }
    host.report({ kind: "taken-over", ip, from, cause, reasons })
  }

  /**
   * Hands an address over without interrupting traffic. This node stops its gratuitous announcements, but replies to ARP or NDP
   * requests until the new owner takes over.
   */
  #release(ip: Ip, role: "standby" | "handing-over", entry: Entry | undefined, to: string | undefined): void {
    if (entry === undefined) return
    const mac = to === undefined ? undefined : this.#detector.peers.get(to)?.mac
    const isLedElsewhere = to !== undefined && mac === undefined && this.table.get(ip)?.elsewhere?.includes(to) === true
    if (entry.state === "yielded" || entry.state === "ceased" || isLedElsewhere) return this.#set(ip, undefined)
    if (entry.state === "covering" && to !== undefined && this.#detector.peers.get(to)?.isFiltered === true) {
      this.#set(ip, undefined)
      return this.#reportYield(ip, to, mac ?? "")
    }
    const returnsTo = isTakenOver(entry) ? to : undefined
    const next: Handover =
      entry.state === "handing-over"
        ? entry
        : { state: "handing-over", sinceMs: this.#context.host.nowMs(), endMs: Infinity, returnsTo }
    const timeoutMs = role === "standby" ? handoverTimeoutMs : ineligibleHandoverMs
    next.endMs = Math.min(next.endMs, next.sinceMs + timeoutMs)
    this.dueMs = Math.min(this.dueMs, next.endMs)
    this.#set(ip, next)
    if (to !== undefined) this.query(to, ip)
  }

  /**
   * Resolves a conflict in which this node and another speaker announce the same address.
   * The lower-ranked node gives the address up.
   * @returns True if this node must keep asking the other speaker whether it announces the address.
   */
  #contest(
    ip: Ip,
    entry: Active,
    { from, mac }: Pick<Heartbeat, "from" | "mac">,
    peerPrecedence: HeartbeatAddressState["precedence"],
  ) {
    const { host, config } = this.#context
    const ownPrecedence = this.#getPrecedence(ip, from)
    const lead = claimPrecedences.indexOf(ownPrecedence) - claimPrecedences.indexOf(peerPrecedence)
    if (ownPrecedence === "ranks-above-peer" || lead > 0 || (lead === 0 && config.self < from)) return false
    const nowMs = host.nowMs()
    if (ownPrecedence === "may-rank-above-peer") {
      if (entry.competitor?.name !== from || nowMs - entry.competitor.sinceMs > defendIntervalMs) {
        entry.competitor = { name: from, sinceMs: nowMs }
        host.report({ kind: "contested", ip, by: from, mac, defended: false })
      }
      if (nowMs - entry.competitor.sinceMs < gossipConvergenceMs) return true
    }
    this.#set(ip, { state: "yielded", holder: from, sinceMs: nowMs })
    this.#reportYield(ip, from, mac)
    return true
  }

  #getPrecedence(ip: Ip, peer: string): HeartbeatAddressState["precedence"] {
    const entry = this.#entries.get(ip)
    const watched = this.table.get(ip)
    if (isActive(entry) && watched !== undefined) return this.#rank(watched, peer)
    const isReleased = entry?.state === "handing-over" || (entry?.state === "yielded" && entry.isReported !== true)
    return isReleased ? "stopped-announcing" : "not-announcing"
  }

  #rank(
    { role, ahead, aheadWithStaleGossip }: RankedAddress,
    peer: string,
  ): "ranks-below-peer" | "may-rank-above-peer" | "ranks-above-peer" {
    if (ahead.includes(peer)) return "ranks-below-peer"
    return role !== "own" || aheadWithStaleGossip?.includes(peer) === true ? "may-rank-above-peer" : "ranks-above-peer"
  }

  #isReachable(name: string): boolean {
    const peer = this.#detector.peers.get(name)
    return peer?.mac !== undefined && peer.cause === undefined
  }

  #reportYield(ip: Ip, to: string, mac: string): void {
    this.#context.counts.yields++
    this.#context.host.report({ kind: "yielded", ip, to, mac })
  }

  #reportSplit({ ip, role }: RankedAddress, entry: Entry & { state: "yielded" }, mac: string): void {
    const { host, counts } = this.#context
    if (entry.isReported === true || host.nowMs() - entry.sinceMs < 1.5 * gossipConvergenceMs) return
    entry.isReported = true
    if (role !== "own") return
    counts.splits++
    host.report({ kind: "split-brain", ip, node: entry.holder, mac })
  }

  #set(ip: Ip, entry: Entry | undefined): void {
    if (entry === undefined) this.#entries.delete(ip)
    else this.#entries.set(ip, entry)
    if (isActive(entry)) this.#detector.mutedUntilMs = 0
    const { taken, unannounced, yielded, handingOver } = this.#deviations
    const isSilent = entry?.state === "ceased" || (entry?.state === "yielded" && this.table.get(ip)?.role === "own")
    this.#include(taken, ip, isTakenOver(entry))
    this.#include(unannounced, ip, entry?.state === "covering")
    this.#include(yielded, ip, isSilent)
    this.#include(handingOver, ip, entry?.state === "handing-over")
  }

  #include(set: Set<Ip>, ip: Ip, isMember: boolean): void {
    if (set.has(ip) === isMember) return
    if (isMember) set.add(ip)
    else set.delete(ip)
    this.#context.host.onAnsweringChange()
  }
}
