import { apiGroup } from "../common/api-group.ts"
import type { FindingReason, ServiceFinding } from "../config/cluster-api.ts"
import type { ServiceCondition } from "../config/facts.ts"

/** What a Service says while speakers report something about it, and afterwards. */
export interface ConditionKind {
  /** Of the entry in `status.conditions`. */
  readonly type: string
  readonly reasons: readonly FindingReason[]
  /** Reasons that change nothing by themselves, and that say it better where one of `reasons` is there. */
  readonly better?: readonly FindingReason[]
  /** While a speaker reports one of `reasons`. */
  readonly status: ServiceCondition["status"]
  readonly over: ServiceCondition
  /** The reason of the Event that goes with it. Absent: speakers have recorded one. */
  readonly event?: string
}

/** Two nodes were seen to have an address of the Service. */
export const splitBrain: ConditionKind = {
  type: `${apiGroup}/SplitBrain`,
  reasons: ["GossipSplit", "BothAnnounce"],
  status: "True",
  over: {
    status: "False",
    reason: "Healed",
    message: "no node sees an address of this Service on another node any more",
  },
}

/** Whether other nodes find the addresses of the Service. */
export const reachable: ConditionKind = {
  type: `${apiGroup}/Reachable`,
  reasons: ["NoReply", "NoSession"],
  better: ["RequestsLost", "RepliesLost", "NotAnswering"],
  status: "False",
  over: {
    status: "True",
    reason: "Healed",
    message: "speakers report no fault any more that keeps clients from this Service",
  },
  event: "notReachable",
}

/** What one speaker says of a Service. */
export interface Claim extends Pick<ServiceFinding, "reason" | "message" | "nodes"> {
  /**
   * Said while we listened. What stood there when we began may be the last word of a node that is gone: such a claim keeps
   * a condition, and makes none.
   */
  readonly fresh: boolean
}

/** What is to be written of a Service, if anything. `present`: what it says now. `all`: what all speakers say of it. */
export function conditionToWrite(
  { status, over, reasons, better = [] }: ConditionKind,
  present: ServiceCondition | undefined,
  all: readonly Claim[],
): ServiceCondition | undefined {
  const isSaid = present?.status === status
  const byReason = Map.groupBy(all, ({ reason }) => reason)
  const enough = all.filter(
    ({ reason, nodes = 1 }) => reasons.includes(reason) && (byReason.get(reason)?.length ?? 0) >= nodes,
  )
  const explaining = all.filter(({ reason }) => better.includes(reason))
  const claims = enough.length > 0 && explaining.length > 0 ? explaining : enough
  if (claims.length === 0) return isSaid ? over : undefined
  // Several nodes say it, each in its own words: the first words stay while they hold.
  if (isSaid && claims.some(({ message }) => message === present.message)) return undefined
  const claim = claims.find(({ fresh }) => fresh)
  return claim && { status, reason: claim.reason, message: claim.message }
}
