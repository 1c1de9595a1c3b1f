import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"

/** A change of the node through which clients reach a layer 2 address. Several speakers record parts of each one. */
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

/** Lists each move once. `entries` are sorted oldest first, and have passed `markStandIns`. */
export function listMoves(entries: Iterable<SourcedHistoryEntry>): readonly Move[] {
  const replay = new Replay()
  const moves = new Set<Move>()
  const latest = new Map<string, { readonly move: Move; readonly cause: SourcedHistoryEntry["type"] }>()

  for (const entry of entries)
    replay.apply(entry, (ip, { layer2: to, services }) => {
      const { atMs, type, reason } = entry
      const { move: last, cause } = latest.get(ip) ?? {}
      const gap = last && last.to === undefined && atMs - last.atMs < successorWithinMs ? last : undefined
      // The same node returns after its speaker's restart, in which it has forwarded all the time.
      const isJoined = gap !== undefined && (gap.from !== to || cause === "started" || cause === "stopped")
      if (isJoined) moves.delete(gap)
      const from = (isJoined ? gap.from : last?.to) ?? (type === "taken-over" ? entry.from : undefined)
      const isFailover = type === "taken-over" || (from !== undefined && replay.silent.isDown(from))
      const move: Move = { type: "move", atMs, ip, services: [...services], from, to, isFailover, reason }
      latest.set(ip, { move, cause: type })
      if (from !== to && type !== "stood-in") moves.add(move)
    })
  return [...moves]
}
