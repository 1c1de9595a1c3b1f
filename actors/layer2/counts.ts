import { takeSetValues } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { addRequesters, type Requester, type RequestersByAddress, maxRequesters } from "./requesters.ts"
import type { Layer2Report } from "./messages.ts"

/** The numbers of ARP and NDP frames by address, and of dropped frames by reason. */
export interface FrameCounts {
  readonly requestsReceived: ReadonlyMap<Ip, number>
  readonly responsesSent: ReadonlyMap<Ip, number>
  readonly gratuitousSent: ReadonlyMap<Ip, number>
  readonly dropped: ReadonlyMap<string, number>
  /** Counts the ARP and NDP probes received from other speakers, per address and sender. The newest entry is last. */
  readonly inquiries: ReadonlyMap<string, ProbeCounts>
  readonly requesters: RequestersByAddress
}
export type ArpNdpCounterName = "requestsReceived" | "responsesSent" | "gratuitousSent"

/**
 * Counts the ARP or NDP probes that this node received from one speaker. `troupe diagnose` makes speakers send these probes.
 * Unlike an ordinary request, an ARP probe has no sender IP (RFC 5227 §2.1.1), and an NDP probe has a nonce (RFC 3971 §5.3.2).
 */
interface ProbeCounts {
  readonly ip: Ip
  readonly mac: string
  readonly interface: string
  readonly byBroadcast: number
  readonly unicastToThisNode: number
  readonly answered: number
  /** The monotonic time at which this node received the other speaker's latest ARP or NDP probe for the address. */
  readonly atMs: number
}
const maxProbeSenders = 256

/** Accumulates the frame counts of one interface between two calls of `take`. */
export class FrameCounter {
  /**
   * A callback that schedules the next report of this network interface's ARP and NDP frame counts.
   * The counter calls it for the first frame, and for the first probe, after a report.
   * If `isUrgent` is true, the report is sent sooner than usual.
   */
  readonly #onFirstCount: (isUrgent: boolean) => void
  #counts = createCounts()
  #isEmpty = true

  /** Creates a counter of ARP and NDP frames. */
  constructor(onFirstCount: (isUrgent: boolean) => void) {
    this.#onFirstCount = onFirstCount
  }

  add(counter: ArpNdpCounterName, ip: Ip): void {
    this.#count(this.#counts[counter], ip)
  }

  /** Counts an ARP or NDP probe that another speaker sent for `troupe diagnose`. */
  addProbe(request: ProbeCounts): void {
    const { inquiries } = this.#counts
    // On the first probe since the last report, schedule this interface's next report of frame counts early.
    // `troupe diagnose` is waiting for those counts to learn whether its ARP or NDP probe reached this node.
    if (inquiries.size === 0) this.#onFirstCount(true)
    countProbes(inquiries, request)
  }

  /**
   * Records a host that sent an ARP or NDP request for the address. Each host is recorded only once until `take` collects the
   * records.
   */
  addRequester(address: Ip, senderIp: Ip, requester: () => Requester): void {
    // The unspecified address is used for duplicate address detection (RFC 4862 §5.4).
    if (senderIp === "::") return
    const { requesters } = this.#counts
    const known = requesters.get(address)
    if (known === undefined) requesters.set(address, [requester()])
    else if (known.length < maxRequesters && !known.some(({ ip }) => ip === senderIp)) known.push(requester())
  }

  drop(reason: string): void {
    this.#count(this.#counts.dropped, reason)
  }

  #count<Key>(counts: Map<Key, number>, key: Key): void {
    counts.set(key, (counts.get(key) ?? 0) + 1)
    if (!this.#isEmpty) return
    this.#isEmpty = false
    this.#onFirstCount(false)
  }

  take(): FrameCounts | undefined {
    if (this.#isEmpty) return undefined
    const counts = this.#counts
    this.#counts = createCounts()
    this.#isEmpty = true
    return counts
  }
}

export const noFrameCounts: FrameCounts = createCounts()

/** The maximum number of addresses that keep their ARP and NDP counters after this node stops handling them. */
const maxDeparted = 4096

const counters: readonly ArpNdpCounterName[] = ["requestsReceived", "responsesSent", "gratuitousSent"]

/** The frame counts of all interfaces since the layer 2 thread started. */
export class FrameTotals {
  readonly #counts = { ...createCounts(), requesters: new Map<Ip, readonly Requester[]>() }
  readonly #changed = new Set<Ip>()
  /** The addresses that this node no longer handles, but whose ARP and NDP counters are still kept. Oldest first. */
  readonly #departed = new Set<Ip>()
  readonly #table: ReadonlyMap<Ip, unknown>

