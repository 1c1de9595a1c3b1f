import { outranksClaim } from "../../cluster/witness/claims.ts"
import type { WitnessCommand, WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ActorRef } from "../../supervision/reference.ts"

/** How a speaker reacts when the shared Redis server (`--witness`) shows that two nodes announce the same address. */
export type SplitBrainAction =
  /** Both nodes report the address conflict and keep announcing. */
  | "report"
  /**
   * If two nodes announce one address, the earlier announcer stops after a delay.
   * If the network seems partitioned, both nodes keep announcing.
   */
  | "settle"
  /** If two nodes announce one address, the earlier announcer stops immediately. */
  | "fence"

/** The settings for handling a split brain: a reference to the actor that detects it, and this node's reaction. */
export interface WitnessConnection {
  readonly ref: ActorRef<WitnessCommand>
  readonly onSplit: SplitBrainAction
}

interface YieldContext {
  readonly self: string
  readonly onSplit: SplitBrainAction
  /**
   * Returns how long this node and another live node have announced the same address. Returns undefined unless gossip
   * lists that node as alive.
   */
  readonly getAliveMs: (conflict: WitnessConflict) => number | undefined
}

/**
 * How long two live nodes may announce the same address before one stops (with `--witness-split=settle`). The wait
 * gives gossip time to detect a network partition.
 */
export const yieldDelayMs = 20_000

/** Returns the addresses that this node must withdraw to end a split brain. The more recent announcer keeps an address. */
export function selectAddressesToYield(
  alreadyWithdrawn: ReadonlySet<string>,
  conflicts: readonly WitnessConflict[],
  { self, onSplit, getAliveMs }: YieldContext,
): ReadonlySet<string> {
  const yielded = conflicts.filter((conflict) => {
    const aliveMs = getAliveMs(conflict)
    if (onSplit === "report" || (onSplit === "settle" && aliveMs === undefined)) return false
    const { ownEpoch } = conflict
    if (ownEpoch === undefined) return alreadyWithdrawn.has(conflict.ip)
    const isDue = onSplit === "fence" || (aliveMs ?? 0) >= yieldDelayMs
    return isDue && outranksClaim(conflict, { node: self, epoch: ownEpoch })
  })
  return new Set(yielded.map(({ ip }) => ip).sort())
}
