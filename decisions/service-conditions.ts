import { apiGroup } from "../common/api-group.ts"
import type { ServiceProblemReason, DetectedServiceProblem } from "../config/cluster-api.ts"
import type { ServiceCondition } from "../config/facts.ts"

/** Defines a Service condition that the controller sets when speakers report certain problems. */
export interface ServiceConditionDefinition {
  readonly type: string
  readonly reasons: readonly ServiceProblemReason[]
  /**
   * Reasons that explain a problem in more detail, but do not set the Service condition by themselves. If speakers report both
   * one of `reasons` and a detailed reason, the condition shows the detailed reason and its message.
   */
  readonly detailedReasons?: readonly ServiceProblemReason[]
  /** The `status` of the Service condition while a speaker reports a problem whose reason code is listed in `reasons`. */
  readonly status: ServiceCondition["status"]
  /** The condition to write when no speaker reports the problem any longer. */
  readonly resolved: ServiceCondition
  /** The `reason` of the Kubernetes Event that the controller emits for this condition. Absent if the speakers emit the Event. */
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
    message: "the speakers no longer report a split brain for this Service's addresses",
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
    message: "the speakers no longer report this Service as unreachable",
  },
  event: "notReachable",
}

/** A problem with a Service, as reported by one speaker. */
export interface SpeakerProblemReport extends Pick<DetectedServiceProblem, "reason" | "message" | "nodes"> {
  /**
   * True if the report was made after this controller started. An older report may come from a node that no longer exists, so it
   * can keep a condition set but cannot set a new one.
   */
  readonly isFresh: boolean
}

/** Computes a Service condition from the speakers' problem reports. Returns undefined if no update is needed. */
export function decideServiceCondition(
  { status, resolved, reasons, detailedReasons = [] }: ServiceConditionDefinition,
  currentCondition: ServiceCondition | undefined,
  findings: readonly SpeakerProblemReport[],
): ServiceCondition | undefined {
  const isCurrent = currentCondition?.status === status
  const byReason = Map.groupBy(findings, ({ reason }) => reason)
  const confirmed = findings.filter(
    ({ reason, nodes = 1 }) => reasons.includes(reason) && (byReason.get(reason)?.length ?? 0) >= nodes,
  )
  const explaining = findings.filter(({ reason }) => detailedReasons.includes(reason))
  const claims = confirmed.length > 0 && explaining.length > 0 ? explaining : confirmed
  if (claims.length === 0) return isCurrent ? resolved : undefined
  // Speakers may describe the same problem differently. To avoid needless updates, keep the message while any speaker reports it.
  if (isCurrent && claims.some(({ message }) => message === currentCondition.message)) return undefined
  const claim = claims.find(({ isFresh }) => isFresh)
  return claim && { status, reason: claim.reason, message: claim.message }
}
