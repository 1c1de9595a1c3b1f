import type { Ip } from "../../protocols/ip.ts"
import type { FailureDetector } from "./detector.ts"
import type { AddressOwnership } from "./ownership.ts"
import { defendIntervalMs, pauseToleranceMs } from "./settings.ts"
import type { AddressClaim, SegmentContext } from "./state.ts"

/** An address conflict: another host has recently claimed one of this node's addresses in an ARP or NDP packet. */
interface Dispute {
  /**
   * The ARP or NDP packet in which another host claimed this node's address.
   * Undefined once the packet has been handled.
   */
  claim: AddressClaim | undefined
  dueMs: number
  defendedMs: number
  reportedMs: number
  /** The number of times that this node has tried to defend the address against another speaker by announcing it again. */
  defences: number
}

/**
 * How long to wait before reacting when another speaker announces this node's address.
 * The address may have just moved there.
 */
const graceMs = 150
/** The minimum time between this node's attempts to win an address back from another speaker by gratuitous ARP or NDP. */
const minDefenceIntervalMs = 500
/** The maximum number of times that this node announces an address again during one conflict with another speaker. */
const maxDefences = 16
/**
 * After this node has given up an address because of a conflict, it resumes once no other host has claimed the address
 * for this long.
 */
const ceaseMs = 60_000
const lookupValidMs = 60_000

/**
 * Handles ARP and NDP packets in which another host claims an address of this node. Such packets can divert traffic, because
 * clients use the MAC from the latest one.
 */
export class ConflictHandler {
  dueMs = Infinity
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #ownership: AddressOwnership
  readonly #disputes = new Map<Ip, Dispute>()
  /** ARP or NDP lookups for the gossip members that do not publish their MACs. The key is the member's IP address. */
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
    // Do not treat an ordinary ARP or NDP reply from a speaker's node as a conflict.
    // A switch or the node's kernel may have sent it.
    if (name !== undefined && !gratuitous) return this.#onReply(ip, name)
    if (name !== undefined) this.#onAnnouncement(ip, name)
    if (gratuitous) this.#ownership.onSuccessor(ip, name, mac)
    if (!this.#ownership.isAnnounced(ip) && this.#ownership.getState(ip) !== "ceased") return
    const dispute = this.#disputes.get(ip) ?? createDispute()
    if (dispute.claim !== undefined) return
    const nowMs = this.#context.host.nowMs()
    const isUnresponsive = name !== undefined && this.#detector.peers.get(name)?.cause !== undefined
    const isUrgent = isUnresponsive && (this.#ownership.getState(ip) === "taken" || !this.#isAhead(name, ip))
    // Choose how long to wait before defending the address that another host has claimed by ARP or NDP.
    // Wait only 10 ms if that host is unknown, or is a speaker that has stopped answering heartbeats.
    // If that speaker ranks higher in the election, the short wait applies only after this node has taken over.
    // A gratuitous ARP is two packets (request and reply), and the 10 ms let one defense cover both.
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

  /** Handles an ARP or NDP reply from a node that was declared down. The reply can cancel the takeover of its addresses. */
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
    // This node declared the peer down and took over its address, but the peer still announces it, so it is running.
    // If none of its heartbeats has arrived recently, assume that the network drops them, and cancel the takeover.
    if (
      isReplaced &&
      !peer.isFiltered &&
      // Require that the peer has been silent for a while before blaming the network for dropping its heartbeats.
      // If its heartbeats arrive but it answers no pings, it cannot receive packets, so it still counts as down.
      this.#context.host.nowMs() - peer.lastSeenMs > pauseToleranceMs
    ) {
      peer.isFiltered = true
      // This peer's heartbeats do not arrive. So use TCP probes to notice if its node fails.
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

  /** Handles another speaker's announcement of an address that this node holds. Defends the address by announcing it again. */
  #onContest(dispute: Dispute, { ip, mac }: AddressClaim, by: string, nowMs: number): void {
    const { host, counts, members } = this.#context
    // True if the other speaker ranks higher in the election, and none of its heartbeats has arrived.
    // Without heartbeats, rank alone settles the conflict.
    const isOutranked = this.#isAhead(by, ip) && this.#detector.peers.get(by)?.mac === undefined
    // True if the other speaker ranks higher in the election and seems to have just restarted.
    // It left gossip when it shut down. It now announces the address, so it is running again but has not yet rejoined.
    const hasRestarted = this.#isAhead(by, ip) && members.get(by)?.state === "left"
    // Announce the address again, unless the other speaker should keep it.
    // If both kept announcing, clients would switch back and forth.
    const defended = !isOutranked && !hasRestarted && dispute.defences++ < maxDefences
    counts.contests++
    if (defended) {
      dispute.defendedMs = nowMs
      this.#ownership.reclaim(ip)
    }
    if (nowMs - dispute.reportedMs < defendIntervalMs) return
    dispute.reportedMs = nowMs
    host.report({ kind: "contested", ip, by, mac, defended })
    // The other speaker is evidently running. If gossip lists it as dead, gossip is partitioned (a split brain).
    if ((members.get(by)?.state ?? "dead") !== "dead") return
    // Do not report a split brain if the other speaker ranks higher in the election and its heartbeats have arrived.
    // Such a speaker may have just restarted and taken its address back. Gossip lists it as dead until it rejoins.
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

  /**
   * Sends ARP or NDP requests to learn the MACs of gossip members that publish none. Returns true while replies may still
   * arrive.
   */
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
