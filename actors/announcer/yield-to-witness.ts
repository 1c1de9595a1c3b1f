import { comesBefore } from "../../cluster/witness/judge.ts"
import type { WitnessCommand, WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ActorRef } from "../../supervision/reference.ts"

/**
 * What this node does when the witness shows that another node announces the same address. `report`: people are told.
 * `settle`: if gossip has reached the other node all the while, no wire is cut, and the node with the older claim
 * stops; nodes that are cut off from each other both go on, each for its side. `fence`: the node with the older claim
 * stops in every case.
 */
export type OnSplit = "report" | "settle" | "fence"
export const onSplitChoices: readonly OnSplit[] = ["report", "settle", "fence"]

export interface WitnessLink {
  readonly ref: ActorRef<WitnessCommand>
  readonly onSplit: OnSplit
}

interface LeavingBy {
  readonly self: string
  readonly onSplit: OnSplit
  /** For how long gossip has reached that node since the conflict was seen first. Undefined: it does not. */
  readonly reachedMs: (conflict: WitnessConflict) => number | undefined
}

/**
 * Right after a cut, gossip still calls the nodes behind it alive. It notices later the more nodes there are; this is
 * long enough.
 */
export const settleAfterMs = 20_000

/** The addresses that this node leads, and leaves to another node because of the witness. */
export function toYield(
  before: ReadonlySet<string>,
  conflicts: readonly WitnessConflict[],
  { self, onSplit, reachedMs }: LeavingBy,
): ReadonlySet<string> {
  const yielded = conflicts.filter((conflict) => {
    const reached = reachedMs(conflict)
    if (onSplit === "report" || (onSplit === "settle" && reached === undefined)) return false
    const { ownEpoch } = conflict
    if (ownEpoch === undefined) return before.has(conflict.ip)
    const isLong = onSplit === "fence" || (reached ?? 0) >= settleAfterMs
    return isLong && comesBefore(conflict, { node: self, epoch: ownEpoch })
  })
  return new Set(yielded.map(({ ip }) => ip).sort())
}
