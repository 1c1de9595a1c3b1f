import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type HeartbeatAddressState,
  type Heartbeat,
  maxHeartbeatAddresses,
  claimPrecedences,
} from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import {
  type Active,
  AddressTable,
  type Entry,
  getRank,
  type Handover,
  isActive,
  type Precedence,
} from "./address-table.ts"
import { findCause } from "./causes.ts"
import type { FailureDetector } from "./detector.ts"
import { Holders } from "./holders.ts"
import type { MonitoredPeer } from "./peer.ts"
import {
  defendIntervalMs,
  discoveryMs,
  gossipConvergenceMs,
  handoverTimeoutMs,
  ineligibleHandoverMs,
} from "./settings.ts"
import { StandIn } from "./stand-in.ts"
import type { SegmentContext, RankedAddress } from "./state.ts"

/** How long the old owner keeps answering after the new one has started, so that no request is lost. */
const overlapMs = 50
/** The minimum interval between two bursts for an address. */
const burstMs = 3000

type Sender = Pick<Heartbeat, "from" | "mac">
type QueryOutcome = "settled" | "ask-again"

/**
 * Decides for which addresses this node answers on one segment. `evaluate` takes the first rule that applies:
 *
 * | condition                                         | entry                                             |
 * |---------------------------------------------------|---------------------------------------------------|
 * | the clients' node lacks only its speaker          | `standing-in`                                     |
 * | this node is elected                              | `own`, or `yielded` while a higher rank answers   |
 * | all live nodes ahead are down on this segment     | `taken`, or `yielded` while a higher rank answers |
 * | otherwise                                         | none, after `handing-over` if it was announced    |
 */
export class AddressOwnership {
  /** By peer, the addresses about which pings ask whether it answers for them. */
  readonly queries = new Map<string, Set<Ip>>()
  readonly table: AddressTable
  readonly holders: Holders
  readonly standIn: StandIn
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  /** The nodes whose failure or recovery could move an address to or from this node. */
  #dependencies = new Set<string>()
  #previousDependencies = new Set<string>()
  /** After it was replaced, this node leaves addresses where they are until gossip has spread its hold-down. */
  #heldUntilMs: number | undefined
  #dueMs = Infinity

  constructor(context: SegmentContext, detector: FailureDetector) {
    this.#context = context
    this.#detector = detector
    this.holders = new Holders(context)
    this.table = new AddressTable(context, this.holders)
    this.standIn = new StandIn(context, detector, this)
  }

  get dueMs(): number {
    return Math.min(this.#dueMs, this.holders.dueMs, this.table.quietUntilMs ?? Infinity, this.#heldUntilMs ?? Infinity)
  }

  get #isHeld(): boolean {
    return this.#heldUntilMs !== undefined
  }

  dependsOn(name: string): boolean {
    return this.#dependencies.has(name) || this.queries.has(name)
  }

