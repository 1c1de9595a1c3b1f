import { isNewerAddressOwnershipClaim } from "../../cluster/witness/claims.ts"
import type { SplitBrainDetectorCommand, SplitBrainAddressConflict } from "../../cluster/witness/messages.ts"
import type { ActorRef } from "../../supervision/reference.ts"

/**
 * A speaker's reaction when the witness (an external store) shows that two nodes announce the same address.
 * - `report`: both nodes keep announcing, and the conflict is reported.
 * - `settle`: the node that started announcing first withdraws the address, but only if the nodes reach each other by gossip.
 * - `fence`: the node that started announcing first always withdraws the address.
 */
export type ReactionToSplitBrain = "report" | "settle" | "fence"
/** The valid reactions to a split brain. */
export const validReactionsToSplitBrain: readonly ReactionToSplitBrain[] = ["report", "settle", "fence"]

/** The actor that detects split brains, and this node's reaction to them. */
export interface SplitBrainHandlingConfig {
  readonly ref: ActorRef<SplitBrainDetectorCommand>
  readonly onSplit: ReactionToSplitBrain
}

interface SplitBrainWithdrawalContext {
  readonly self: string
  readonly onSplit: ReactionToSplitBrain
  /**
   * Returns how long the conflict has lasted while gossip continuously listed the other node as alive.
   * Returns undefined if the other node is not listed as alive.
   */
  readonly getAliveMs: (conflict: SplitBrainAddressConflict) => number | undefined
}

/**
 * How long this node waits before it withdraws an address to end a split brain, if `onSplit` is `settle`. The wait gives gossip
 * time to detect a network partition. During a partition, both nodes keep announcing.
 */
export const splitBrainAddressWithdrawalDelayMs = 20_000

/** Returns the addresses that this node must withdraw to end a split brain. The more recent announcer keeps an address. */
export function selectIpsToWithdrawForSplitBrain(
  alreadyWithdrawn: ReadonlySet<string>,
  conflicts: readonly SplitBrainAddressConflict[],
  { self, onSplit, getAliveMs }: SplitBrainWithdrawalContext,
): ReadonlySet<string> {
  const yielded = conflicts.filter((conflict) => {
    const aliveMs = getAliveMs(conflict)
    if (onSplit === "report" || (onSplit === "settle" && aliveMs === undefined)) return false
    const { ownEpoch } = conflict
    if (ownEpoch === undefined) return alreadyWithdrawn.has(conflict.ip)
    const isDue = onSplit === "fence" || (aliveMs ?? 0) >= splitBrainAddressWithdrawalDelayMs
    return isDue && isNewerAddressOwnershipClaim(conflict, { node: self, epoch: ownEpoch })
  })
  return new Set(yielded.map(({ ip }) => ip).sort())
}
