import { apiGroup } from "../common/api-group.ts"
import type { FindingReason, ServiceFinding } from "../config/cluster-api.ts"
import type { ServiceCondition } from "../config/facts.ts"

/** A Service condition that is derived from the speakers' findings. */
export interface ServiceConditionDefinition {
  /** The `type` of the entry in `status.conditions`. */
  readonly type: string
  readonly reasons: readonly FindingReason[]
  /**
   * Reasons of findings that are more specific than `reasons`. They do not raise the condition, but explain it better.
   */
  readonly detailedReasons?: readonly FindingReason[]
  /** The condition's status while a speaker reports one of `reasons`. */
  readonly status: ServiceCondition["status"]
  /** The condition to write when no speaker reports the problem any longer. */
  readonly resolved: ServiceCondition
  /** The reason of the Event that the controller records. Absent if the speakers record their own. */
  readonly event?: string
}

/** The condition that two nodes announce the same address of a Service. */
export const splitBrainCondition: ServiceConditionDefinition = {
  type: `${apiGroup}/SplitBrain`,
  reasons: ["GossipSplit", "BothAnnounce"],
  status: "True",
  resolved: {
    status: "False",
    reason: "Healed",
    message: "no address of this Service is announced by two nodes any longer",
  },
}

/** The condition that other nodes or routers can reach the addresses of a Service. */
export const reachableCondition: ServiceConditionDefinition = {
  type: `${apiGroup}/Reachable`,
  reasons: ["NoReply", "NoSession"],
  detailedReasons: ["RequestsLost", "RepliesLost", "NotAnswering"],
  status: "False",
  resolved: {
    status: "True",
    reason: "Healed",
    message: "no speaker reports this Service as unreachable any longer",
  },
  event: "notReachable",
}

/** One speaker's finding about a Service. */
export interface SpeakerFinding extends Pick<ServiceFinding, "reason" | "message" | "nodes"> {
  /**
   * True if the finding was reported after this controller started. An older finding may come from a node that is gone,
   * so it can keep a condition but not raise one.
   */
  readonly isFresh: boolean
}

/** Returns the condition to write, given the `present` one and `all` findings. Returns undefined if nothing changes. */
export function decideCondition(
  { status, resolved, reasons, detailedReasons = [] }: ServiceConditionDefinition,
  present: ServiceCondition | undefined,
  all: readonly SpeakerFinding[],
): ServiceCondition | undefined {
  const isCurrent = present?.status === status
  const byReason = Map.groupBy(all, ({ reason }) => reason)
  const confirmed = all.filter(
    ({ reason, nodes = 1 }) => reasons.includes(reason) && (byReason.get(reason)?.length ?? 0) >= nodes,
  )
  const explaining = all.filter(({ reason }) => detailedReasons.includes(reason))
  const claims = confirmed.length > 0 && explaining.length > 0 ? explaining : confirmed
  if (claims.length === 0) return isCurrent ? resolved : undefined
  // Speakers word the same finding differently. Keep the current message while one of them still reports it.
  if (isCurrent && claims.some(({ message }) => message === present.message)) return undefined
  const claim = claims.find(({ isFresh }) => isFresh)
  return claim && { status, reason: claim.reason, message: claim.message }
}