  constructor(table: ReadonlyMap<Ip, unknown>) {
    this.#table = table
  }

  get counts(): FrameCounts {
    return this.#counts
  }

  add(added: FrameCounts): void {
    const totals = this.#counts
    addCounts(totals.dropped, added.dropped)
    for (const inquiries of added.inquiries.values()) countProbes(totals.inquiries, inquiries)
    addRequesters(totals.requesters, added.requesters)
    for (const counter of counters) {
      addCounts(totals[counter], added[counter])
      for (const ip of added[counter].keys()) this.#changed.add(ip)
      this.prune(added[counter].keys())
    }
  }

  /** Limits memory use by deleting the oldest ARP and NDP counters of addresses that this node no longer handles. */
  prune(ips: Iterable<Ip>): void {
    for (const ip of ips) {
      if (this.#table.has(ip)) this.#departed.delete(ip)
      else if (counters.some((counter) => this.#counts[counter].has(ip))) this.#departed.add(ip)
    }
    for (const ip of this.#departed) {
      if (this.#departed.size <= maxDeparted) return
      this.#departed.delete(ip)
      this.#changed.add(ip)
      for (const counter of [...counters, "requesters"] as const) this.#counts[counter].delete(ip)
    }
  }

  /** Returns the ARP and NDP counters of each address. The scope `changes` allows unchanged counters to be omitted. */
  report(scope: "all" | "changes"): Pick<Layer2Report, ArpNdpCounterName | "dropped" | "isPartial"> {
    const totals = this.#counts
    const changed = scope === "changes" ? takeSetValues(this.#changed) : []
    // Omit unchanged counters only if there are many addresses. A short list is always sent in full.
    const isPartial = scope === "changes" && counters.some((counter) => totals[counter].size > maxFullReport)
    const toRecord = (counts: ReadonlyMap<Ip, number>): Record<string, number> =>
      Object.fromEntries(isPartial ? changed.map((ip) => [ip, counts.get(ip) ?? 0] as const) : counts)
    return omitUndefined({
      isPartial: isPartial || undefined,
      requestsReceived: toRecord(totals.requestsReceived),
      responsesSent: toRecord(totals.responsesSent),
      gratuitousSent: toRecord(totals.gratuitousSent),
      dropped: totals.dropped.size > 0 ? Object.fromEntries(totals.dropped) : undefined,
    })
  }
}

const maxFullReport = 16

/** Merges a report that lists only the changed ARP and NDP counters into the previous totals. Mutates `previous`. */
export function mergeFrameReports(
  previous: Layer2Report | undefined,
  { isPartial, ...report }: Layer2Report,
): Layer2Report {
  if (isPartial !== true || previous === undefined) return report
  for (const counter of counters) {
    const totals: Record<string, number> = previous[counter]
    for (const [ip, total] of Object.entries(report[counter])) {
      if (total === 0) delete totals[ip]
      else totals[ip] = total
    }
    report[counter] = totals
  }
  return report
}

function createCounts() {
  const createCounter = () => new Map<Ip, number>()
  return {
    requestsReceived: createCounter(),
    responsesSent: createCounter(),
    gratuitousSent: createCounter(),
    dropped: new Map<string, number>(),
    inquiries: new Map<string, ProbeCounts>(),
    requesters: new Map<Ip, Requester[]>(),
  }
}

/** Adds the ARP or NDP probes that this node received from one speaker to the totals in `counts`. */
function countProbes(counts: Map<string, ProbeCounts>, added: ProbeCounts): void {
  const key = `${added.ip} ${added.mac} ${added.interface}`
  const { byBroadcast = 0, unicastToThisNode = 0, answered = 0 } = counts.get(key) ?? {}
  counts.delete(key)
  counts.set(key, {
    ...added,
    byBroadcast: byBroadcast + added.byBroadcast,
    unicastToThisNode: unicastToThisNode + added.unicastToThisNode,
    answered: answered + added.answered,
  })
  // Evict the least recently updated entry if there are too many. A host can use any number of source MACs.
  const [oldest] = counts.keys()
  if (counts.size > maxProbeSenders && oldest !== undefined) counts.delete(oldest)
}

function addCounts<Key>(totals: Map<Key, number>, added: ReadonlyMap<Key, number>): void {
  for (const [key, count] of added) totals.set(key, (totals.get(key) ?? 0) + count)
}
