import type { SpeakerHeartbeatMessage } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2AddressOwnershipTracker } from "./ownership.ts"
import type { SpeakerLivenessMonitorContext } from "./state.ts"

/** The results of checking, on one segment, whether other speakers answer ARP and NDP for their Service addresses. */
export interface ArpNdpReachabilityResult {
  /** Maps an address to its announcing node, if that node answers heartbeats but not ARP or NDP requests for the address. */
  readonly addresses: ReadonlyMap<Ip, string>
  /** The nodes on this segment that answered when this node sent a test ARP or NDP request for an address that they announce. */
  readonly responsive: ReadonlySet<string>
}

/** An address is reported as unreachable after this many unanswered ARP or NDP requests over at least `reportAfterMs`. */
const minMisses = 4
const reportAfterMs = 20_000
const maxUnanswered = 1024

/**
 * Detects switches that drop ARP or NDP for Service addresses. Once a second, each node names one of its Service addresses in a
 * heartbeat ack. The recipient tests that address with an ARP or NDP request. Failures are reported, but cause no failover.
 */
export class ArpNdpReachabilityChecker {
  readonly #context: SpeakerLivenessMonitorContext
  readonly #ownership: Layer2AddressOwnershipTracker
  #samples: Iterator<Ip, undefined> | undefined
  #nextSampleMs = 0
  /** The speaker whose addresses this node tests with ARP or NDP requests. `misses` counts the requests since the last reply. */
  #subject: { readonly name: string; sampledMs: number; requests: number; misses: number } | undefined
  readonly #unanswered = new Map<Ip, { readonly sinceMs: number; readonly misses: number }>()

  constructor(context: SpeakerLivenessMonitorContext, ownership: Layer2AddressOwnershipTracker) {
    this.#context = context
    this.#ownership = ownership
  }

  get result(): ArpNdpReachabilityResult {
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

  /**
   * Selects a Service address for another speaker to test with an ARP or NDP request. Cycles through the addresses that this
   * node announces. Returns undefined if no test is due.
   */
  takeSample(): Ip | undefined {
    const { host } = this.#context
    if (host.nowMs() < this.#nextSampleMs) return undefined
    const ip = this.#samples?.next().value ?? (this.#samples = this.#ownership.listAnnounced()).next().value
    if (ip !== undefined) this.#nextSampleMs = host.reserveCheckMs()
    return ip
  }

  onAck({ from, mac, sample, addresses }: SpeakerHeartbeatMessage): void {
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
    // Choose the address for the next test ARP or NDP request. Alternate between `sample`, which the peer has just proposed, and
    // the oldest unanswered address. After `minMisses` unanswered requests in a row, always choose `sample`.
    const [oldest = sample] = this.#unanswered.keys()
    const ip = subject.requests++ % 2 === 0 && subject.misses < minMisses ? oldest : sample
    const { sinceMs = host.nowMs(), misses = 0 } = this.#unanswered.get(ip) ?? {}
    if (host.resolve(ip, misses === 0 ? mac : undefined) !== "sent") return
    subject.misses++
    // An address that gets no ARP or NDP reply may have moved. Ask the speaker `from` whether it still announces the address.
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

  /** Discards the ARP and NDP check results of a node that has failed or restarted. */
  forget(name: string): void {
    if (this.#subject?.name === name) this.#subject = undefined
  }
}
