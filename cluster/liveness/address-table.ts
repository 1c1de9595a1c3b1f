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
  | { readonly state: "standing-in"; readonly owner: string; readonly mac: string; readonly isUnheard: boolean }
  | Yielded
  | { readonly state: "ceased" }

export interface Active {
  readonly state: "own" | "taken"
  announcedMs: number
  /** It answers, but does not announce yet. */
  isQuiet?: boolean
  /** Another speaker that answers for the address too, and wins unless the election changes. Announcements would fight it. */
  readonly competitor?: { readonly name: string; readonly sinceMs: number } | undefined
  /** The speakers that have been reported for a stale view. */
  staleNodes?: readonly string[]
}

export interface Yielded {
  readonly state: "yielded"
  readonly holder: string
  readonly sinceMs: number
  /** This node gave way without comparing claims, so it takes the address back once it ranks higher. */
  readonly isProvisional?: boolean
  /** The holders before this one, latest first, until it has proved to be the winner. */
  earlier?: readonly string[]
  isReported?: true
}

export interface Handover {
  readonly state: "handing-over"
  readonly sinceMs: number
  /** The recovered node that gets the address back. */
  readonly returnsTo: string | undefined
  /** The node that should take over, if one is known. */
  readonly to: string | undefined
  endMs: number
  staleNodes?: readonly string[]
  successor?: { readonly to?: string; readonly mac: string; readonly afterMs: number }
}

type Precedence = HeartbeatAddressState["precedence"]

export const isActive = (entry: Entry | undefined): entry is Active =>
  entry?.state === "own" || entry?.state === "taken"

export const isAnswering = (entry: Entry | undefined): entry is Active | Handover =>
  isActive(entry) || entry?.state === "handing-over"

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
  /** The wall-clock time of each claim. A yield does not renew it, or three nodes could displace each other for ever. */
  readonly #claimedMs = new Map<Ip, number>()

  constructor(context: SegmentContext, holders: Holders) {
    this.#holders = holders
    this.#context = context
  }

  get overrides(): ElectionOverrides {
    const [taken, yielded, unannounced, handingOver] = [new Set<Ip>(), new Set<Ip>(), new Set<Ip>(), new Set<Ip>()]
    const standIns = new Map<Ip, string>()
    for (const [ip, entry] of this.entries) {
      if (isMuted(entry)) unannounced.add(ip)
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

  /** Returns what heartbeats tell the peer about the address. */
  getClaim(ip: Ip, peer: string): HeartbeatAddressState {
    const [watched, entry] = this.get(ip)
    const isReleased = entry?.state === "handing-over" || (entry?.state === "yielded" && entry.isReported !== true)
    const precedence = isActive(entry) ? this.getRank(ip, peer) : isReleased ? "stopped-announcing" : "not-announcing"
    // Two nodes that hand an address to each other would both stop if one that is about to still showed its claim.
    const isStaying = isActive(entry) || (entry?.state === "handing-over" && entry.successor === undefined)
    const hasClaim = isStaying || (entry?.state === "yielded" && !isReleased && watched?.role === "own")
    // The owner must not give way to its own stand-in, which ends with its next ack.
    // One whose replies are dropped must not hold back a node that gossip has elected.
    const standsIn = entry?.state === "standing-in" && entry.owner !== peer && !entry.isUnheard
    const claimedMs = hasClaim ? this.#claimedMs.get(ip) : standsIn ? 0 : undefined
    return omitUndefined({ ip, precedence, claimedMs })
  }

  /** Returns the precedence that this node has over the peer while it announces the address. */
  getRank(ip: Ip, peer: string): Precedence {
    if (this.ranks.get(ip)?.ahead.includes(peer) === true) return "ranks-below-peer"
    return this.#context.config.isStale === true ? "may-rank-above-peer" : "ranks-above-peer"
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
    const { host } = this.#context
    const previous = this.entries.get(ip)
    const before = describeOverride(previous)
    setOrDelete(this.entries, ip, entry)
    if (entry === undefined) this.#claimedMs.delete(ip)
    else if (isClaiming(entry) && !isClaiming(previous)) this.#claimedMs.set(ip, Math.round(host.wallMs()))
    if (isActive(entry)) entry.isQuiet = this.quietUntilMs !== undefined
    if (isActive(entry) && !isMuted(entry))
      this.announcers.set(ip, { name: this.#context.config.self, sinceMs: -Infinity })
    if (entry?.state === "yielded" || describeOverride(entry) !== before) host.onAnsweringChange()
  }
}

const isMuted = (entry: Entry | undefined): boolean =>
  isActive(entry) && (entry.isQuiet === true || entry.competitor !== undefined)

const isClaiming = (entry: Entry | undefined): boolean => isActive(entry) || entry?.state === "yielded"

/** Returns a text that differs if two entries override the election differently. */
function describeOverride(entry: Entry | undefined): string {
  if (isMuted(entry)) return `quiet ${entry?.state}`
  if (entry === undefined || entry.state === "own") return ""
  return entry.state === "standing-in" ? entry.mac : entry.state
}
