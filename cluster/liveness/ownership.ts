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

/** Decides for which addresses this node answers on one segment. */
export class AddressOwnership {
  /** By peer, the addresses about which pings ask whether it answers for them. */
  readonly queries = new Map<string, Set<Ip>>()
  readonly table: AddressTable
  readonly holders: Holders
  readonly standIn: StandIn
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  #dependencies = new Set<string>()
  #previousDependencies = new Set<string>()
  /** After it was replaced, this node leaves addresses where they are until gossip has spread its hold-down. */
  #heldUntilMs: number | undefined
  #dueMs = Infinity

  constructor(context: SegmentContext, detector: FailureDetector) {
    this.#context = context
    this.#detector = detector
    this.table = new AddressTable(context)
    this.holders = new Holders(context)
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
    for (const ip of (this.#detector.peers.size === 0 ? this.table.entries : this.table.ranks).keys()) this.evaluate(ip)
    this.#previousDependencies.clear()
    for (const name of this.queries.keys()) if (!this.#isReachable(name)) this.queries.delete(name)
    this.standIn.report()
  }

  evaluate(ip: Ip): void {
    const [watched, entry] = this.table.get(ip)
    if (watched === undefined) return
    const { name: owner = "", mac } = this.standIn.findOwner(watched, this.#dependencies) ?? {}
    if (mac !== undefined && entry?.state !== "ceased") return this.table.set(ip, { state: "standing-in", owner, mac })
    if (watched.role === "own") return this.#acquire(watched, entry, undefined)
    const alive = watched.ahead.filter((name) => this.#context.members.get(name)?.state === "alive")
    const leader = alive.find(
      (name) => !this.#isDown(name, watched, isActive(entry) || entry?.state === "handing-over"),
    )
    if (leader === undefined && alive.length > 0) return this.#acquire(watched, entry, alive[0])
    // The election lags behind gossip, so a taken address stays in the meantime.
    const isKept = watched.role === "standby" && entry?.state === "taken" && this.#context.config.liveness
    if (leader !== undefined || !isKept) this.#release(ip, watched.role, entry, leader)
  }

  onPeerChange({ name, isSilent }: MonitoredPeer): void {
    const wasHolder = !isSilent && this.holders.delete(name)
    if (wasHolder || this.dependsOn(name) || this.#dependencies.size === 0) this.evaluateAll()
    for (const [ip, entry] of isSilent ? [] : this.table.entries)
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
    if (this.#detector.peers.get(name)?.isResponsive !== true && this.holders.add(name, ip, mac)) this.evaluateAll()
  }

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

  buildAckPayload({ from, mac, addresses }: Heartbeat): readonly HeartbeatAddressState[] {
    return addresses.map(({ ip, precedence }) => {
      const entry = this.table.entries.get(ip)
      if (precedence !== "not-announcing" && isActive(entry)) {
        if (this.#isHeld && entry.isQuiet === true) {
          this.#yield(ip, from, mac)
          this.#extendQuiet()
        } else if (precedence === "stopped-announcing") this.reannounce(ip)
        else if (this.table.getPrecedence(ip, from) !== "ranks-above-peer") this.query(from, ip)
      }
      return { ip, precedence: this.table.getPrecedence(ip, from) }
    })
  }

  onAck({ from, mac, addresses }: Heartbeat): void {
    for (const { ip, precedence } of addresses) {
      const [watched, entry] = this.table.get(ip)
      const isAnswered = precedence !== "not-announcing" && precedence !== "stopped-announcing"
      if (entry?.state === "handing-over") {
        if (!isAnswered) continue
        this.onSuccessor(ip, from, mac)
      } else if (entry?.state === "yielded" && entry.holder === from && watched !== undefined) {
        if (isAnswered) this.#reportSplit(watched, entry, mac)
        if (isAnswered || (this.#isHeld && precedence === "stopped-announcing")) continue
        this.#succeed(watched, from, watched.ahead.indexOf(from) + 1)
      } else if (isActive(entry) && isAnswered && this.#contest(ip, entry, { from, mac }, precedence)) continue
      this.queries.get(from)?.delete(ip)
    }
    if (this.queries.get(from)?.size === 0) this.queries.delete(from)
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
    const { host } = this.#context
    const nowMs = host.nowMs()
    const isReleased = nowMs >= (this.#heldUntilMs ?? Infinity)
    if (isReleased) this.#heldUntilMs = undefined
    if (this.holders.tick() || isReleased) this.evaluateAll()
    if (nowMs >= (this.table.quietUntilMs ?? Infinity) && this.#detector.isDeaf) this.#extendQuiet()
    if (nowMs >= (this.table.quietUntilMs ?? Infinity)) {
      this.table.quietUntilMs = undefined
      // Gossip may still call nodes dead that have answered by now.
      for (const [ip, entry] of this.table.entries) {
        const watched = this.table.ranks.get(ip)
        if (watched !== undefined && isActive(entry) && entry.isQuiet === true) this.#succeed(watched, undefined)
      }
    }
    if (nowMs < this.#dueMs) return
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

  /** Returns true if heartbeats overrule gossip, which lists the node as alive. */
  #isDown(name: string, { ip, elsewhere }: RankedAddress, isAnswering: boolean): boolean {
    const { peers } = this.#detector
    if (peers.size === 0) return false
    const peer = peers.get(name)
    const isExpected =
      peer?.mac !== undefined || (elsewhere?.includes(name) !== true && this.#context.host.isOnLink(ip))
    const isNew = !this.#dependencies.has(name) && !this.#previousDependencies.has(name)
    this.#dependencies.add(name)
    if (isExpected && (isNew || peer === undefined)) this.#detector.probe(name, "deferred")
    if (!isExpected || peer?.isSilent !== true || this.holders.has(name)) return false
    if (isAnswering && peer.failure !== undefined) return true
    // If the machine answers and the process exists, the network may only be dropping heartbeats.
    const { state, isRefused } = this.#detector.testMachine(peer)
    // A new speaker cannot stand in for an owner that it has never met, but that is no reason to hurry.
    const isAwaited = peer.ackedMs === -Infinity && this.#detector.machines.mayRestart(peer)
    return peer.failure !== undefined && (state === "down" || (isRefused && !isAwaited))
  }

  /** Returns true if the node may be answering on this segment, whatever gossip says. */
  isPresent(name: string): boolean {
    return this.holders.has(name) || this.#isReachable(name)
  }

  #isReachable(name: string): boolean {
    const peer = this.#detector.peers.get(name)
    return peer?.mac !== undefined && peer.failure === undefined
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
      return mayKeep && this.isPresent(holder) ? this.table.set(ip, entry) : this.#succeed(watched, holder)
    }
    const state = role === "own" ? "own" : "taken"
    if (entry.state === state) return
    this.table.set(ip, { state, announcedMs: this.#context.host.nowMs() })
    // MetalLB would announce now, and the first announcements may have been lost.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Starts answering, unless a node from `firstIndex` on ranks higher and is present although gossip calls it dead. */
  #succeed({ ip, role, ahead }: RankedAddress, from: string | undefined, firstIndex = 0): void {
    const { host, members, counts } = this.#context
    const holder = ahead.find(
      (name, i) => i >= firstIndex && members.get(name)?.state === "dead" && this.isPresent(name),
    )
    if (holder !== undefined) {
      this.table.set(ip, { state: "yielded", holder, sinceMs: host.nowMs() })
      this.query(holder, ip)
      return this.#detector.probe(holder)
    }
    this.table.set(ip, { state: role === "own" ? "own" : "taken", announcedMs: host.nowMs() })
    if (from === undefined) return
    const peer = this.#detector.peers.get(from)
    if (peer?.failure !== undefined) this.#detector.recheck(peer)
    // The election has moved the address, and not this rule.
    else if (!ahead.includes(from) || members.get(from)?.state === "left") return
    const cause = findCause(peer, peer && this.#detector.machines.get(peer))
    counts.takeovers = { ...counts.takeovers, [cause]: (counts.takeovers[cause] ?? 0) + 1 }
    host.report({ kind: "taken-over", ip, from, cause, reasons: peer?.failure?.reasons ?? [] })
  }

  /** Stops announcing the address, but answers until the new owner does. */
  #release(ip: Ip, role: "standby" | "handing-over", entry: Entry | undefined, to: string | undefined): void {
    if (entry === undefined) return
    const mac = to === undefined ? undefined : this.#detector.peers.get(to)?.mac
    const isLedElsewhere =
      to !== undefined && mac === undefined && this.table.ranks.get(ip)?.elsewhere?.includes(to) === true
    const isHeldThere = to !== undefined && this.holders.has(to)
    if (isLedElsewhere || isHeldThere || !(isActive(entry) || entry.state === "handing-over"))
      return this.table.set(ip, undefined)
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

  /** Handles an ack that shows that both nodes answer. Returns true if this node has to keep asking. */
  #contest(ip: Ip, entry: Active, { from, mac }: Pick<Heartbeat, "from" | "mac">, theirs: Precedence): boolean {
    const { host, config } = this.#context
    const ours = this.table.getPrecedence(ip, from)
    const lead = claimPrecedences.indexOf(ours) - claimPrecedences.indexOf(theirs)
    if (ours === "ranks-above-peer" || lead > 0 || (lead === 0 && config.self < from)) return false
    const nowMs = host.nowMs()
    // The ranking depends on a claim or a drain, so gossip gets time to settle it.
    if (ours === "may-rank-above-peer") {
      if (entry.competitor?.name !== from || nowMs - entry.competitor.sinceMs > defendIntervalMs) {
        entry.competitor = { name: from, sinceMs: nowMs }
        host.report({ kind: "contested", ip, by: from, mac, defended: false })
      }
      if (nowMs - entry.competitor.sinceMs < gossipConvergenceMs) return true
    }
    this.#yield(ip, from, mac)
    return true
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
