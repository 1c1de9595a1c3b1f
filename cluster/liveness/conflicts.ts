import type { Ip } from "../../protocols/ip.ts"
import type { FailureDetector } from "./detector.ts"
import type { AddressOwnership } from "./ownership.ts"
import { defendIntervalMs, pauseToleranceMs } from "./settings.ts"
import type { AddressClaim, SegmentContext } from "./state.ts"

/** Recent claims by other hosts for one address of this node. */
interface Dispute {
  /** The claim that is handled at `dueMs`. If there is none, the dispute ends at `dueMs`. */
  claim: AddressClaim | undefined
  dueMs: number
  defendedMs: number
  reportedMs: number
  /** The number of announcements with which this node has defended the address against other members. */
  defences: number
}

/**
 * The delay before a member's claim is handled. An update that explains it, such as a drain, may reach this node a
 * moment later.
 */
const graceMs = 150
/** The minimum time between two defences of an address against another member. They stop after `maxDefences`. */
const minDefenceIntervalMs = 500
const maxDefences = 16
/** The time for which a conflicting host must be silent before this node answers again, with the policy `cease`. */
const ceaseMs = 60_000
const lookupValidMs = 60_000

/**
 * Handles ARP and NDP packets in which other hosts claim an address. Such claims never show that a node is alive, but
 * clients follow the last one.
 */
export class ConflictHandler {
  dueMs = Infinity
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #ownership: AddressOwnership
  readonly #disputes = new Map<Ip, Dispute>()
  /** The ARP or NDP lookups for members that publish no MACs, by node address. */
  readonly #lookups = new Map<Ip, { readonly name: string; readonly sentMs: number; mac?: string }>()
  /** A cache of member names by MAC, built on demand. */
  #names: Map<string, string> | undefined

  constructor(context: SegmentContext, detector: FailureDetector, ownership: AddressOwnership) {
    this.#context = context
    this.#detector = detector
    this.#ownership = ownership
  }