  evaluateAll(): void {
    this.#previousDependencies = this.#dependencies
    this.#dependencies = new Set()
    // Without peers, a standby stays a standby.
    const addresses = this.#detector.peers.size === 0 ? this.table.entries : this.table.ranks
    for (const ip of addresses.keys()) this.evaluate(ip)
    this.#previousDependencies.clear()
    for (const name of this.queries.keys()) if (!this.#isReachable(name)) this.queries.delete(name)
    this.standIn.report()
  }

  evaluate(ip: Ip): void {
    const [watched, entry] = this.table.get(ip)
    if (watched === undefined) return
    const owner = this.standIn.findOwner(watched, this.#dependencies)
    if (owner?.mac !== undefined && entry?.state !== "ceased")
      return this.table.set(ip, { state: "standing-in", owner: owner.name, mac: owner.mac })
    if (watched.role === "own") return this.#acquire(watched, entry, undefined)
    const alive = watched.ahead.filter((name) => this.#context.members.get(name)?.state === "alive")
    const isAnswering = isActive(entry) || entry?.state === "handing-over"
    const leader = alive.find((name) => this.#isUp(name, watched, isAnswering))
    if (leader === undefined && alive.length > 0) return this.#acquire(watched, entry, alive[0])
    // The election lags behind gossip, so a taken address stays in the meantime.
    const isKept = watched.role === "standby" && entry?.state === "taken" && this.#context.config.liveness
    if (leader !== undefined || !isKept) this.#release(ip, watched.role, entry, leader)
  }

  onPeerChange({ name, isSilent }: MonitoredPeer): void {
    const wasHolder = !isSilent && this.holders.delete(name)
    if (wasHolder || this.dependsOn(name) || this.#dependencies.size === 0) this.evaluateAll()
    if (isSilent) return
    // A peer that is back may answer for the same addresses.
    for (const [ip, entry] of this.table.entries)
      if (isActive(entry) && this.table.getPrecedence(ip, name) !== "ranks-above-peer") this.query(name, ip)
  }

  /** Handles another speaker's announcement. If it ranks higher, this node yields. */
  onAnnouncement(ip: Ip, name: string, mac: string): void {
    const [watched, entry] = this.table.get(ip)
    this.table.announcers.set(ip, { name, sinceMs: -Infinity })
    if (watched === undefined || !this.#context.config.liveness) return
    if (entry?.state === "standing-in") this.evaluate(ip)
    if (this.holders.has(name)) this.holders.add(name, ip, mac)
    if (!isActive(entry)) return
    this.query(name, ip)
    this.#detector.probe(name)
    if (!watched.ahead.includes(name)) return
    this.#yield(ip, name, mac)
    if (this.#detector.peers.get(name)?.isResponsive === true) return
    const isNewHolder = this.holders.add(name, ip, mac)
    if (isNewHolder) this.evaluateAll()
  }

  /** Makes pings ask the peer whether it answers for the address, until an ack settles that. */
  query(name: string, ip: Ip): void {
    if (this.#isReachable(name)) this.queries.set(name, (this.queries.get(name) ?? new Set<Ip>()).add(ip))
  }

  buildPingPayload(name: string): readonly HeartbeatAddressState[] {
    const ips = this.queries.get(name)
    if (ips === undefined) return []
    const next = ips.values().take(maxHeartbeatAddresses).toArray()
    // The queue rotates, so that every address gets a turn.
    for (const ip of next) if (ips.delete(ip)) ips.add(ip)
    return next.map((ip) => ({ ip, precedence: this.table.getPrecedence(ip, name) }))
  }

  /** Handles the queries of a ping, and returns the answers. */
  buildAckPayload(ping: Heartbeat): readonly HeartbeatAddressState[] {
    return ping.addresses.map(({ ip, precedence }) => {
      this.#onQuery(ip, ping, precedence)
      return { ip, precedence: this.table.getPrecedence(ip, ping.from) }
    })
  }

  #onQuery(ip: Ip, { from, mac }: Sender, theirs: Precedence): void {
    const entry = this.table.entries.get(ip)
    if (theirs === "not-announcing" || !isActive(entry)) return
    if (this.#isHeld && entry.isQuiet === true) {
      // The sender has replaced this node, and keeps the clients.
      this.#yield(ip, from, mac)
      this.#extendQuiet()
    } else if (theirs === "stopped-announcing") {
      // Clients may still use the sender's MAC.
      this.reannounce(ip)
    } else if (this.table.getPrecedence(ip, from) !== "ranks-above-peer") {
      // A ping can be replayed, so this node waits for an ack before it yields.
      this.query(from, ip)
    }
  }

  onAck(ack: Heartbeat): void {
    const { from, addresses } = ack
    for (const { ip, precedence } of addresses)
      if (this.#onAnswer(ip, ack, precedence) === "settled") this.queries.get(from)?.delete(ip)
    if (this.queries.get(from)?.size === 0) this.queries.delete(from)
  }

  #onAnswer(ip: Ip, sender: Sender, theirs: Precedence): QueryOutcome {
    const { from, mac } = sender
    const [watched, entry] = this.table.get(ip)
    const isAnswered = theirs !== "not-announcing" && theirs !== "stopped-announcing"
    if (isActive(entry)) return isAnswered ? this.#contest(ip, entry, sender, theirs) : "settled"
    if (entry?.state === "handing-over") {
      if (!isAnswered) return "ask-again"
      this.onSuccessor(ip, from, mac)
      return "settled"
    }
    if (entry?.state !== "yielded" || entry.holder !== from || watched === undefined) return "settled"
    if (isAnswered) {
      this.#reportSplit(watched, entry, mac)
      return "ask-again"
    }
    // The holder has not yet heard of this node's hold-down.
    if (this.#isHeld && theirs === "stopped-announcing") return "ask-again"
    this.#succeed(watched, from, watched.ahead.indexOf(from) + 1)
    return "settled"
  }

  /** Records that another host has taken an address that this node hands over. */
  onSuccessor(ip: Ip, to: string | undefined, mac: string): void {
    const entry = this.table.entries.get(ip)
    if (entry?.state !== "handing-over" || entry.successor !== undefined) return
    const nowMs = this.#context.host.nowMs()
    entry.successor = omitUndefined({ to, mac, afterMs: nowMs - entry.sinceMs })
    entry.endMs = Math.min(entry.endMs, nowMs + (entry.returnsTo === undefined ? overlapMs : 0))
    this.#dueMs = Math.min(this.#dueMs, entry.endMs)
  }

  /** Starts a burst. Returns false if this node does not announce the address, or began one less than `minAgeMs` ago. */
  reannounce(ip: Ip, minAgeMs = burstMs): boolean {
    const { host } = this.#context
    const entry = this.table.entries.get(ip)
    if (!isActive(entry) || host.nowMs() - entry.announcedMs < minAgeMs) return false
    entry.announcedMs = host.nowMs()
    host.announce(ip, "burst")
    return true
  }

  /** Holds announcements back until the other speakers have said what they answer for. A burst follows. */
  beginQuiet(): void {
    this.#extendQuiet()
    for (const [ip, entry] of this.table.entries) this.table.set(ip, entry)
  }

  /** A node that was replaced also waits for its own election, which its hold-down is about to change. */
  #extendQuiet(): void {
    this.table.quietUntilMs = this.#context.host.nowMs() + (this.#isHeld ? 2 * gossipConvergenceMs : discoveryMs)
  }

  onReplaced(): void {
    const { host } = this.#context
    if (this.#isHeld) return
    // It must end before the holders give up their handovers.
    this.#heldUntilMs = host.nowMs() + handoverTimeoutMs - 2 * gossipConvergenceMs
    this.beginQuiet()
    host.report({ kind: "returned", wasReplaced: true })
  }

  /** Stops or resumes answering for an address that a host outside the cluster claims. */
  setCeased(ip: Ip, isCeased: boolean): void {
    if (isCeased) return this.table.set(ip, { state: "ceased" })
    if (this.table.getState(ip) === "ceased") this.table.set(ip, undefined)
    this.evaluate(ip)
  }

  tick(): void {
    const nowMs = this.#context.host.nowMs()
    const isReleased = nowMs >= (this.#heldUntilMs ?? Infinity)
    if (isReleased) this.#heldUntilMs = undefined
    const hasLostHolder = this.holders.tick()
    if (hasLostHolder || isReleased) this.evaluateAll()
    if (nowMs >= (this.table.quietUntilMs ?? Infinity)) this.#endQuiet()
    if (nowMs >= this.#dueMs) this.#endHandovers(nowMs)
  }

  #endQuiet(): void {
    if (this.#detector.isDeaf) return this.#extendQuiet()
    this.table.quietUntilMs = undefined
    // Gossip may still call nodes dead that have answered by now.
    for (const [ip, entry] of this.table.entries) {
      const watched = this.table.ranks.get(ip)
      if (watched !== undefined && isActive(entry) && entry.isQuiet === true) this.#succeed(watched, undefined)
    }
  }

  #endHandovers(nowMs: number): void {
    const { host } = this.#context
    this.#dueMs = Infinity
    for (const [ip, entry] of this.table.entries) {
      if (entry.state !== "handing-over") continue
      if (nowMs < entry.endMs) this.#dueMs = Math.min(this.#dueMs, entry.endMs)
      else {
        this.table.set(ip, undefined)
        if (entry.returnsTo !== undefined) this.#reportYield(ip, entry.returnsTo, entry.successor?.mac ?? "")
        else host.report({ kind: "handed-over", ip, afterMs: nowMs - entry.sinceMs, ...entry.successor })
      }
    }
  }

  /** Watches a node that gossip lists as alive. Returns false if heartbeats overrule gossip. */
  #isUp(name: string, { ip, elsewhere }: RankedAddress, isAnswering: boolean): boolean {
    const { peers } = this.#detector
    if (peers.size === 0) return true
    const peer = peers.get(name)
    const isNew = !this.#dependencies.has(name) && !this.#previousDependencies.has(name)
    this.#dependencies.add(name)
    const isExpectedHere =
      peer?.mac !== undefined || (elsewhere?.includes(name) !== true && this.#context.host.isOnLink(ip))
    if (!isExpectedHere) return true
    if (isNew || peer === undefined) this.#detector.probe(name, "deferred")
    if (peer?.isSilent !== true || this.holders.has(name)) return true
    // An address does not return to a failed node just because its machine answers.
    if (isAnswering && peer.phase === "failed") return false
    return !this.#mayReplace(peer)
  }

  /** Tests the machine of a silent peer. Returns true if its addresses should move before gossip's verdict. */
  #mayReplace(peer: MonitoredPeer): boolean {
    const { state, isRefused } = this.#detector.testMachine(peer)
    if (peer.phase !== "failed") return false
    if (state === "down") return true
    // If the machine answers and the process exists, the network may only be dropping heartbeats.
    if (!isRefused) return false
    // A new speaker cannot stand in for an owner that it has never met, but that is no reason to hurry.
    return peer.hasAcked || !this.#detector.machines.mayRestart(peer)
  }

  /** Returns true if the node may be answering on this segment, whatever gossip says. */
  isPresent(name: string): boolean {
    return this.holders.has(name) || this.#isReachable(name)
  }

  #isReachable(name: string): boolean {
    const peer = this.#detector.peers.get(name)
    return peer?.mac !== undefined && peer.phase !== "failed"
  }

  /** @param replaced The first live node that is down on this segment. Undefined if this node is elected. */
  #acquire(watched: RankedAddress, entry: Entry | undefined, replaced: string | undefined): void {
    const { ip, role } = watched
    if (entry === undefined && replaced === undefined && this.#detector.isDeaf) this.#extendQuiet()
    if (entry === undefined) return this.#succeed(watched, replaced)
    if (entry.state === "ceased") return
    if (entry.state === "standing-in") return this.#succeed(watched, entry.owner)
    if (entry.state === "yielded") {
      const { holder } = entry
      const mayKeep = this.#isHeld || getRank(watched, holder) !== "ranks-above-peer"
      if (!mayKeep || !this.isPresent(holder)) return this.#succeed(watched, holder)
      // Its heartbeats may have returned only now. The query also makes its failure matter to this node.
      this.query(holder, ip)
      return this.table.set(ip, entry)
    }
    const state = role === "own" ? "own" : "taken"
    if (entry.state === state) return
    this.table.set(ip, { state, announcedMs: this.#context.host.nowMs() })
    // MetalLB would announce now, and the first announcements may have been lost.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Starts answering, unless a node from `firstIndex` on ranks higher and is present although gossip calls it dead. */
  #succeed(watched: RankedAddress, from: string | undefined, firstIndex = 0): void {
    const { ip, role, ahead } = watched
    const { host, members } = this.#context
    const holder = ahead.find(
      (name, i) => i >= firstIndex && members.get(name)?.state === "dead" && this.isPresent(name),
    )
    if (holder !== undefined) {
      this.table.set(ip, { state: "yielded", holder, sinceMs: host.nowMs() })
      this.query(holder, ip)
      return this.#detector.probe(holder)
    }
    this.table.set(ip, { state: role === "own" ? "own" : "taken", announcedMs: host.nowMs() })
    if (from !== undefined) this.#onTakeover(watched, from)
  }

  #onTakeover({ ip, ahead }: RankedAddress, from: string): void {
    const { host, members, counts } = this.#context
    const peer = this.#detector.peers.get(from)
    if (peer?.phase === "failed") this.#detector.recheck(peer)
    // The election has moved the address, and not this rule.
    else if (!ahead.includes(from) || members.get(from)?.state === "left") return
    const cause = findCause(peer, peer && this.#detector.machines.get(peer))
    counts.takeovers = { ...counts.takeovers, [cause]: (counts.takeovers[cause] ?? 0) + 1 }
    host.report({ kind: "taken-over", ip, from, cause, reasons: peer?.failure?.reasons ?? [] })
  }

  /** Stops announcing the address, but answers until the new owner does. */
  #release(ip: Ip, role: "standby" | "handing-over", entry: Entry | undefined, to: string | undefined): void {
    if (entry === undefined) return
    const isAnswering = isActive(entry) || entry.state === "handing-over"
    if (!isAnswering || (to !== undefined && !this.#needsHandover(ip, to))) return this.table.set(ip, undefined)
    const returnsTo = entry.state === "taken" ? to : undefined
    const next: Handover =
      entry.state === "handing-over"
        ? entry
        : { state: "handing-over", sinceMs: this.#context.host.nowMs(), endMs: Infinity, returnsTo }
    const timeoutMs = role === "standby" ? handoverTimeoutMs : ineligibleHandoverMs
    next.endMs = Math.min(next.endMs, next.sinceMs + timeoutMs)
    this.#dueMs = Math.min(this.#dueMs, next.endMs)
    this.table.set(ip, next)
    if (to !== undefined) this.query(to, ip)
  }

  /** Returns false if the new owner answers already, or will do so on another segment. */
  #needsHandover(ip: Ip, to: string): boolean {
    if (this.holders.has(to)) return false
    const isSeenHere = this.#detector.peers.get(to)?.mac !== undefined
    return isSeenHere || this.table.ranks.get(ip)?.elsewhere?.includes(to) !== true
  }

  /** Handles an ack that shows that both nodes answer. The weaker claim yields, and the name breaks a tie. */
  #contest(ip: Ip, entry: Active, { from, mac }: Sender, theirs: Precedence): QueryOutcome {
    const { host, config } = this.#context
    const ours = this.table.getPrecedence(ip, from)
    const lead = claimPrecedences.indexOf(ours) - claimPrecedences.indexOf(theirs)
    const isStronger = lead === 0 ? config.self < from : lead > 0
    if (ours === "ranks-above-peer" || isStronger) return "settled"
    const nowMs = host.nowMs()
    // The ranking depends on a claim or a drain, so gossip gets time to settle it.
    if (ours === "may-rank-above-peer") {
      if (entry.competitor?.name !== from || nowMs - entry.competitor.sinceMs > defendIntervalMs) {
        entry.competitor = { name: from, sinceMs: nowMs }
        host.report({ kind: "contested", ip, by: from, mac, defended: false })
      }
      if (nowMs - entry.competitor.sinceMs < gossipConvergenceMs) return "ask-again"
    }
    this.#yield(ip, from, mac)
    return "ask-again"
  }

  #yield(ip: Ip, holder: string, mac: string): void {
    this.table.set(ip, { state: "yielded", holder, sinceMs: this.#context.host.nowMs() })
    this.query(holder, ip)
    this.#reportYield(ip, holder, mac)
  }

  #reportYield(ip: Ip, to: string, mac: string): void {
    this.#context.counts.yields++
    this.#context.host.report({ kind: "yielded", ip, to, mac })
  }

  /** Handles a speaker's reply to a request for the address. */
  onReply(ip: Ip, name: string, mac: string): void {
    const [watched, entry] = this.table.get(ip)
    this.holders.onReply(name, ip)
    if (watched !== undefined && entry?.state === "yielded" && entry.holder === name)
      this.#reportSplit(watched, entry, mac)
  }

  #reportSplit({ ip, role }: RankedAddress, entry: Entry & { state: "yielded" }, mac: string): void {
    const { host, counts } = this.#context
    if (entry.isReported === true || this.#isHeld || host.nowMs() - entry.sinceMs < 1.5 * gossipConvergenceMs) return
    entry.isReported = true
    if (role !== "own") return
    counts.splits++
    host.report({ kind: "split-brain", ip, node: entry.holder, mac })
  }
}
