import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { HeartbeatAddressState } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Holders } from "./holders.ts"
import type { ElectionOverrides, RankedAddress, SegmentContext } from "./state.ts"

/** Whether and why this node answers for an address. A standby has no entry. */
export type Entry =
  | Active
  | Handover
  | { readonly state: "standing-in"; readonly owner: string; readonly mac: string }
  | { readonly state: "yielded"; readonly holder: string; readonly sinceMs: number; isReported?: true }
  | { readonly state: "ceased" }

export interface Active {
  readonly state: "own" | "taken"
  announcedMs: number
  /** It answers, but does not announce yet. */
  isQuiet?: boolean
  /** Another speaker that answers for the address, too. */
  competitor?: { readonly name: string; readonly sinceMs: number }
}

export interface Handover {
  readonly state: "handing-over"
  readonly sinceMs: number
  /** The recovered node that gets the address back. */
  readonly returnsTo: string | undefined
  endMs: number
  successor?: { readonly to?: string; readonly mac: string; readonly afterMs: number }
}

export type Precedence = HeartbeatAddressState["precedence"]

export const isActive = (entry: Entry | undefined): entry is Active =>
  entry?.state === "own" || entry?.state === "taken"

export function getRank({ role, ahead, aheadWithStaleGossip }: RankedAddress, peer: string): Precedence {
  if (ahead.includes(peer)) return "ranks-below-peer"
  return role !== "own" || aheadWithStaleGossip?.includes(peer) === true ? "may-rank-above-peer" : "ranks-above-peer"
}

/** The addresses of one segment: what the election says about each, and what this node does. */
export class AddressTable {
  readonly ranks = new Map<Ip, RankedAddress>()
  /** Change it with `set`. */
  readonly entries = new Map<Ip, Entry>()
  /** The speaker that announced each address last, and so has its clients. It counts once it has been heard after `sinceMs`. */
  readonly announcers = new Map<Ip, { readonly name: string; readonly sinceMs: number }>()
  /** Until then, this node asks the others before it announces. */
  quietUntilMs: number | undefined
  readonly #context: SegmentContext
  readonly #holders: Holders

  constructor(context: SegmentContext, holders: Holders) {
    this.#holders = holders
    this.#context = context
  }

  get overrides(): ElectionOverrides {
    const [taken, yielded, unannounced, handingOver] = [new Set<Ip>(), new Set<Ip>(), new Set<Ip>(), new Set<Ip>()]
    const standIns = new Map<Ip, string>()
    for (const [ip, entry] of this.entries) {
      if (isActive(entry) && entry.isQuiet === true) unannounced.add(ip)
      if (entry.state === "taken") taken.add(ip)
      else if (entry.state === "handing-over") handingOver.add(ip)
      else if (entry.state === "standing-in") standIns.set(ip, entry.mac)
      else if (entry.state === "ceased") yielded.add(ip)
      else if (entry.state === "yielded" && this.ranks.get(ip)?.role === "own") {
        // The elected node answers until the holder does.
        if (this.#holders.isUnproven(entry.holder)) unannounced.add(ip)
        else yielded.add(ip)
      }
    }
    return omitUndefined({
      taken,
      yielded,
      unannounced: unannounced.size === 0 ? undefined : unannounced,
      handingOver: handingOver.size === 0 ? undefined : handingOver,
      standIns: standIns.size === 0 ? undefined : standIns,
    })
  }

  get(ip: Ip): readonly [RankedAddress | undefined, Entry | undefined] {
    return [this.ranks.get(ip), this.entries.get(ip)]
  }

  getState(ip: Ip): Entry["state"] | undefined {
    return this.entries.get(ip)?.state
  }

  isAnnounced(ip: Ip): boolean {
    return isActive(this.entries.get(ip))
  }

  *listAnnounced(): Generator<Ip, undefined> {
    for (const [ip, entry] of this.entries) if (isActive(entry)) yield ip
  }

  getPrecedence(ip: Ip, peer: string): Precedence {
    const [watched, entry] = this.get(ip)
    if (isActive(entry) && watched !== undefined) return getRank(watched, peer)
    const isReleased = entry?.state === "handing-over" || (entry?.state === "yielded" && entry.isReported !== true)
    return isReleased ? "stopped-announcing" : "not-announcing"
  }

  /** @param wasAnswered True to keep answering for the address after a restart. */
  upsert(watched: RankedAddress, wasAnswered: boolean): void {
    if (wasAnswered && !this.ranks.has(watched.ip)) this.set(watched.ip, { state: "own", announcedMs: -Infinity })
    this.ranks.set(watched.ip, watched)
  }

  remove(ip: Ip): void {
    for (const map of [this.ranks, this.announcers]) map.delete(ip)
    this.set(ip, undefined)
  }

  set(ip: Ip, entry: Entry | undefined): void {
    const before = describeOverride(this.entries.get(ip))
    setOrDelete(this.entries, ip, entry)
    if (isActive(entry)) entry.isQuiet = this.quietUntilMs !== undefined
    if (isActive(entry) && !entry.isQuiet)
      this.announcers.set(ip, { name: this.#context.config.self, sinceMs: -Infinity })
    if (entry?.state === "yielded" || describeOverride(entry) !== before) this.#context.host.onAnsweringChange()
  }
}

/** Returns a text that differs if two entries override the election differently. */
function describeOverride(entry: Entry | undefined): string {
  if (isActive(entry) && entry.isQuiet === true) return `quiet ${entry.state}`
  if (entry === undefined || entry.state === "own") return ""
  return entry.state === "standing-in" ? entry.mac : entry.state
}
