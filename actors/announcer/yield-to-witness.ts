import { isStrongerAddressClaim } from "../../cluster/witness/claims.ts"
import type { SplitBrainWitnessCommand, SplitBrainWitnessClaimConflict } from "../../cluster/witness/messages.ts"
import type { ActorRef } from "../../supervision/reference.ts"

/**
 * A speaker's reaction when the witness (an external store) shows that two nodes announce the same address.
 * - `report`: both nodes keep announcing, and the conflict is reported.
 * - `settle`: the node with the older claim stops announcing, but only if the nodes reach each other by gossip.
 * - `fence`: the node with the older claim always stops announcing.
 */
export type ReactionToSplitBrain = "report" | "settle" | "fence"
/** The valid reactions to a split brain. */
export const validReactionsToSplitBrain: readonly ReactionToSplitBrain[] = ["report", "settle", "fence"]

/** The actor that communicates with the split-brain witness, and this node's configured reaction to a split brain. */
export interface SplitBrainHandlingConfig {
  readonly ref: ActorRef<SplitBrainWitnessCommand>
  readonly onSplit: ReactionToSplitBrain
}

interface YieldContext {
  readonly self: string
  readonly onSplit: ReactionToSplitBrain
  /**
   * Returns how long gossip has shown the other node as alive since the split brain was reported. Returns undefined if gossip
   * does not show that node as alive.
   */
  readonly getAliveMs: (conflict: SplitBrainWitnessClaimConflict) => number | undefined
}

/**
 * With the split-brain reaction `settle`, this node withdraws an address only after gossip has shown the other announcing node as
 * alive for this long. Gossip detects a network partition sooner, so the two nodes are then known to reach each other.
 */
export const splitBrainAddressWithdrawalDelayMs = 20_000

/** Returns the addresses that this node must stop announcing, because the split-brain witness has another node's newer claim. */
export function selectIpsToWithdrawForSplitBrain(
  alreadyWithdrawn: ReadonlySet<string>,
  conflicts: readonly SplitBrainWitnessClaimConflict[],
  { self, onSplit, getAliveMs }: YieldContext,
): ReadonlySet<string> {
  const yielded = conflicts.filter((conflict) => {
    const aliveMs = getAliveMs(conflict)
    if (onSplit === "report" || (onSplit === "settle" && aliveMs === undefined)) return false
    const { ownEpoch } = conflict
    if (ownEpoch === undefined) return alreadyWithdrawn.has(conflict.ip)
    const isDue = onSplit === "fence" || (aliveMs ?? 0) >= splitBrainAddressWithdrawalDelayMs
    return isDue && isStrongerAddressClaim(conflict, { node: self, epoch: ownEpoch })
  })
  return new Set(yielded.map(({ ip }) => ip).sort())
}
