import { omitUndefined } from "../../common/omit-undefined.ts"
import { type HeartbeatAddressState, type Heartbeat, maxHeartbeatAddresses } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import {
  type Active,
  AddressTable,
  type Entry,
  type Handover,
  isActive,
  isAnswering,
  type Yielded,
} from "./address-table.ts"
import { findCause } from "./causes.ts"
import { isStronger } from "./claims.ts"
import type { FailureDetector } from "./detector.ts"
import { Holders } from "./holders.ts"
import type { MonitoredPeer } from "./peer.ts"
import { discoveryMs, gossipConvergenceMs, handoverTimeoutMs, minAckTimeoutMs, minPingIntervalMs } from "./settings.ts"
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
    // Without the queries, an elected node would miss the death of its holder.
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
    if (watched.role === "handing-over") {
      // A successor that gossip cannot reach still has to take over. One on another segment does so unheard.
      const isUnseen = (name: string) =>
        this.#context.members.get(name)?.state === "alive" && this.#detector.peers.get(name)?.mac === undefined
      const successor = watched.ahead.find((name) => this.isPresent(name) || isUnseen(name))
      return this.#release(ip, entry, successor)
    }
    const owner = this.standIn.findOwner(watched, this.#dependencies)
    if (owner?.mac !== undefined && entry?.state !== "ceased") {
      const isUnheard = this.standIn.isUnheard(owner, ip)
      return this.table.set(ip, { state: "standing-in", owner: owner.name, mac: owner.mac, isUnheard })
    }
    if (watched.role === "own") return this.#acquire(watched, entry, undefined)
    const alive = watched.ahead.filter((name) => this.#context.members.get(name)?.state === "alive")
    const leader = alive.find((name) => this.#isUp(name, watched, isAnswering(entry)))
    if (leader === undefined && alive.length > 0) return this.#acquire(watched, entry, alive[0])
    // The election lags behind gossip, so a taken address stays in the meantime.
    const isKept = entry?.state === "taken" && this.#context.config.liveness
    if (leader !== undefined || !isKept) this.#release(ip, entry, leader)
  }

  onPeerChange({ name, isSilent, hasBeenSilent }: MonitoredPeer): void {
    const wasHolder = !isSilent && this.holders.delete(name)
    if (wasHolder || this.dependsOn(name) || this.#dependencies.size === 0) this.evaluateAll()
    if (isSilent) return
    // A peer that is back may answer for the same addresses. If all nodes asked each new peer, they would swamp it.
    const wasAway = hasBeenSilent || this.#context.members.get(name)?.state !== "alive"
    for (const [ip, entry] of this.table.entries)
      if (isAnswering(entry) && (wasAway || entry.state !== "own")) this.query(name, ip)
  }

  /** Handles another speaker's announcement. Its ack decides which node yields. Without heartbeats, the rank does. */
  onAnnouncement(ip: Ip, name: string, mac: string): void {
    const [watched, entry] = this.table.get(ip)
    this.table.announcers.set(ip, { name, sinceMs: -Infinity })
    if (watched === undefined || !this.#context.config.liveness) return
    // This node may still be elected, and would otherwise pull the clients away from a node that knows more.
    if (entry?.state === "standing-in" && entry.owner !== name && this.isPresent(name)) this.#waitFor(name, ip)
    if (entry?.state === "standing-in") this.evaluate(ip)
    if (this.holders.has(name)) this.holders.add(name, ip, mac)
    const isResponsive = this.#detector.peers.get(name)?.isResponsive === true
    // The holder is about to stop, and this node would then take the address from its successor.
    if (entry?.state === "yielded" && entry.holder !== name && isResponsive)
      return this.#waitFor(name, ip, {
        earlier: [entry.holder, ...(entry.earlier ?? []).filter((each) => each !== name)],
      })
    if (!isActive(entry)) return
    this.query(name, ip)
    this.#detector.probe(name)
    // The address may have just moved. A repeat before the ack would pull the clients back.
    if (isResponsive) return this.#context.host.announce(ip, "later")
    if (!watched.ahead.includes(name)) return
    this.#yield(ip, name, mac, true)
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
    return next.map((ip) => this.table.getClaim(ip, name))
  }

  /** Handles the queries of a ping, and returns the answers. */
  buildAckPayload(ping: Heartbeat): readonly HeartbeatAddressState[] {
    return ping.addresses.map((theirs) => {
      this.#onQuery(ping, theirs)
      return this.table.getClaim(theirs.ip, ping.from)
    })
  }

  #onQuery({ from, mac }: Sender, { ip, precedence, claimedMs = 0 }: HeartbeatAddressState): void {
    const entry = this.table.entries.get(ip)
    if (!isActive(entry)) return
    if (precedence === "not-announcing") {
      // The sender has yielded, but still elects itself. It may be unable to report that.
      if (claimedMs !== 0) this.#reportStale(ip, entry, from)
    } else if (this.#isHeld && entry.isQuiet === true) {
      // The sender has replaced this node, and keeps the clients.
      this.#yield(ip, from, mac, true)
      // Further pings may name more addresses, whose clients a burst would pull back.
      this.#extendQuiet()
    } else if (precedence === "stopped-announcing") {
      // Clients may still use the sender's MAC. They do if it has announced last.
      this.reannounce(ip, this.table.announcers.get(ip)?.name === from ? minPingIntervalMs : burstMs)
    } else {
      // A ping can be replayed, so this node waits for an ack before it yields.
      this.query(from, ip)
      // A busy segment could put the question off until both nodes have announced.
      if (entry.isQuiet === true) this.#detector.probe(from)
    }
  }

  #reportStale(ip: Ip, entry: Active | Handover, node: string): void {
    const { host, members } = this.#context
    // A node that gossip lists as dead shows a split brain instead.
    if (entry.staleNodes?.includes(node) === true || members.get(node)?.state !== "alive") return
    entry.staleNodes = [...(entry.staleNodes ?? []), node]
    host.report({ kind: "stale-view", ip, node })
  }

  onAck(ack: Heartbeat): void {
    const { from, addresses } = ack
    for (const theirs of addresses)
      if (this.#onAnswer(ack, theirs) === "settled") this.queries.get(from)?.delete(theirs.ip)
    if (this.queries.get(from)?.size === 0) this.queries.delete(from)
  }

  #onAnswer(ack: Heartbeat, theirs: HeartbeatAddressState): QueryOutcome {
    const [{ from, mac }, { ip, precedence }] = [ack, theirs]
    const [watched, entry] = this.table.get(ip)
    if (watched === undefined) return "settled"
    const isAnnounced = precedence !== "not-announcing" && precedence !== "stopped-announcing"
    if (isActive(entry)) {
      this.#contest(entry, ack, theirs)
      // The winner asks again too, because a claim can change while an ack is under way.
      return isAnnounced ? "ask-again" : "settled"
    }
    if (entry?.state === "handing-over") {
      // Only a later ping tells the successor that this node has stopped, so that it fetches the clients.
      if (ack.sentMs < entry.sinceMs) return "ask-again"
      // Each of two nodes can be waiting for the other.
      const hasLost = theirs.claimedMs !== undefined && !this.#wins(from, theirs)
      // A stand-in shows that another node has the clients.
      const isAnswered = isAnnounced || hasLost || theirs.claimedMs === 0
      if (!isAnswered) return this.#awaitSuccessor(watched, entry, from)
      this.onSuccessor(ip, from, mac)
      return "settled"
    }
    // An earlier holder's "no" would otherwise pull the clients away from the present one.
    if (entry?.state !== "yielded" || entry.holder !== from) return "settled"
    // A holder that has lost the API server may have lost its Pod too, and would never stop.
    const isOutdated = precedence === "may-rank-above-peer" && this.table.getRank(ip, from) === "ranks-above-peer"
    // The holder has not yet heard of this node's hold-down.
    if (this.#isHeld && precedence !== "not-announcing") return "ask-again"
    // The holder stands in, so the clients can stay with the owner.
    if (theirs.claimedMs === 0) return "ask-again"
    if (isAnnounced && !isOutdated) {
      this.#reportSplit(watched, entry, mac)
      return "ask-again"
    }
    // Both nodes find the leader dead at the same moment, so the holder's first "no" may cross its own takeover.
    if (this.#context.host.nowMs() - entry.sinceMs < minAckTimeoutMs) return "ask-again"
    // The holder may have lost to the one before it. Two nodes would otherwise challenge that one in turn, for ever.
    const [next, ...earlier] = entry.earlier?.filter((name) => this.isPresent(name)) ?? []
    if (next !== undefined) {
      this.#waitFor(next, ip, { earlier })
      return "settled"
    }
    // A holder that has answered for a while may be giving way to a higher rank that is back, so all are asked again.
    const firstIndex = entry.isReported === true ? 0 : watched.ahead.indexOf(from)
    this.#succeed(
      watched,
      from,
      watched.ahead.filter((name, i) => i >= firstIndex && name !== from),
    )
    return "settled"
  }

  /** Handles an ack of a node that has not taken over. */
  #awaitSuccessor({ ip, elsewhere }: RankedAddress, entry: Handover, from: string): QueryOutcome {
    if (from !== entry.to || entry.successor !== undefined) return "settled"
    const isOverdue = this.#context.host.nowMs() - entry.sinceMs >= handoverTimeoutMs
    if (isOverdue && elsewhere?.includes(from) !== true) this.#reportStale(ip, entry, from)
    return "ask-again"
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
    this.table.announcers.set(ip, { name: this.#context.config.self, sinceMs: -Infinity })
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
    // Gossip may still call higher ranks dead that have answered by now. The last announcer has been asked already.
    for (const [ip, entry] of this.table.entries) {
      const watched = this.table.ranks.get(ip)
      if (watched !== undefined && isActive(entry) && entry.isQuiet === true)
        this.#succeed(watched, undefined, watched.ahead)
    }
  }

  #endHandovers(nowMs: number): void {
    const { host } = this.#context
    this.#dueMs = Infinity
    for (const [ip, entry] of this.table.entries) {
      if (entry.state !== "handing-over") continue
      if (nowMs >= entry.endMs && this.#expectsSuccessor(ip, entry)) entry.endMs = nowMs + handoverTimeoutMs
      if (nowMs < entry.endMs) this.#dueMs = Math.min(this.#dueMs, entry.endMs)
      else {
        this.table.set(ip, undefined)
        if (entry.returnsTo !== undefined) this.#reportYield(ip, entry.returnsTo, entry.successor?.mac ?? "")
        else host.report({ kind: "handed-over", ip, afterMs: nowMs - entry.sinceMs, ...entry.successor })
      }
    }
  }

  /**
   * Returns true if this node would hear its successor take over. Giving up could then leave nobody to answer, because
   * a successor that has missed the news waits for this node, also when it returns from a fault.
   */
  #expectsSuccessor(ip: Ip, { to, successor }: Handover): boolean {
    const { config, members } = this.#context
    const { ahead = [], elsewhere = [] } = this.table.ranks.get(ip) ?? {}
    if (successor !== undefined || !config.liveness) return false
    if (to !== undefined) return this.#isReachable(to) && !elsewhere.includes(to)
    return ahead.some((name) => (members.get(name)?.state ?? "left") !== "left")
  }

  /** Watches a node that gossip lists as alive. Returns false if heartbeats overrule gossip. */
  #isUp(name: string, { ip, elsewhere }: RankedAddress, answers: boolean): boolean {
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
    if (answers && peer.phase === "failed") return false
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
      // A holder that has won a comparison would win it again, and the clients would move twice.
      const mayKeep = this.#isHeld || !entry.isProvisional || watched.ahead.includes(holder)
      if (!mayKeep || !this.isPresent(holder)) return this.#succeed(watched, holder)
      // Its heartbeats may have returned only now. The query also makes its failure matter to this node.
      this.query(holder, ip)
      return this.table.set(ip, entry)
    }
    const state = role === "own" ? "own" : "taken"
    const competitor = this.#findCompetitor(ip)
    if (entry.state === state && entry.competitor === competitor) return
    this.table.set(ip, { state, announcedMs: this.#context.host.nowMs(), competitor })
    // MetalLB would announce now, and the first announcements may have been lost.
    if (entry.state === "taken") this.#context.host.announce(ip, "burst")
  }

  /** Lists the nodes that may have the clients. The last to announce can rank lower, and still be elected where gossip is split. */
  #listRivals({ ip, ahead }: RankedAddress): readonly string[] {
    const announcer = this.table.announcers.get(ip)?.name
    return announcer === undefined ? ahead : [announcer, ...ahead]
  }

  /** Starts answering, unless one of the nodes in `unasked` is present although gossip calls it dead. */
  #succeed(watched: RankedAddress, from: string | undefined, unasked = this.#listRivals(watched)): void {
    const { ip, role } = watched
    const { host, members } = this.#context
    const holder = unasked.find((name) => members.get(name)?.state === "dead" && this.isPresent(name))
    if (holder !== undefined) {
      this.#waitFor(holder, ip)
      return this.#detector.probe(holder)
    }
    const state = role === "own" ? "own" : "taken"
    this.table.set(ip, { state, announcedMs: host.nowMs(), competitor: this.#findCompetitor(ip) })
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
  #release(ip: Ip, entry: Entry | undefined, to: string | undefined): void {
    if (entry === undefined) return
    if (!isAnswering(entry) || (to !== undefined && !this.#needsHandover(ip, to))) return this.table.set(ip, undefined)
    const sinceMs = this.#context.host.nowMs()
    const returnsTo = entry.state === "taken" && this.table.ranks.get(ip)?.role === "standby" ? to : undefined
    const next: Handover =
      entry.state === "handing-over"
        ? { ...entry, to }
        : { state: "handing-over", sinceMs, to, endMs: sinceMs + handoverTimeoutMs, returnsTo }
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

  /** Handles an ack about an address that this node announces. If the peer does so too, the weaker claim yields. */
  #contest(entry: Active, { from, mac }: Sender, theirs: HeartbeatAddressState): void {
    const [{ host, members }, { ip }] = [this.#context, theirs]
    const nowMs = host.nowMs()
    if (this.#wins(from, theirs)) {
      if (entry.competitor?.name === from) this.table.set(ip, { ...entry, competitor: undefined })
      return
    }
    const isTie = theirs.precedence === this.table.getRank(ip, from)
    const { competitor = { name: from, sinceMs: nowMs } } = entry
    if (isTie && entry.competitor === undefined) host.report({ kind: "contested", ip, by: from, mac, defended: false })
    // In each ordinary move the views differ for a moment. It should end as a handover, which a drain waits for.
    const mayBeMove = isTie && members.get(from)?.state === "alive" && nowMs - competitor.sinceMs < gossipConvergenceMs
    if (mayBeMove) this.table.set(ip, { ...entry, competitor })
    else this.#yield(ip, from, mac)
  }

  #findCompetitor(ip: Ip): Active["competitor"] {
    const entry = this.table.entries.get(ip)
    return isActive(entry) && this.isPresent(entry.competitor?.name ?? "") ? entry.competitor : undefined
  }

  #wins(peer: string, theirs: HeartbeatAddressState): boolean {
    const ours = this.table.getClaim(theirs.ip, peer)
    return isStronger({ ...ours, from: this.#context.config.self }, { ...theirs, from: peer })
  }

  #yield(ip: Ip, holder: string, mac: string, isProvisional = false): void {
    this.#waitFor(holder, ip, { isProvisional })
    this.#reportYield(ip, holder, mac)
  }

  #waitFor(holder: string, ip: Ip, details: Pick<Yielded, "isProvisional" | "earlier"> = {}): void {
    this.table.set(ip, { state: "yielded", holder, sinceMs: this.#context.host.nowMs(), ...details })
    this.query(holder, ip)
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

  #reportSplit({ ip, role }: RankedAddress, entry: Yielded, mac: string): void {
    const { host, counts, members } = this.#context
    if (entry.isReported === true || this.#isHeld || host.nowMs() - entry.sinceMs < 1.5 * gossipConvergenceMs) return
    entry.isReported = true
    entry.earlier = []
    if (role !== "own" || members.get(entry.holder)?.state === "alive") return
    counts.splits++
    host.report({ kind: "split-brain", ip, node: entry.holder, mac })
  }
}
