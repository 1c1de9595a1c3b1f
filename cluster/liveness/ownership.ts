import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type FailureCause,
  type HeartbeatAddressState,
  type Heartbeat,
  maxHeartbeatAddresses,
  claimPrecedences,
} from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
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
import { StandInCheck } from "./stand-in.ts"
import type { ElectionOverrides, SegmentContext, RankedAddress } from "./state.ts"

/** Whether and why this node answers for an address. A standby has no entry. */
type Entry =
  | Active
  | Handover
  | { readonly state: "standing-in"; readonly owner: string; readonly mac: string }
  | { readonly state: "yielded"; readonly holder: string; readonly sinceMs: number; isReported?: true }
  | { readonly state: "ceased" }

interface Active {
  readonly state: "own" | "taken"
  announcedMs: number
  /** Another speaker that answers for the address, too. */
  competitor?: { readonly name: string; readonly sinceMs: number }
}

interface Handover {
  readonly state: "handing-over"
  readonly sinceMs: number
  /** The recovered node that gets the address back. */
  readonly returnsTo: string | undefined
  endMs: number
  successor?: { readonly to?: string; readonly mac: string; readonly afterMs: number }
}

type Precedence = HeartbeatAddressState["precedence"]

/** How long the old owner keeps answering after the new one has started, so that no request is lost. */
const overlapMs = 50
/** The minimum interval between two bursts for an address. */
const burstMs = 3000
/** The delay after which a correcting announcement is repeated, in case it was lost. */
const repeatMs = 200

const isActive = (entry: Entry | undefined): entry is Active => entry?.state === "own" || entry?.state === "taken"

