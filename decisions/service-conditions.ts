import { apiGroup } from "../common/api-group.ts"
import type { FindingReason, ServiceFinding } from "../config/cluster-api.ts"
import type { ServiceCondition } from "../config/objects.ts"

/** Defines a Service condition that the controller sets when a speaker reports one of the problems listed in `reasons`. */
export interface ConditionDefinition {
  readonly type: string
  readonly reasons: readonly FindingReason[]
  /**
   * Problem reasons that explain the cause of a more general problem, as `RepliesLost` explains `NoReply`.
   * If speakers report both kinds, the Service condition shows the detailed reason.
   * A detailed reason alone does not mark the Service as having a problem.
   */
  readonly detailedReasons?: readonly FindingReason[]
  /** The `status` value that means that the Service has a problem, such as `False` for the condition `Reachable`. */
  readonly status: ServiceCondition["status"]
  /**
   * The status, reason and message that the Service condition gets when speakers stop reporting a problem with the
   * Service.
   */
  readonly resolved: ServiceCondition
  /** The `reason` of the Event that the controller emits for this condition. Absent if the speakers emit the Event instead. */
  readonly event?: string
}

/** The Service status condition `SplitBrain`. It is true while two nodes announce the same address of the Service. */
export const splitBrainCondition: ConditionDefinition = {
  type: `${apiGroup}/SplitBrain`,
  reasons: ["GossipSplit", "BothAnnounce"],
  status: "True",
  resolved: {
    status: "False",
    reason: "Healed",
    message: "the speakers no longer report a split brain for this Service's addresses",
  },
}

/** The Service condition `Reachable`, which says whether other nodes or routers can reach the Service's addresses. */
export const reachableCondition: ConditionDefinition = {
  type: `${apiGroup}/Reachable`,
  reasons: ["NoReply", "NoSession"],
  detailedReasons: ["RequestsLost", "RepliesLost", "NotAnswering"],
  status: "False",
  resolved: {
    status: "True",
    reason: "Healed",
    message: "the speakers no longer report this Service as unreachable",
  },
  event: "notReachable",
}

/** A problem with a Service, as reported by one speaker. */
export interface SpeakerFinding extends Pick<ServiceFinding, "reason" | "message" | "nodes"> {
  /**
   * True if the speaker reported the problem after the controller started.
   * Only such reports can set a Service condition to a problem state.
   */
  readonly isFresh: boolean
}

/** Computes a Service condition from the speakers' problem reports. Returns undefined if no update is needed. */
export function decideCondition(
  definition: ConditionDefinition,
  currentCondition: ServiceCondition | undefined,
  reportedProblems: readonly SpeakerFinding[],
): ServiceCondition | undefined {
  const { status, resolved, reasons, detailedReasons = [] } = definition
  const isCurrent = currentCondition?.status === status
  const byReason = Map.groupBy(reportedProblems, ({ reason }) => reason)
  const confirmed = reportedProblems.filter(
    ({ reason, nodes = 1 }) => reasons.includes(reason) && (byReason.get(reason)?.length ?? 0) >= nodes,
  )
  const explaining = reportedProblems.filter(({ reason }) => detailedReasons.includes(reason))
  const claims = confirmed.length > 0 && explaining.length > 0 ? explaining : confirmed
  if (claims.length === 0) return isCurrent ? resolved : undefined
  // Speakers may word the same problem differently. To avoid needless updates, leave the condition unchanged as long as any
  // speaker still reports its current message.
  if (isCurrent && claims.some(({ message }) => message === currentCondition.message)) return undefined
  // Ignore reports from before the controller started, because they may come from deleted nodes.
  const claim = claims.find(({ isFresh }) => isFresh)
  return claim && { status, reason: claim.reason, message: claim.message }
}
