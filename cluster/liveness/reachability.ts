import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import { mayHaveClients } from "./claims.ts"
import type { AddressOwnership } from "./ownership.ts"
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

/**
 * Detects switches that drop ARP or NDP for Service addresses, by sending test requests to another speaker.
 * Causes no failover.
 */
export class ReachabilityChecker {
  readonly #context: SegmentContext
  readonly #ownership: AddressOwnership
  #samples: Iterator<Ip, undefined> | undefined
  #nextSampleMs = 0
  /** The speaker to which this node sends test ARP or NDP requests. Missing replies suggest that a switch drops them. */
  #subject:
    | {
        readonly name: string
        /**
         * When this speaker last named one of its Service addresses in a heartbeat reply.
         * This node sends an ARP or NDP request for such an address, to test whether a switch drops the packets.
         */
        sampledMs: number
        requests: number
        /** The number of test ARP or NDP requests sent since the peer last replied. */
        misses: number
      }
    | undefined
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

  /**
   * Picks one of this node's Service addresses for another speaker to test with ARP or NDP.
   * Undefined if no test is due.
   */
  takeSample(): Ip | undefined {
    const { host } = this.#context
    if (host.nowMs() < this.#nextSampleMs) return undefined
    const ip = this.#samples?.next().value ?? (this.#samples = this.#ownership.table.listActive()).next().value
    if (ip !== undefined) this.#nextSampleMs = host.reserveCheckMs()
    return ip
  }

  onAck({ from, mac, sample, addresses }: Heartbeat): void {
    const { host } = this.#context
    for (const claim of from === this.#subject?.name ? addresses : [])
      if (!mayHaveClients(claim)) this.#unanswered.delete(claim.ip)
    if (sample === undefined) return
    if (this.#subject?.name !== from) {
      this.#subject = { name: from, sampledMs: 0, requests: 0, misses: 0 }
      this.#unanswered.clear()
    }
    const subject = this.#subject
    subject.sampledMs = host.nowMs()
    // Find the Service address of the oldest unanswered ARP or NDP request.
    const [oldest = sample] = this.#unanswered.keys()
    // Choose the address for the next test ARP or NDP request.
    // Alternate between the oldest address that got no reply and the new address that the other speaker has named.
    // After several misses in a row, all of its addresses may be unreachable, so test only the new ones.
    const ip = subject.requests++ % 2 === 0 && subject.misses < minMisses ? oldest : sample
    const { sinceMs = host.nowMs(), misses = 0 } = this.#unanswered.get(ip) ?? {}
    if (host.resolve(ip, misses === 0 ? mac : undefined) !== "sent") return
    subject.misses++
    // An address that gets no ARP or NDP reply may simply have moved. So ask the speaker whether it still announces it.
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

  /** Forgets whether the node `name` answers ARP and NDP for its addresses. Call it when the node fails or restarts. */
  forget(name: string): void {
    if (this.#subject?.name === name) this.#subject = undefined
  }
}
