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
import { defendIntervalMs, gossipConvergenceMs, handOverTimeoutMs, minMissedPings } from "./settings.ts"
import type { ElectionOverrides, SegmentContext, RankedAddress } from "./state.ts"

/** The state of an address that this node answers for or is entitled to. A plain standby address has none. */
type Entry =
  | Active
  /** This node leaves the address to `holder` for as long as that node's acks say that it answers. */
  | { readonly state: "yielded"; readonly holder: string; readonly sinceMs: number; isReported?: true }
  /** This node has given up the address because of an address conflict. */
  | { readonly state: "ceased" }
  | HandOver

interface Active {
  /**
   * `own`: this node is elected. `taken`: it replaces a failed node. `covering`: it answers requests for a failed speaker,
   * but does not announce, so that the clients stay with that node while it forwards their traffic.
   */
  readonly state: "own" | "taken" | "covering"
  announcedMs: number
  /** Another member that also answers for the address. */
  competitor?: { readonly name: string; readonly sinceMs: number }
}

interface HandOver {
  readonly state: "handing-over"
  readonly sinceMs: number
  /**
   * The node to which a taken-over address returns. That return is reported as a yield. Undefined for other hand-overs.
   */
  readonly returnsTo: string | undefined
  endMs: number
  successor?: { readonly to?: string; readonly mac: string; readonly afterMs: number }
}

/** The time for which a hand-over continues after the new owner has started, for requests that are under way. */
const overlapMs = 50
/**
 * The time for which a burst of announcements counts as running. A burst that began within it will still be repeated.
 */
const burstMs = 3000
/** Delay of the second announcement when an address is reclaimed. */
const repeatMs = 200

const isAnnouncing = (entry: Entry | undefined): entry is Active => entry?.state === "own" || entry?.state === "taken"
const isTakenOver = (entry: Entry | undefined): boolean => entry?.state === "taken" || entry?.state === "covering"
const isActive = (entry: Entry | undefined): entry is Active => entry?.state === "own" || isTakenOver(entry)

/**
 * Decides which addresses this node answers for on one segment, from the election and the failure detector's verdicts.
 */
