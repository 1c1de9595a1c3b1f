import { outranksClaim } from "../../cluster/witness/claims.ts"
import type { WitnessCommand, WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ActorRef } from "../../supervision/reference.ts"

/**
 * The reaction when the witness shows that two nodes announce one address.
 * - `report`: only report it.
 * - `settle`: the older claim yields if the nodes reach each other by gossip. In a partition, both keep announcing.
 * - `fence`: the older claim always yields.
 */
export type SplitBrainAction = "report" | "settle" | "fence"
/** The valid reactions to a split brain. */
export const splitBrainActions: readonly SplitBrainAction[] = ["report", "settle", "fence"]

/** The witness actor, and the reaction to a split brain that it reports. */
export interface WitnessConnection {
  readonly ref: ActorRef<WitnessCommand>
  readonly onSplit: SplitBrainAction
}

interface YieldContext {
  readonly self: string
  readonly onSplit: SplitBrainAction
  /** Returns how long the other node has been alive in gossip during the conflict, or undefined if it is not alive. */
  readonly getAliveMs: (conflict: WitnessConflict) => number | undefined
}

/**
 * The time for which a conflicting node must stay alive in gossip before the action `settle` yields an address to it.
 * It is longer than gossip needs to detect a partition.
 */
export const splitBrainYieldDelayMs = 20_000

/** Returns the addresses that this node leads but yields to a newer claim at the witness. */
export function selectAddressesToYield(
  before: ReadonlySet<string>,
  conflicts: readonly WitnessConflict[],
  { self, onSplit, getAliveMs }: YieldContext,
): ReadonlySet<string> {
  const yielded = conflicts.filter((conflict) => {
    const aliveMs = getAliveMs(conflict)
    if (onSplit === "report" || (onSplit === "settle" && aliveMs === undefined)) return false
    const { ownEpoch } = conflict
    if (ownEpoch === undefined) return before.has(conflict.ip)
    const isDue = onSplit === "fence" || (aliveMs ?? 0) >= splitBrainYieldDelayMs
    return isDue && outranksClaim(conflict, { node: self, epoch: ownEpoch })
  })
  return new Set(yielded.map(({ ip }) => ip).sort())
}
