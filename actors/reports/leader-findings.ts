import type { FindingReason, ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import {
  formatSummaryLine,
  summarizeSilentLeader,
  summarizeLostReplies,
  summarizeLostRequests,
  type FailureSummary,
} from "../../diagnosis/summary-line.ts"
import { reachableCondition } from "../../decisions/service-conditions.ts"
import type { ReportedService, Layer2NetworkState } from "./messages.ts"

/** This node's ARP and NDP counters for each Service, sampled when the Service was first reported unreachable. */
export type CounterBaselines = ReadonlyMap<ServiceKey, CounterSample>

interface CounterSample {
  readonly atMs: number
  readonly requests: number
  readonly replies: number
}

interface LeaderProblems {
  /** The ARP and NDP counters at the start of each Service's outage. The next diagnosis counts packets from there. */
  readonly baselines: CounterBaselines
  readonly findings: readonly ServiceFinding[]
}

/** How long this node observes the ARP and NDP traffic of an unreachable Service, at least, before it reports a cause. */
const minObservationMs = 20_000
/** The extra time to observe ARP and NDP traffic, per unreachable Service. Test requests cover one address at a time. */
const perServiceMs = 2_000

/**
 * Returns true if this node announces the Service by layer 2, but other nodes report that the Service is unreachable.
 * A Service with several addresses does not count, because its condition does not say which address to examine.
 */
export const isReportedUnreachable = (service: ReportedService | undefined): boolean =>
  service?.conditions?.[reachableCondition.type]?.status === reachableCondition.status &&
  service.layer2?.interfacesMissing === false &&
  service.ips.length === 1 &&
  !service.hasParts

/**
 * Diagnoses Services that this node announces but other nodes report as unreachable. This node's ARP and NDP counters show
 * whether the requests or the replies are lost.
 */
export function findLeaderProblems(
  countersAtStart: CounterBaselines,
  unreachable: ReadonlyMap<ServiceKey, ReportedService>,
  currentCounters: Layer2NetworkState["counters"],
  ownNodeName: string,
  nowMs: number,
): LeaderProblems {
  const baselines = new Map<ServiceKey, CounterSample>()
  const findings: ServiceFinding[] = []
  for (const [service, { uid, ips }] of unreachable) {
    const [address = ""] = ips
    const now = {
      atMs: nowMs,
      requests: currentCounters.requests[address] ?? 0,
      replies: currentCounters.replies[address] ?? 0,
    }
    const known = countersAtStart.get(service)
    // If the request counter went down, the layer 2 thread has restarted, so take a new baseline.
    const baseline = known !== undefined && known.requests <= now.requests ? known : now
    baselines.set(service, baseline)
    if (nowMs - baseline.atMs < minObservationMs + perServiceMs * unreachable.size) continue
    const requests = now.requests - baseline.requests
    const replies = now.replies - baseline.replies
    const [reason, description] = classifyLoss(service, address, ownNodeName, requests, replies)
    findings.push({ service, uid, reason, message: formatSummaryLine(description) })
  }
  return { baselines, findings }
}

function classifyLoss(
  service: ServiceKey,
  address: string,
  ownNodeName: string,
  requests: number,
  replies: number,
): readonly [FindingReason, FailureSummary] {
  if (requests === 0) return ["RequestsLost", summarizeLostRequests(service, address, ownNodeName)]
  if (replies === 0) return ["NotAnswering", summarizeSilentLeader(service, address, ownNodeName)]
  return ["RepliesLost", summarizeLostReplies(service, address, ownNodeName, true)]
}