/** Decides for which addresses this node answers on one segment. */
export class AddressOwnership {
  readonly table = new Map<Ip, RankedAddress>()
  /** By peer, the addresses about which pings ask whether it answers for them. */
  readonly queries = new Map<string, Set<Ip>>()
  readonly holders: Holders
  readonly standInCheck: StandInCheck
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #entries = new Map<Ip, Entry>()
  /** The speaker that announced each address last, and so has its clients. */
  readonly #announcers = new Map<Ip, string>()
  readonly #overrides = {
    taken: new Set<Ip>(),
    unannounced: new Set<Ip>(),
    yielded: new Set<Ip>(),
    handingOver: new Set<Ip>(),
  }
  readonly #standIns = new Map<Ip, string>()
  /** The owners for which a `standing-in` event was reported. */
  readonly #absentOwners = new Set<string>()
  readonly #repeats = new Map<Ip, number>()
  #dependencies = new Set<string>()
  #previousDependencies = new Set<string>()
  /** After a start or a return, this node asks the others before it announces. */
  #quietUntilMs: number | undefined
  /** After it was replaced, this node leaves addresses where they are until gossip has spread its hold-down. */
  #heldUntilMs: number | undefined
  #dueMs = Infinity

  constructor(context: SegmentContext, detector: FailureDetector) {
    this.#context = context
    this.#detector = detector
    this.holders = new Holders(context)
    this.standInCheck = new StandInCheck(context.host)
  }

  get dueMs(): number {
    return Math.min(this.#dueMs, this.holders.dueMs, this.#quietUntilMs ?? Infinity, this.#heldUntilMs ?? Infinity)
  }

  get answering(): ElectionOverrides {
    const { taken, unannounced, yielded, handingOver } = this.#overrides
    return omitUndefined({
      taken: new Set(taken),
      unannounced: unannounced.size === 0 ? undefined : new Set(unannounced),
      yielded: new Set(yielded),
      handingOver: handingOver.size === 0 ? undefined : new Set(handingOver),
      standIns: this.#standIns.size === 0 ? undefined : new Map(this.#standIns),
    })
  }

  get #isHeld(): boolean {
    return this.#heldUntilMs !== undefined
  }

  getState(ip: Ip): Entry["state"] | undefined {
    return this.#entries.get(ip)?.state
  }

  isAnnounced(ip: Ip): boolean {
    return isActive(this.#entries.get(ip))
  }

  *listAnnounced(): Generator<Ip, undefined> {
    for (const [ip, entry] of this.#entries) if (isActive(entry)) yield ip
  }

  dependsOn(name: string): boolean {
    return this.#dependencies.has(name) || this.queries.has(name)
  }

  /** @param wasAnswered True to keep answering for the address after a restart. */
  upsert(watched: RankedAddress, wasAnswered: boolean): void {
    if (wasAnswered && !this.table.has(watched.ip)) this.#set(watched.ip, { state: "own", announcedMs: -Infinity })
    this.table.set(watched.ip, watched)
  }

  remove(ip: Ip): void {
    this.table.delete(ip)
    this.#set(ip, undefined)
    this.#announcers.delete(ip)
  }

  evaluateAll(): void {
    this.#previousDependencies = this.#dependencies
    this.#dependencies = new Set()
    // Without peers, a standby stays a standby.
    for (const ip of (this.#detector.peers.size === 0 ? this.#entries : this.table).keys()) this.evaluate(ip)
    this.#previousDependencies.clear()
    for (const name of this.queries.keys()) if (!this.#isReachable(name)) this.queries.delete(name)
    for (const name of this.#absentOwners)
      if (this.#detector.peers.get(name)?.isSilent !== true && this.#absentOwners.delete(name))
        this.standInCheck.reset()
  }

  evaluate(ip: Ip): void {
    const watched = this.table.get(ip)
    const entry = this.#entries.get(ip)
    if (watched === undefined) return
    const owner = this.#findAbsentOwner(watched)
    if (owner?.mac !== undefined && entry?.state !== "ceased") return this.#standIn(ip, owner.name, owner.mac)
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
    for (const [ip, entry] of isSilent ? [] : this.#entries)
      if (isActive(entry) && this.#getPrecedence(ip, name) !== "ranks-above-peer") this.query(name, ip)
  }

  /** Handles another speaker's announcement. If it ranks higher, this node yields. */
  onAnnouncement(ip: Ip, name: string, mac: string): void {
    const [watched, entry] = [this.table.get(ip), this.#entries.get(ip)]
    if (watched === undefined || !this.#context.config.liveness) return
    this.#announcers.set(ip, name)
    if (entry?.state === "standing-in") this.evaluate(ip)
    if (this.holders.has(name)) this.holders.add(name, ip, mac)
    if (!isActive(entry)) return
    this.query(name, ip)
    this.#detector.probe(name)
    if (!watched.ahead.includes(name)) return
    this.#yield(ip, name, mac)
    if (this.#detector.peers.get(name)?.isResponsive !== true && this.holders.add(name, ip, mac)) this.evaluateAll()
  }

  /** Handles a request that this node has answered as a stand-in. */
  onRequest(ip: Ip, mac: string): void {
    if (this.#standIns.has(ip) && this.standInCheck.onRequest(ip, mac)) this.evaluateAll()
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
    return next.map((ip) => ({ ip, precedence: this.#getPrecedence(ip, name) }))
  }

  /** Returns an address for which this node stands in, until another speaker has received such a reply. */
  findUncheckedStandIn(): Ip | undefined {
    return this.#standIns.keys().find((ip) => this.standInCheck.getResult(ip) !== "passed")
  }

  buildAckPayload({ from, mac, addresses }: Heartbeat): readonly HeartbeatAddressState[] {
    return addresses.map(({ ip, precedence }) => {
      if (precedence !== "not-announcing" && this.isAnnounced(ip)) {
        if (this.#isHeld && this.#overrides.unannounced.has(ip)) {
          this.#yield(ip, from, mac)
          this.#extendQuiet()
        } else if (precedence === "stopped-announcing") this.reannounce(ip)
        else if (this.#getPrecedence(ip, from) !== "ranks-above-peer") this.query(from, ip)
      }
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
    const entry = this.#entries.get(ip)
    if (entry?.state !== "handing-over" || entry.successor !== undefined) return
    const nowMs = this.#context.host.nowMs()
    entry.successor = omitUndefined({ to, mac, afterMs: nowMs - entry.sinceMs })
    entry.endMs = Math.min(entry.endMs, nowMs + (entry.returnsTo === undefined ? overlapMs : 0))
    this.#dueMs = Math.min(this.#dueMs, entry.endMs)
  }

  /** Starts a burst. Returns false if this node does not announce the address, or began one less than `minAgeMs` ago. */
  reannounce(ip: Ip, minAgeMs = burstMs): boolean {
    const { host } = this.#context
    const entry = this.#entries.get(ip)
    if (!isActive(entry) || host.nowMs() - entry.announcedMs < minAgeMs) return false
    entry.announcedMs = host.nowMs()
    host.announce(ip, "burst")
    return true
  }

  /** Announces the address, because clients may have cached another node's MAC. A running burst keeps its schedule. */
  reclaim(ip: Ip): void {
    const { host } = this.#context
    if (!this.reannounce(ip)) host.announce(ip, "once")
    this.#repeats.set(ip, host.nowMs() + repeatMs)
    this.#dueMs = Math.min(this.#dueMs, host.nowMs() + repeatMs)
  }

  /** Holds announcements back until the other speakers have said what they answer for. A burst follows. */
  beginQuiet(): void {
    this.#extendQuiet()
    for (const [ip, entry] of this.#entries) this.#set(ip, entry)
  }

  /** A node that was replaced also waits for its own election, which its hold-down is about to change. */
  #extendQuiet(): void {
    this.#quietUntilMs = this.#context.host.nowMs() + (this.#isHeld ? 2 * gossipConvergenceMs : discoveryMs)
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
    if (isCeased) return this.#set(ip, { state: "ceased" })
    if (this.getState(ip) === "ceased") this.#set(ip, undefined)
    this.evaluate(ip)
  }

  tick(): void {
    const { host } = this.#context
    const nowMs = host.nowMs()
    const isReleased = nowMs >= (this.#heldUntilMs ?? Infinity)
    if (isReleased) this.#heldUntilMs = undefined
    if (this.holders.tick() || isReleased) this.evaluateAll()
    if (nowMs >= (this.#quietUntilMs ?? Infinity)) {
      this.#quietUntilMs = undefined
      // Gossip may still call nodes dead that have answered by now.
      for (const ip of this.#overrides.unannounced) {
        const watched = this.table.get(ip)
        if (watched !== undefined) this.#succeed(watched, undefined)
      }
    }
    if (nowMs < this.#dueMs) return
    this.#dueMs = Infinity
    for (const [ip, dueMs] of this.#repeats) {
      if (nowMs < dueMs) this.#dueMs = Math.min(this.#dueMs, dueMs)
      else if (this.#repeats.delete(ip) && this.isAnnounced(ip)) host.announce(ip, "once")
    }
    for (const ip of this.#overrides.handingOver) {
      const entry = this.#entries.get(ip)
      if (entry?.state !== "handing-over") continue
      if (nowMs < entry.endMs) this.#dueMs = Math.min(this.#dueMs, entry.endMs)
      else {
        this.#set(ip, undefined)
        if (entry.returnsTo !== undefined) this.#reportYield(ip, entry.returnsTo, entry.successor?.mac ?? "")
        else host.report({ kind: "handed-over", ip, afterMs: nowMs - entry.sinceMs, ...entry.successor })
      }
    }
  }

  /** Returns the node that has the address's clients, if only its speaker is gone and this node is next. */
  #findAbsentOwner({ ip, role, ahead }: RankedAddress): MonitoredPeer | undefined {
    const { peers, machines } = this.#detector
    const announcer = this.#announcers.get(ip)
    let owner: MonitoredPeer | undefined
    for (const name of ahead) {
      const [peer, state] = [peers.get(name), this.#context.members.get(name)?.state]
      if (peer?.isSilent !== true || this.holders.has(name)) {
        if (state === "alive" || this.#isPresent(name)) return undefined
        continue
      }
      this.#dependencies.add(name)
      const hasClients = peer.ackedMs > -Infinity && state !== "left" && name === (announcer ?? name)
      if (hasClients && machines.mayRestart(peer)) owner ??= peer
    }
    if (owner === undefined || this.#detector.testMachine(owner).state !== "up") return undefined
    // Gossip alone would have moved the address by now.
    return role === "own" && this.standInCheck.getResult(ip) === "dropped" ? undefined : owner
  }

  #standIn(ip: Ip, owner: string, mac: string): void {
    this.#set(ip, { state: "standing-in", owner, mac })
    if (!this.#absentOwners.has(owner)) this.#context.host.report({ kind: "standing-in", node: owner, mac })
    this.#absentOwners.add(owner)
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
    return peer.failure !== undefined && (state === "down" || isRefused)
  }

  /** Returns true if the node may be answering on this segment, whatever gossip says. */
  #isPresent(name: string): boolean {
    return this.holders.has(name) || this.#isReachable(name)
  }

  #isReachable(name: string): boolean {
    const peer = this.#detector.peers.get(name)
    return peer?.mac !== undefined && peer.failure === undefined
  }

  /** @param replaced The first live node that is down on this segment. Undefined if this node is elected. */
  #acquire(watched: RankedAddress, entry: Entry | undefined, replaced: string | undefined): void {
    const { ip, role } = watched
    if (entry === undefined && replaced === undefined && this.#isHeld) this.#extendQuiet()
    if (entry === undefined) return this.#succeed(watched, replaced)
    if (entry.state === "ceased") return
    if (entry.state === "standing-in") return this.#succeed(watched, entry.owner)
    if (entry.state === "yielded") {
      const { holder } = entry
      const mayKeep = this.#isHeld || this.#rank(watched, holder) !== "ranks-above-peer"
      return mayKeep && this.#isPresent(holder) ? this.#set(ip, entry) : this.#succeed(watched, holder)
    }
    const state = role === "own" ? "own" : "taken"
    if (entry.state === state) return
    this.#set(ip, { state, announcedMs: this.#context.host.nowMs() })
    // MetalLB would announce now, and the first announcements may have been lost.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Starts answering, unless a node from `firstIndex` on ranks higher and is present although gossip calls it dead. */
  #succeed({ ip, role, ahead }: RankedAddress, from: string | undefined, firstIndex = 0): void {
    const { host, members, counts } = this.#context
    const holder = ahead.find(
      (name, i) => i >= firstIndex && members.get(name)?.state === "dead" && this.#isPresent(name),
    )
    if (holder !== undefined) {
      this.#set(ip, { state: "yielded", holder, sinceMs: host.nowMs() })
      this.query(holder, ip)
      return this.#detector.probe(holder)
    }
    this.#set(ip, { state: role === "own" ? "own" : "taken", announcedMs: host.nowMs() })
    if (from === undefined) return
    const peer = this.#detector.peers.get(from)
    if (peer?.failure !== undefined) this.#detector.recheck(peer)
    // The election has moved the address, and not this rule.
    else if (!ahead.includes(from) || members.get(from)?.state === "left") return
    const cause = this.#findCause(peer)
    counts.takeovers = { ...counts.takeovers, [cause]: (counts.takeovers[cause] ?? 0) + 1 }
    host.report({ kind: "taken-over", ip, from, cause, reasons: peer?.failure?.reasons ?? [] })
  }

  #findCause(peer: MonitoredPeer | undefined): FailureCause {
    if (peer?.failure === undefined) return "released"
    if (peer.mac === undefined) return "not-on-segment"
    const machine = this.#detector.machines.get(peer)
    if (machine?.state !== "up") return "node-gone"
    return machine.isRefused ? "process-dead" : "heartbeat-timeout"
  }

  /** Stops announcing the address, but answers until the new owner does. */
  #release(ip: Ip, role: "standby" | "handing-over", entry: Entry | undefined, to: string | undefined): void {
    if (entry === undefined) return
    const mac = to === undefined ? undefined : this.#detector.peers.get(to)?.mac
    const isLedElsewhere = to !== undefined && mac === undefined && this.table.get(ip)?.elsewhere?.includes(to) === true
    const isHeldThere = to !== undefined && this.holders.has(to)
    if (isLedElsewhere || isHeldThere || !(isActive(entry) || entry.state === "handing-over"))
      return this.#set(ip, undefined)
    const returnsTo = entry.state === "taken" ? to : undefined
    const next: Handover =
      entry.state === "handing-over"
        ? entry
        : { state: "handing-over", sinceMs: this.#context.host.nowMs(), endMs: Infinity, returnsTo }
    const timeoutMs = role === "standby" ? handoverTimeoutMs : ineligibleHandoverMs
    next.endMs = Math.min(next.endMs, next.sinceMs + timeoutMs)
    this.#dueMs = Math.min(this.#dueMs, next.endMs)
    this.#set(ip, next)
    if (to !== undefined) this.query(to, ip)
  }

  /** Handles an ack that shows that both nodes answer. Returns true if this node has to keep asking. */
  #contest(ip: Ip, entry: Active, { from, mac }: Pick<Heartbeat, "from" | "mac">, theirs: Precedence): boolean {
    const { host, config } = this.#context
    const ours = this.#getPrecedence(ip, from)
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
    this.#set(ip, { state: "yielded", holder, sinceMs: this.#context.host.nowMs() })
    this.query(holder, ip)
    this.#reportYield(ip, holder, mac)
  }

  #getPrecedence(ip: Ip, peer: string): Precedence {
    const entry = this.#entries.get(ip)
    const watched = this.table.get(ip)
    if (isActive(entry) && watched !== undefined) return this.#rank(watched, peer)
    const isReleased = entry?.state === "handing-over" || (entry?.state === "yielded" && entry.isReported !== true)
    return isReleased ? "stopped-announcing" : "not-announcing"
  }

  #rank({ role, ahead, aheadWithStaleGossip }: RankedAddress, peer: string): Precedence {
    if (ahead.includes(peer)) return "ranks-below-peer"
    return role !== "own" || aheadWithStaleGossip?.includes(peer) === true ? "may-rank-above-peer" : "ranks-above-peer"
  }

  #reportYield(ip: Ip, to: string, mac: string): void {
    this.#context.counts.yields++
    this.#context.host.report({ kind: "yielded", ip, to, mac })
  }

  /** Handles a speaker's reply to a request for the address. */
  onReply(ip: Ip, name: string, mac: string): void {
    const [watched, entry] = [this.table.get(ip), this.#entries.get(ip)]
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

  #set(ip: Ip, entry: Entry | undefined): void {
    const { config, host } = this.#context
    if (entry === undefined) this.#entries.delete(ip)
    else this.#entries.set(ip, entry)
    const isQuiet = isActive(entry) && this.#quietUntilMs !== undefined
    if (isActive(entry) && !isQuiet) this.#announcers.set(ip, config.self)
    const { taken, unannounced, yielded, handingOver } = this.#overrides
    const isSilent = entry?.state === "ceased" || (entry?.state === "yielded" && this.table.get(ip)?.role === "own")
    this.#include(taken, ip, entry?.state === "taken")
    this.#include(unannounced, ip, isQuiet)
    this.#include(yielded, ip, isSilent)
    this.#include(handingOver, ip, entry?.state === "handing-over")
    const mac = entry?.state === "standing-in" ? entry.mac : undefined
    if (mac === this.#standIns.get(ip)) return
    if (mac === undefined) this.#standIns.delete(ip)
    else this.#standIns.set(ip, mac)
    host.onAnsweringChange()
  }

  #include(set: Set<Ip>, ip: Ip, isMember: boolean): void {
    if (set.has(ip) === isMember) return
    if (isMember) set.add(ip)
    else set.delete(ip)
    this.#context.host.onAnsweringChange()
  }
}