export class AddressOwnership {
  readonly table = new Map<Ip, RankedAddress>()
  /** The addresses about which to ask each peer whether it answers for them, by peer name. */
  readonly queries = new Map<string, Set<Ip>>()
  /** When the next hand-over ends or the next announcement is repeated. */
  dueMs = Infinity
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #entries = new Map<Ip, Entry>()
  readonly #deviations = {
    taken: new Set<Ip>(),
    unannounced: new Set<Ip>(),
    yielded: new Set<Ip>(),
    handingOver: new Set<Ip>(),
  }
  /** When each reclaimed address is announced for the second time. */
  readonly #repeats = new Map<Ip, number>()
  /** Peers whose failure or recovery changes what this node answers for. */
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

  /** Returns true if the peer is the only working candidate ahead of this node for some address. */
  isNextAfter(name: string): boolean {
    const isOut = (other: string) =>
      this.#context.members.get(other)?.state !== "alive" || this.#detector.peers.get(other)?.failure !== undefined
    return this.table
      .values()
      .some(({ ahead }) => ahead.includes(name) && ahead.every((each) => each === name || isOut(each)))
  }

  /** Adds or replaces an address. `wasAnswered`: the interface answered for it before this instance started. */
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
    // Without peers, as on a Pod's interface, no standby address can change.
    for (const ip of (this.#detector.peers.size === 0 ? this.#entries : this.table).keys()) this.evaluate(ip)
    this.#previousDependencies.clear()
    for (const name of this.queries.keys()) if (!this.#isReachable(name)) this.queries.delete(name)
  }

  /** Applies the rule: this node answers if every better candidate is dead in gossip or down on this segment. */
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
    // The members can change a moment before the election does.
    const isKept = watched.role === "standby" && isTakenOver(entry) && this.#context.config.liveness
    if (replaced !== undefined)
      this.#acquire(watched, entry, isForwarded && !isAnnouncing(entry) ? "covering" : "taken", replaced)
    else if (!isKept) this.#release(ip, watched.role, entry, undefined)
  }

  /**
   * Handles a peer that has appeared, failed or recovered. It may have answered for this node's addresses in the
   * meantime.
   */
  onPeerChange({ name }: MonitoredPeer): void {
    if (this.dependsOn(name) || this.#dependencies.size === 0) this.evaluateAll()
    for (const [ip, entry] of this.#entries)
      if (isActive(entry) && this.#getPrecedence(ip, name) !== "first") this.query(name, ip)
  }

  /** Asks a peer, in the next ping, whether it answers for the address. */
  query(name: string, ip: Ip): void {
    if (this.#isReachable(name)) this.queries.set(name, (this.queries.get(name) ?? new Set<Ip>()).add(ip))
  }

  /** Returns the next addresses to compare with the peer, in rotation. */
  buildPingPayload(name: string): readonly HeartbeatAddressState[] {
    const ips = this.queries.get(name)
    if (ips === undefined) return []
    const next = ips.values().take(maxHeartbeatAddresses).toArray()
    for (const ip of next) if (ips.delete(ip)) ips.add(ip)
    return next.map((ip) => ({ ip, precedence: this.#getPrecedence(ip, name) }))
  }

  /** Answers a peer's queries. If the peer has released an address, this node announces it last. */
  buildAckPayload({ from, addresses }: Heartbeat): readonly HeartbeatAddressState[] {
    return addresses.map(({ ip, precedence }) => {
      if (precedence === "released") this.#onReleased(ip)
      else if (precedence !== "none" && this.#getPrecedence(ip, from) !== "first" && isActive(this.#entries.get(ip)))
        this.query(from, ip)
      return { ip, precedence: this.#getPrecedence(ip, from) }
    })
  }

  onAck({ from, mac, addresses }: Heartbeat): void {
    for (const { ip, precedence } of addresses) {
      const entry = this.#entries.get(ip)
      const watched = this.table.get(ip)
      const isAnswered = precedence !== "none" && precedence !== "released"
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

  /** Ends a hand-over, because another host has started to answer. */
  onSuccessor(ip: Ip, to: string | undefined, mac: string): void {
    const entry = this.#entries.get(ip)
    if (entry?.state !== "handing-over" || entry.successor !== undefined) return
    const nowMs = this.#context.host.nowMs()
    entry.successor = omitUndefined({ to, mac, afterMs: nowMs - entry.sinceMs })
    entry.endMs = Math.min(entry.endMs, nowMs + (entry.returnsTo === undefined ? overlapMs : 0))
    this.dueMs = Math.min(this.dueMs, entry.endMs)
  }

  /** Starts a new burst for an address of this node and returns true, unless one began within `minAgeMs`. */
  reannounce(ip: Ip, minAgeMs = burstMs): boolean {
    const { host } = this.#context
    const entry = this.#entries.get(ip)
    if (!isAnnouncing(entry) || host.nowMs() - entry.announcedMs < minAgeMs) return false
    entry.announcedMs = host.nowMs()
    host.announce(ip, "burst")
    return true
  }

  /**
   * Announces an address that clients may have learned from another node: now, and again soon in case that frame is lost.
   * A running burst keeps its schedule, so that the clients also get every announcement that gossip alone would send.
   */
  reclaim(ip: Ip): void {
    const { host } = this.#context
    if (!this.reannounce(ip)) host.announce(ip, "once")
    this.#repeats.set(ip, host.nowMs() + repeatMs)
    this.dueMs = Math.min(this.dueMs, host.nowMs() + repeatMs)
  }

  /** Reclaims all addresses after this node was isolated or declared down. Each monitor may report the same outage. */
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
        // The others have not learned of this node's drain, so gossip is cut. Missing acks tell them sooner.
        const isOrphaned = entry.successor === undefined && this.table.get(ip)?.role === "handing-over"
        if (isOrphaned && this.#entries.size === 0) this.#detector.mutedUntilMs = nowMs + handOverTimeoutMs.standby
        if (entry.returnsTo !== undefined) this.#reportYield(ip, entry.returnsTo, entry.successor?.mac ?? "")
        else host.report({ kind: "handed-over", ip, afterMs: nowMs - entry.sinceMs, ...entry.successor })
      }
    }
  }

  /** Announces an address that a peer has released. Its clients have already left any failed node that still forwards. */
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

  /** Returns why a live gossip member cannot answer for the address on this segment, or undefined if it may. */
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
      if (this.#isReachable(holder) && this.#rank(watched, holder) !== "first") return this.#set(ip, entry)
      return this.#succeed(watched, holder, this.#detector.peers.get(holder)?.failure)
    }
    if (entry.state === state) return
    this.#set(ip, { state, announcedMs: this.#context.host.nowMs() })
    // Gossip alone would announce now, and the earlier announcements may not have reached the clients.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Starts to answer, unless a better candidate is on the segment although gossip calls it dead. */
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
    const holder = ahead.find((name, i) => i >= firstIndex && members.get(name)?.state === "dead" && isPresent(name))
    if (holder !== undefined) {
      this.#set(ip, { state: "yielded", holder, sinceMs: host.nowMs() })
      this.query(holder, ip)
      return this.#detector.probe(holder)
    }
    this.#set(ip, { state, announcedMs: host.nowMs() })
    if (from === undefined || failure === undefined) return
    const { cause, reasons } = failure
    // If only the heartbeats are filtered, the speaker replies.
    if (state === "covering" && cause !== "process-dead") host.resolve(ip, this.#detector.peers.get(from)?.mac)
    counts.takeovers = { ...counts.takeovers, [cause]: (counts.takeovers[cause] ?? 0) + 1 }
    host.report({ kind: "taken-over", ip, from, cause, reasons })
  }

  /** Releases an address without a gap. This node stops announcing it, but answers until the new owner does. */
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
    const next: HandOver =
      entry.state === "handing-over"
        ? entry
        : { state: "handing-over", sinceMs: this.#context.host.nowMs(), endMs: Infinity, returnsTo }
    next.endMs = Math.min(next.endMs, next.sinceMs + handOverTimeoutMs[role])
    this.dueMs = Math.min(this.dueMs, next.endMs)
    this.#set(ip, next)
    if (to !== undefined) this.query(to, ip)
  }

  /**
   * Resolves a conflict in which this node and a peer both answer: the one with the lower precedence yields. Returns
   * true if this node has to ask again.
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
    if (ownPrecedence === "first" || lead > 0 || (lead === 0 && config.self < from)) return false
    const nowMs = host.nowMs()
    if (ownPrecedence === "disputed") {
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
    return isReleased ? "released" : "none"
  }

  #rank({ role, ahead, aheadWithStaleGossip }: RankedAddress, peer: string): "second" | "disputed" | "first" {
    if (ahead.includes(peer)) return "second"
    return role !== "own" || aheadWithStaleGossip?.includes(peer) === true ? "disputed" : "first"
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
