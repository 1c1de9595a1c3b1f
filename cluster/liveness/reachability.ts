import { setLruEntry } from "../../common/collections.ts"
import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { isActive } from "./address-state.ts"
import { mayHaveClients } from "./claims.ts"
import type { AddressOwnership } from "./ownership.ts"
import { maxAgeMs, monitorsPerNode } from "./settings.ts"
import type { SegmentContext } from "./state.ts"

/** The results of the test ARP and NDP requests that this node sends for other nodes' Service addresses. */
export interface ReachabilityResult {
  /** The Service addresses that get no ARP or NDP reply although their node is up. Each value is the node's name. */
  readonly addresses: ReadonlyMap<Ip, string>
  /** The nodes that reply to this node's test ARP or NDP requests. */
  readonly responsive: ReadonlySet<string>
}

/** An address is reported as unreachable after this many unanswered ARP or NDP requests over at least `reportAfterMs`. */
const minMisses = 4
const reportAfterMs = 20_000
const maxUnanswered = 1024

/** A speaker whose replies this node tests. */
interface Subject {
  /** When it last named one of its Service addresses in an ack. */
  sampledMs: number
  requests: number
  /** The requests since its last reply. */
  misses: number
  readonly unanswered: Map<Ip, { readonly sinceMs: number; readonly misses: number }>
  /** The address of the last request. */
  asked?: Ip | undefined
  readonly repliedMs: Partial<Record<IpFamily, number>>
}

/** A speaker that tests this node's replies. */
interface Monitor {
  readonly mac: string
  /** What this node names to it next, and when. */
  readonly ips: Iterator<Ip, undefined>
  readonly dueMs: number
  /** The last sample, until a request arrives. */
  awaited: Ip | undefined
}

/**
 * Detects switches that drop ARP or NDP for Service addresses. Two monitors ask for the addresses that a speaker names. A switch
 * may drop only their requests, as for a sender of 0.0.0.0, so the speaker tells them when one has not arrived.
 */
export class ReachabilityChecker {
  readonly #context: SegmentContext
  readonly #ownership: AddressOwnership
  readonly #monitors = new Map<string, Monitor>()
  readonly #subjects = new Map<string, Subject>()

  constructor(context: SegmentContext, ownership: AddressOwnership) {
    this.#context = context
    this.#ownership = ownership
  }

  get result(): ReachabilityResult {
    const nowMs = this.#context.host.nowMs()
    const [addresses, responsive] = [new Map<Ip, string>(), new Set<string>()]
    for (const [name, subject] of this.#subjects) {
      if (nowMs - subject.sampledMs > reportAfterMs) continue
      const isSilent = subject.misses >= minMisses
      if (!isSilent && (this.#hasReplied(subject, "ipv4") || this.#hasReplied(subject, "ipv6"))) responsive.add(name)
      for (const [ip, { sinceMs, misses }] of subject.unanswered)
        if (nowMs - sinceMs >= reportAfterMs && (isSilent || misses >= minMisses)) addresses.set(ip, name)
    }
    return { addresses, responsive }
  }

  /** Picks one of this node's Service addresses for a monitor to test. Undefined if no test is due. */
  takeSample({ from, mac }: Heartbeat): Pick<Heartbeat, "sample" | "missed"> | undefined {
    const { host } = this.#context
    const known = this.#monitors.get(from)
    if (host.nowMs() < (known?.dueMs ?? 0)) return undefined
    let ips = known?.ips ?? this.#ownership.table.listActive()
    const sample = ips.next().value ?? (ips = this.#ownership.table.listActive()).next().value
    if (sample === undefined) return undefined
    setLruEntry(this.#monitors, from, { mac, ips, dueMs: host.reserveCheckMs(), awaited: sample }, monitorsPerNode)
    if (known?.awaited === undefined) return { sample }
    const isDeaf = host.nowMs() - host.askedMs(getIpFamily(known.awaited)) > reportAfterMs
    return { sample, missed: isDeaf ? "deaf" : "lost" }
  }

  /** Handles a request that this node has answered. */
  onRequest(mac: string): void {
    for (const monitor of this.#monitors.values()) if (monitor.mac === mac) monitor.awaited = undefined
  }

  onAck({ from, mac, sample, missed, addresses }: Heartbeat): void {
    const { host } = this.#context
    const nowMs = host.nowMs()
    const known = this.#subjects.get(from)
    for (const claim of addresses) if (!mayHaveClients(claim)) known?.unanswered.delete(claim.ip)
    if (sample === undefined) return
    const isCurrent = known !== undefined && nowMs - known.sampledMs <= reportAfterMs
    const subject = isCurrent ? known : createSubject()
    setLruEntry(this.#subjects, from, subject, monitorsPerNode)
    subject.sampledMs = nowMs
    if (missed !== undefined) this.#excuse(subject, mac, missed)
    // Two nodes that get no ARP or NDP from each other have no other sign that both answer.
    if (isActive(this.#ownership.table.get(sample))) this.#ownership.query(from, sample)

    const { unanswered } = subject
    const [oldest = sample] = unanswered.keys()
    // The oldest address without a reply takes turns with the new one. After several misses, all may be unreachable.
    const ip = subject.requests++ % 2 === 0 && subject.misses < minMisses ? oldest : sample
    const { sinceMs = nowMs, misses = 0 } = unanswered.get(ip) ?? {}
    subject.asked = host.resolve(ip, misses === 0 ? mac : undefined) === "sent" ? ip : undefined
    if (subject.asked === undefined) return
    subject.misses++
    // An address that gets no ARP or NDP reply may simply have moved. So ask the speaker whether it still announces it.
    if (unanswered.has(oldest)) this.#ownership.query(from, oldest)
    unanswered.delete(ip)
    if (unanswered.size >= maxUnanswered) unanswered.delete(oldest)
    unanswered.set(ip, { sinceMs, misses: misses + 1 })
  }

  /**
   * Takes back the last miss. A deaf node keeps it if this one's requests reach others, or if it has missed a broadcast that
   * this one got, because the clients' requests are then lost too. A multicast need not reach both.
   */
  #excuse(subject: Subject, mac: string, missed: NonNullable<Heartbeat["missed"]>): void {
    const { host } = this.#context
    const { asked, unanswered } = subject
    if (asked === undefined) return
    const family = getIpFamily(asked)
    const replies = (other: Subject) => other !== subject && this.#hasReplied(other, family)
    const hasMissedOne = family === "ipv4" && host.nowMs() - host.broadcastMs(mac) < reportAfterMs - maxAgeMs
    if (missed === "deaf" && (hasMissedOne || this.#subjects.values().some(replies))) return
    if (unanswered.delete(asked)) subject.misses = Math.max(0, subject.misses - 1)
  }

  #hasReplied({ repliedMs }: Subject, family: IpFamily): boolean {
    return this.#context.host.nowMs() - (repliedMs[family] ?? -Infinity) <= reportAfterMs
  }

  onClaim(ip: Ip): void {
    for (const subject of this.#subjects.values()) {
      if (!subject.unanswered.delete(ip)) continue
      if (subject.misses > minMisses) subject.unanswered.clear()
      subject.misses = 0
      subject.repliedMs[getIpFamily(ip)] = this.#context.host.nowMs()
    }
  }

  /** Forgets whether the node `name` answers ARP and NDP for its addresses. Call it when the node fails or restarts. */
  forget(name: string): void {
    this.#subjects.delete(name)
  }
}

const createSubject = (): Subject => ({ sampledMs: 0, requests: 0, misses: 0, unanswered: new Map(), repliedMs: {} })
