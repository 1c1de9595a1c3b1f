import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressOwnership } from "./ownership.ts"
import type { SegmentContext } from "./state.ts"

/** The results of the reachability check on one segment. */
export interface ReachabilityResult {
  /** Addresses whose owner answers heartbeats but not ARP or NDP, each with the owner's name. */
  readonly addresses: ReadonlyMap<Ip, string>
  /** Members whose replies arrive on this segment. */
  readonly responsive: ReadonlySet<string>
}

/** The number of unanswered requests after which an address is reported. They must span at least `reportAfterMs`. */
const minMisses = 4
const reportAfterMs = 20_000
const maxUnanswered = 1024

/**
 * Finds switches that drop ARP or NDP for service addresses. Once a second, a node names one of its addresses in an ack
 * to its first monitor, which then requests it. The result is reported to users and moves no address.
 */
export class ReachabilityChecker {
  readonly #context: SegmentContext
  readonly #ownership: AddressOwnership
  #samples: Iterator<Ip, undefined> | undefined
  #nextSampleMs = 0
  /** The node whose addresses this node checks, and the counts of its requests. */
  #subject: { readonly name: string; sampledMs: number; requests: number; misses: number } | undefined
  readonly #unanswered = new Map<Ip, { readonly sinceMs: number; readonly misses: number }>()

  constructor(context: SegmentContext, ownership: AddressOwnership) {
    this.#context = context
    this.#ownership = ownership
  }

  get result(): ReachabilityResult {
    const nowMs = this.#context.host.nowMs()
    const subject = this.#subject
    if (subject === undefined || nowMs - subject.sampledMs > reportAfterMs)
      return { addresses: new Map(), responsive: new Set() }
    const isSilent = subject.misses >= minMisses
    const lost = this.#unanswered
      .entries()
      .filter(([, { sinceMs, misses }]) => nowMs - sinceMs >= reportAfterMs && (isSilent || misses >= minMisses))
    return {
      addresses: new Map(lost.map(([ip]) => [ip, subject.name])),
      responsive: new Set(isSilent ? [] : [subject.name]),
    }
  }

  /** Returns the next address that this node asks its monitor to check, if a check is due. */
  takeSample(): Ip | undefined {
    const { host } = this.#context
    if (host.nowMs() < this.#nextSampleMs) return undefined
    const ip = this.#samples?.next().value ?? (this.#samples = this.#ownership.listAnnounced()).next().value
    if (ip !== undefined) this.#nextSampleMs = host.reserveCheckMs()
    return ip
  }

  onAck({ from, mac, sample, addresses }: Heartbeat): void {
    const { host } = this.#context
    for (const { ip, precedence } of from === this.#subject?.name ? addresses : [])
      if (precedence === "none") this.#unanswered.delete(ip)
    if (sample === undefined) return
    if (this.#subject?.name !== from) {
      this.#subject = { name: from, sampledMs: 0, requests: 0, misses: 0 }
      this.#unanswered.clear()
    }
    const subject = this.#subject
    subject.sampledMs = host.nowMs()
    // While other addresses answer, every second request repeats an unanswered one.
    const [oldest = sample] = this.#unanswered.keys()
    const ip = subject.requests++ % 2 === 0 && subject.misses < minMisses ? oldest : sample
    const { sinceMs = host.nowMs(), misses = 0 } = this.#unanswered.get(ip) ?? {}
    if (host.resolve(ip, misses === 0 ? mac : undefined) !== "sent") return
    subject.misses++
    // The checked node may no longer have the address.
    if (this.#unanswered.has(oldest)) this.#ownership.query(from, oldest)
    this.#unanswered.delete(ip)
    if (this.#unanswered.size >= maxUnanswered) this.#unanswered.delete(oldest)
    this.#unanswered.set(ip, { sinceMs, misses: misses + 1 })
  }

  onClaim(ip: Ip): void {
    if (this.#subject === undefined || !this.#unanswered.delete(ip)) return
    if (this.#subject.misses > minMisses) this.#unanswered.clear()
    this.#subject.misses = 0
  }

  /** Discards the results for a node that has failed or restarted. */
  forget(name: string): void {
    if (this.#subject?.name === name) this.#subject = undefined
  }
}
