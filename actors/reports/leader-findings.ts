import type { ServiceProblemReason, DetectedServiceProblem } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import {
  formatServiceFailureSummary,
  summarizeMissingArpNdpReply,
  describeLostArpNdpReplies,
  describeLostArpNdpRequests,
  type ServiceFailureSummary,
} from "../../diagnosis/summary-line.ts"
import { serviceReachableCondition } from "../../decisions/service-conditions.ts"
import type { ServiceAnnouncementSummary, SpeakerLayer2HealthSnapshot } from "./messages.ts"

/** This node's ARP and NDP counters for each Service, sampled when the Service was first reported unreachable. */
export type ArpNdpCountersAtStartOfOutage = ReadonlyMap<ServiceKey, RequestAndReplyCounts>

interface RequestAndReplyCounts {
  readonly atMs: number
  readonly requests: number
  readonly replies: number
}

interface UnreachableServiceDiagnoses {
  /** The ARP and NDP counters at the start of each Service's outage. The next diagnosis counts packets from there. */
  readonly baselines: ArpNdpCountersAtStartOfOutage
  readonly findings: readonly DetectedServiceProblem[]
}

/** How long this node observes the ARP and NDP traffic of an unreachable Service, at least, before it reports a cause. */
const minObservationMs = 20_000
/** The extra time to observe ARP and NDP traffic, per unreachable Service. Test requests cover one address at a time. */
const perServiceMs = 2_000

/** Returns true if this node announces the Service by layer 2, but other nodes report that the Service is unreachable. */
export const isServiceUnreachableFromOtherNodes = (service: ServiceAnnouncementSummary | undefined): boolean =>
  service?.conditions?.[serviceReachableCondition.type]?.status === serviceReachableCondition.status &&
  service.layer2?.interfacesMissing === false

/**
 * Diagnoses Services that this node announces but other nodes report as unreachable. This node's ARP and NDP counters show
 * whether the requests or the replies are lost.
 */
export function diagnoseUnreachableServices(
  countersAtStart: ArpNdpCountersAtStartOfOutage,
  unreachable: ReadonlyMap<ServiceKey, ServiceAnnouncementSummary>,
  currentCounters: SpeakerLayer2HealthSnapshot["counters"],
  ownNodeName: string,
  nowMs: number,
): UnreachableServiceDiagnoses {
  const sum = (counts: Readonly<Record<string, number>>, ips: readonly string[]) =>
    ips.reduce((total, ip) => total + (counts[ip] ?? 0), 0)
  const baselines = new Map<ServiceKey, RequestAndReplyCounts>()
  const findings: DetectedServiceProblem[] = []
  for (const [service, { uid, ips, conditions }] of unreachable) {
    const now = {
      atMs: nowMs,
      requests: sum(currentCounters.requests, ips),
      replies: sum(currentCounters.replies, ips),
    }
    const known = countersAtStart.get(service)
    // If the request counter went down, the layer 2 thread has restarted, so take a new baseline.
    const baseline = known !== undefined && known.requests <= now.requests ? known : now
    baselines.set(service, baseline)
    if (nowMs - baseline.atMs < minObservationMs + perServiceMs * unreachable.size) continue
    const message = conditions?.[serviceReachableCondition.type]?.message ?? ""
    const address = ips.find((ip) => message.includes(` ${ip}:`)) ?? ips[0] ?? ""
    const [requests, replies] = [now.requests - baseline.requests, now.replies - baseline.replies]
    const [reason, description] = classifyLoss(service, address, ownNodeName, requests, replies)
    findings.push({ service, uid, reason, message: formatServiceFailureSummary(description) })
  }
  return { baselines, findings }
}

function classifyLoss(
  service: ServiceKey,
  address: string,
  ownNodeName: string,
  requests: number,
  replies: number,
): readonly [ServiceProblemReason, ServiceFailureSummary] {
  if (requests === 0) return ["RequestsLost", describeLostArpNdpRequests(service, address, ownNodeName)]
  if (replies === 0) return ["NotAnswering", summarizeMissingArpNdpReply(service, address, ownNodeName)]
  return ["RepliesLost", describeLostArpNdpReplies(service, address, ownNodeName, true)]
}
