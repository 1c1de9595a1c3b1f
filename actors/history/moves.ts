import type { ServiceKey } from "../../config/objects.ts"
import { isLayer2Step } from "./entry.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"

/** A change of the node through which clients reach a layer 2 address. */
export interface Move {
  readonly type: "move"
  readonly atMs: number
  readonly ip: string
  readonly services: readonly ServiceKey[]
  /** Undefined for a first announcement. */
  readonly from: string | undefined
  /** Undefined if nobody has taken the address. */
  readonly to: string | undefined
  /** True if `from` has failed. */
  readonly isFailover: boolean
  readonly reason: string | undefined
}

/** A node that announces an address this soon after another one has stopped is its successor. */
const successorWithinMs = 10_000
/** The event that explains a move comes from another actor, so its time differs a little. */
const causeWithinMs = 2_000

/** Lists each move once. `entries` are sorted oldest first. */
export function listMoves(entries: readonly SourcedHistoryEntry[]): readonly Move[] {
  const replay = new Replay()
  const findCause = indexCauses(entries)
  const moves = new Set<Move>()
  const latest = new Map<string, { readonly move: Move; readonly isRestart: boolean }>()

  for (const entry of entries)
    replay.apply(entry, (ip, { current, services }) => {
      const { atMs, type } = entry
      const to = current?.node
      const { move: last, isRestart } = latest.get(ip) ?? {}
      const gap = last && last.to === undefined && atMs - last.atMs < successorWithinMs ? last : undefined
      // The same node returns after its speaker's restart, in which it has forwarded all the time.
      const isJoined = gap !== undefined && (gap.from !== to || isRestart === true)
      if (isJoined) moves.delete(gap)

      const cause = findCause(entry.by, ip, atMs)
      const taken = to !== undefined && cause?.type === "taken-over" ? cause : undefined
      const from = (isJoined ? gap.from : last?.to) ?? taken?.from
      const isFailover = taken !== undefined || (from !== undefined && replay.silent.isDown(from))
      // The end of a deleted Service can be recorded after the controller has released its address.
      const named = services.size > 0 ? [...services] : (last?.services ?? [])
      const reason = entry.reason ?? cause?.reason
      const move: Move = { type: "move", atMs, ip, services: named, from, to, isFailover, reason }
      latest.set(ip, { move, isRestart: type === "started" || type === "stopped" || type === "recording-started" })
      const isNews = from !== undefined || !("repeated" in entry || "owner" in entry)
      if (from !== to && isNews) moves.add(move)
    })
  return [...moves]
}

/** Returns a search for the event that says why a node has changed its answer. A takeover outranks the election that follows. */
function indexCauses(entries: readonly SourcedHistoryEntry[]) {
  const index = new Map<string, SourcedHistoryEntry[]>()
  for (const entry of entries)
    if (isLayer2Step(entry) && "ips" in entry)
      for (const ip of entry.ips) index.getOrInsertComputed(`${entry.by} ${ip}`, () => []).push(entry)

  return (node: string, ip: string, atMs: number): SourcedHistoryEntry | undefined => {
    const near = index.get(`${node} ${ip}`)?.filter((event) => Math.abs(event.atMs - atMs) <= causeWithinMs) ?? []
    return near.find(({ type }) => type === "taken-over") ?? near[0]
  }
}
