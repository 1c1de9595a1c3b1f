import { isNewerAddressOwnershipClaim } from "../../cluster/witness/claims.ts"
import type { SplitBrainDetectorCommand, SplitBrainAddressConflict } from "../../cluster/witness/messages.ts"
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

/** The settings for handling a split brain: which actor communicates with the witness, and how this node reacts. */
export interface SplitBrainHandlingConfig {
  readonly ref: ActorRef<SplitBrainDetectorCommand>
  readonly onSplit: ReactionToSplitBrain
}

interface SplitBrainWithdrawalContext {
  readonly self: string
  readonly onSplit: ReactionToSplitBrain
  /**
   * Returns how long the other node in a split brain has been alive according to gossip. Time before the split brain was reported
   * does not count. Returns undefined if gossip does not show that node as alive.
   */
  readonly getAliveMs: (conflict: SplitBrainAddressConflict) => number | undefined
}

/**
 * With the split-brain reaction `settle`, how long gossip must show the other announcing node as alive before this node withdraws
 * the address. Gossip detects a network partition in less time, so this delay shows that the two nodes can reach each other.
 */
export const splitBrainAddressWithdrawalDelayMs = 20_000

/** Returns the addresses that this node must withdraw, because another node claimed them later in the split-brain witness. */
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
