import { takeAll } from "../../common/collections.ts"
import type { Ip } from "../../protocols/ip.ts"
import { addAskers, type Asker, type Askers, askersKept } from "./askers.ts"
import type { Layer2Report } from "./messages.ts"

/** Frames per address, and those that no honest host would have sent, by what was wrong with them. */
export interface Counts {
  readonly requestsReceived: ReadonlyMap<Ip, number>
  readonly responsesSent: ReadonlyMap<Ip, number>
  readonly gratuitousSent: ReadonlyMap<Ip, number>
  readonly dropped: ReadonlyMap<string, number>
  /** Requests that other speakers send for `troupe diagnose`, counted for each address and each sender. The newest is last. */
  readonly inquiries: ReadonlyMap<string, Inquiries>
  readonly askers: Askers
}
export type Counter = Exclude<keyof Counts, "dropped" | "inquiries" | "askers">

/**
 * Requests of one speaker that `troupe diagnose` has asked who answers for an address. By ARP such a request has no sender address
 * (RFC 5227 §2.1.1), by NDP it has a nonce (RFC 3971 §5.3.2).
 */
export interface Inquiries {
  readonly ip: Ip
  readonly mac: string
  readonly interface: string
  readonly byBroadcast: number
  readonly toThisNodeAlone: number
  readonly answered: number
  /** When the last request came. */
  readonly atMs: number
}
const inquirersKept = 256

/** What has been counted since it was last taken. Mutable, because it changes with every frame. */
export class Ledger {
  readonly #begun: (soon: boolean) => void
  #counts = fresh()
  #empty = true

  /** `begun` is called at the first count after each `take`. `soon`: somebody may be about to ask for what was counted. */
  constructor(begun: (soon: boolean) => void) {
    this.#begun = begun
  }

  add(counter: Counter, ip: Ip): void {
    this.#count(this.#counts[counter], ip)
  }

  /** The request also counts as received. */
  inquiry(request: Inquiries): void {
    const { inquiries } = this.#counts
    if (inquiries.size === 0) this.#begun(true)
    countInquiries(inquiries, request)
  }

  /** The request also counts as received. Each host is noted once until the next `take`: most requests come from other speakers. */
  asked(address: Ip, senderIp: Ip, asker: () => Asker): void {
    // `::` is no client: a host looks whether an address is free (RFC 4862 §5.4).
    if (senderIp === "::") return
    const { askers } = this.#counts
    const known = askers.get(address)
    if (known === undefined) askers.set(address, [asker()])
    else if (known.length < askersKept && !known.some(({ ip }) => ip === senderIp)) known.push(asker())
  }

  drop(reason: string): void {
    this.#count(this.#counts.dropped, reason)
  }

  #count<Key>(counts: Map<Key, number>, key: Key): void {
    counts.set(key, (counts.get(key) ?? 0) + 1)
    if (!this.#empty) return
    this.#empty = false
    this.#begun(false)
  }

  take(): Counts | undefined {
    if (this.#empty) return undefined
    const counts = this.#counts
    this.#counts = fresh()
    this.#empty = true
    return counts
  }
}

export const noCounts: Counts = fresh()

/** When an address is not answered for any more, its totals are kept, but for so many addresses at most. */
const departedKept = 4096

const counters: readonly Counter[] = ["requestsReceived", "responsesSent", "gratuitousSent"]

/** The counts of all interfaces since the thread started. */
export class Totals {
  readonly #counts = { ...fresh(), askers: new Map<Ip, readonly Asker[]>() }
  readonly #changed = new Set<Ip>()
  /** Counted addresses that are not in the table, oldest first. */
  readonly #departed = new Set<Ip>()
  readonly #table: ReadonlyMap<Ip, unknown>

  constructor(table: ReadonlyMap<Ip, unknown>) {
    this.#table = table
  }

  get counts(): Counts {
    return this.#counts
  }

  add(more: Counts): void {
    const totals = this.#counts
    addCounts(totals.dropped, more.dropped)
    for (const inquiries of more.inquiries.values()) countInquiries(totals.inquiries, inquiries)
    addAskers(totals.askers, more.askers)
    for (const counter of counters) {
      addCounts(totals[counter], more[counter])
      for (const ip of more[counter].keys()) this.#changed.add(ip)
      this.prune(more[counter].keys())
    }
  }

  /** Checks whether `ips` are still in the table, and drops the oldest totals of addresses that are not. */
  prune(ips: Iterable<Ip>): void {
    for (const ip of ips) {
      if (this.#table.has(ip)) this.#departed.delete(ip)
      else if (counters.some((counter) => this.#counts[counter].has(ip))) this.#departed.add(ip)
    }
    for (const ip of this.#departed) {
      if (this.#departed.size <= departedKept) return
      this.#departed.delete(ip)
      this.#changed.add(ip)
      for (const counter of [...counters, "askers"] as const) this.#counts[counter].delete(ip)
    }
  }

  /** Returns all totals, or those that changed since the last call with "changes". A few totals are always returned in full. */
  report(scope: "all" | "changes"): Pick<Layer2Report, Counter | "dropped" | "isPartial"> {
    const totals = this.#counts
    const changed = scope === "changes" ? takeAll(this.#changed) : []
    const isPartial = scope === "changes" && counters.some((counter) => totals[counter].size > maxFullReport)
    const listed = (counts: ReadonlyMap<Ip, number>): Record<string, number> =>
      Object.fromEntries(isPartial ? changed.map((ip) => [ip, counts.get(ip) ?? 0] as const) : counts)
    return {
      ...(isPartial && { isPartial }),
      requestsReceived: listed(totals.requestsReceived),
      responsesSent: listed(totals.responsesSent),
      gratuitousSent: listed(totals.gratuitousSent),
      ...(totals.dropped.size > 0 && { dropped: Object.fromEntries(totals.dropped) }),
    }
  }
}

const maxFullReport = 16

/** Completes a partial report with the totals of the report before it, whose records are changed in place. */
export function mergeReports(before: Layer2Report | undefined, { isPartial, ...report }: Layer2Report): Layer2Report {
  if (isPartial !== true || before === undefined) return report
  for (const counter of counters) {
    const totals: Record<string, number> = before[counter]
    for (const [ip, total] of Object.entries(report[counter])) {
      if (total === 0) delete totals[ip]
      else totals[ip] = total
    }
    report[counter] = totals
  }
  return report
}

function fresh() {
  const perAddress = () => new Map<Ip, number>()
  return {
    requestsReceived: perAddress(),
    responsesSent: perAddress(),
    gratuitousSent: perAddress(),
    dropped: new Map<string, number>(),
    inquiries: new Map<string, Inquiries>(),
    askers: new Map<Ip, Asker[]>(),
  }
}

/** When there are too many senders, the oldest goes: a host can ask with a new MAC address each time. */
function countInquiries(counts: Map<string, Inquiries>, more: Inquiries): void {
  const key = `${more.ip} ${more.mac} ${more.interface}`
  const { byBroadcast = 0, toThisNodeAlone = 0, answered = 0 } = counts.get(key) ?? {}
  counts.delete(key)
  counts.set(key, {
    ...more,
    byBroadcast: byBroadcast + more.byBroadcast,
    toThisNodeAlone: toThisNodeAlone + more.toThisNodeAlone,
    answered: answered + more.answered,
  })
  const [oldest] = counts.keys()
  if (counts.size > inquirersKept && oldest !== undefined) counts.delete(oldest)
}

function addCounts<Key>(totals: Map<Key, number>, more: ReadonlyMap<Key, number>): void {
  for (const [key, count] of more) totals.set(key, (totals.get(key) ?? 0) + count)
}