  /** Clears the cache of member names by MAC. Call it when the members change. */
  invalidate(): void {
    this.#names = undefined
    for (const [ip, { name }] of this.#lookups)
      if (this.#context.members.get(name)?.address !== ip) this.#lookups.delete(ip)
  }

  onClaim(claim: AddressClaim): void {
    const { ip, mac, gratuitous } = claim
    const lookup = this.#lookups.get(ip)
    if (lookup !== undefined && lookup.mac !== mac) {
      lookup.mac = mac
      this.#names = undefined
    }
    if (this.#ownership.getState(ip) === undefined) return
    const name = this.#findMemberName(mac)
    // A switch or a kernel can reply in a member's name. Only a speaker announces.
    if (name !== undefined && !gratuitous) return this.#onReply(ip, name)
    if (name !== undefined) this.#onAnnouncement(ip, name)
    if (gratuitous) this.#ownership.onSuccessor(ip, name, mac)
    if (!this.#ownership.isAnnounced(ip) && this.#ownership.getState(ip) !== "ceased") return
    const dispute = this.#disputes.get(ip) ?? createDispute()
    if (dispute.claim !== undefined) return
    const nowMs = this.#context.host.nowMs()
    // A member that cannot receive will not yield. The short delay merges the two frames of an ARP announcement.
    const isUnresponsive = name !== undefined && this.#detector.peers.get(name)?.cause !== undefined
    const isUrgent = isUnresponsive && (this.#ownership.getState(ip) === "taken" || !this.#isAhead(name, ip))
    const delayMs = name === undefined || isUrgent ? 10 : graceMs
    dispute.claim = claim
    dispute.dueMs = Math.max(nowMs + delayMs, name === undefined ? 0 : dispute.defendedMs + minDefenceIntervalMs)
    this.#disputes.set(ip, dispute)
    this.dueMs = Math.min(this.dueMs, dispute.dueMs)
  }

  tick(): void {
    const nowMs = this.#context.host.nowMs()
    if (nowMs < this.dueMs) return
    this.dueMs = Infinity
    for (const [ip, dispute] of this.#disputes) {
      if (nowMs >= dispute.dueMs) {
        if (dispute.claim === undefined) {
          this.#disputes.delete(ip)
          this.#ownership.setCeased(ip, false)
          continue
        }
        this.#resolve(dispute, dispute.claim, nowMs)
      }
      this.dueMs = Math.min(this.dueMs, dispute.dueMs)
    }
  }

  /** Stops covering for a node that forwards traffic, if requests are answered in its name. */
  #onReply(ip: Ip, name: string): void {
    const { peers, forwarding } = this.#detector
    const peer = peers.get(name)
    if (peer === undefined || !forwarding.has(peer) || this.#ownership.getState(ip) !== "covering") return
    peer.isFiltered = true
    this.#ownership.evaluateAll()
  }

  #onAnnouncement(ip: Ip, name: string): void {
    const peer = this.#detector.peers.get(name)
    const isReplaced = peer?.failure !== undefined && this.#isAhead(name, ip) && this.#ownership.isTakenOver(ip)
    // A peer that still pings, but never acks, cannot receive.
    if (isReplaced && !peer.isFiltered && this.#context.host.nowMs() - peer.lastSeenMs > pauseToleranceMs) {
      peer.isFiltered = true
      // A layer 2 thread that has just restarted also announces before its first heartbeat. It may fail again.
      this.#detector.forwarding.track(peer)
      this.#ownership.evaluateAll()
    }
    if (this.#ownership.isAnnounced(ip)) this.#ownership.query(name, ip)
    this.#detector.probe(name)
  }

  #resolve(dispute: Dispute, claim: AddressClaim, nowMs: number): void {
    const { ip, mac, gratuitous } = claim
    const name = this.#findMemberName(mac)
    if (gratuitous) this.#ownership.onSuccessor(ip, name, mac)
    if (name === undefined && this.#lookUpMembers(nowMs)) {
      dispute.dueMs = nowMs + graceMs
      return
    }
    if (this.#ownership.isAnnounced(ip)) {
      if (name === undefined) this.#onConflict(dispute, claim, nowMs)
      else if (gratuitous && this.#context.config.liveness) this.#onContest(dispute, claim, name, nowMs)
    }
    dispute.claim = undefined
    dispute.dueMs = nowMs + (this.#ownership.getState(ip) === "ceased" ? ceaseMs : defendIntervalMs)
  }

  /** Announces an address again that this node keeps and another member has announced. */
  #onContest(dispute: Dispute, { ip, mac }: AddressClaim, by: string, nowMs: number): void {
    const { host, counts, members } = this.#context
    // Without heartbeats between the two nodes, the better candidate announces last.
    const isOutranked = this.#isAhead(by, ip) && this.#detector.peers.get(by)?.mac === undefined
    const defended = !isOutranked && dispute.defences++ < maxDefences
    counts.contests++
    if (defended) {
      dispute.defendedMs = nowMs
      this.#ownership.reclaim(ip)
    }
    if (nowMs - dispute.reportedMs < defendIntervalMs) return
    dispute.reportedMs = nowMs
    host.report({ kind: "contested", ip, by, mac, defended })
    if ((members.get(by)?.state ?? "dead") !== "dead") return
    // A better candidate may just have restarted. If the split lasts, this node yields and reports it then.
    if (this.#isAhead(by, ip) && !isOutranked) return
    counts.splits++
    host.report({ kind: "split-brain", ip, node: by, mac })
  }

  /** Handles a host outside the cluster that uses the address (RFC 5227 §2.4). */
  #onConflict(dispute: Dispute, { ip, mac }: AddressClaim, nowMs: number): void {
    const { host, counts, config } = this.#context
    counts.conflicts++
    if (nowMs - dispute.defendedMs >= defendIntervalMs || dispute.defences > 0) {
      dispute.defendedMs = nowMs
      dispute.defences = 0
      host.announce(ip, "once")
      host.report({ kind: "conflict", ip, mac, answer: "defended" })
    } else if (config.conflictPolicy === "cease") {
      this.#ownership.setCeased(ip, true)
      host.report({ kind: "conflict", ip, mac, answer: "ceased" })
    }
  }

  /** Resolves the node addresses of members without known MACs. Returns true while replies may still arrive. */
  #lookUpMembers(nowMs: number): boolean {
    let isPending = false
    for (const { name, address, macs } of this.#context.members.values()) {
      const { mac = this.#detector.peers.get(name)?.mac, sentMs = -Infinity } = this.#lookups.get(address) ?? {}
      if (macs.length > 0 || mac !== undefined) continue
      const isExpired = nowMs - sentMs > lookupValidMs + 1000 * this.#lookups.size
      if (isExpired && this.#context.host.resolve(address, undefined) === "limited") return true
      if (isExpired) this.#lookups.set(address, { name, sentMs: nowMs })
      isPending ||= isExpired || nowMs - sentMs < graceMs
    }
    return isPending
  }

  #isAhead(name: string, ip: Ip): boolean {
    return this.#ownership.table.get(ip)?.ahead.includes(name) === true
  }

  #findMemberName(mac: string): string | undefined {
    const { members } = this.#context
    this.#names ??= new Map([
      ...this.#lookups.values().map((lookup) => [lookup.mac ?? "", lookup.name] as const),
      ...members.values().flatMap(({ name, macs }) => macs.map((each) => [each, name] as const)),
    ])
    return this.#names.get(mac) ?? this.#detector.peers.values().find((peer) => peer.mac === mac)?.name
  }
}

const createDispute = (): Dispute => ({
  claim: undefined,
  dueMs: 0,
  defendedMs: -Infinity,
  reportedMs: -Infinity,
  defences: 0,
})
