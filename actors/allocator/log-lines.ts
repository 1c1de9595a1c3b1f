import type { LogSeverity } from "../../common/log.ts"
import { type AllocationReason, describeRefusal, describeAllocationReason } from "../../decisions/allocation/reasons.ts"
import type { PendingEvent } from "../../decisions/allocation/events.ts"

interface LogLine {
  readonly level: LogSeverity
  readonly message: string
  readonly fields: Readonly<Record<string, unknown>>
}

/**
 * Returns the log lines for an allocation decision. Where MetalLB's controller logs the same event, its text and keys are used.
 */
export function buildAllocationLogLines(
  reasons: readonly AllocationReason[],
  events: readonly PendingEvent[],
): readonly LogLine[] {
  return [...reasons.flatMap(toLogLines), ...events.flatMap(toDeprecationLines)]
}

const buildClearLine = (level: LogSeverity, message: string, fields: LogLine["fields"]): LogLine => ({
  level,
  message,
  fields: { event: "clearAssignment", ...fields },
})
const additionalIpLine: LogLine = {
  level: "info",
  message: "familyPolicy is PreferDualStack, trying to assign additional ip",
  fields: { event: "tryAssignAdditionalIP" },
}

function toLogLines(reason: AllocationReason): readonly LogLine[] {
  switch (reason.kind) {
    case "not-a-load-balancer":
      return [buildClearLine("debug", "not a LoadBalancer", { reason: "notLoadBalancer" })]
    case "no-pools":
      return [buildClearLine("debug", "pools are empty", { reason: "noConfig" })]
    case "no-cluster-ips":
      return [buildClearLine("info", "No ClusterIPs", { reason: "noClusterIPs" })]
    case "dual-stack-needs-two-cluster-ips": {
      const text = "requires dual stack but clusterips are not dual stack"
      return [buildClearLine("error", text, { reason: text, clusterips: reason.clusterIPs })]
    }
    case "current-family-unknown":
      return [buildClearLine("error", "Failed to retrieve lbIPs family", { reason: "nolbIPsIPFamily" })]
    case "service-family-unknown":
      return [buildClearLine("error", "Failed to retrieve clusterIPs family", { reason: "noclusterIPsIPFamily" })]
    case "not-kept": {
      const fields = { error: describeRefusal(reason.refusal), ip: reason.addresses }
      return [buildClearLine("info", "current IP not allowed by config, clearing", fields)]
    }
    case "other-pool-requested": {
      const message = "user requested a different pool than the one currently assigned"
      return [buildClearLine("info", message, { reason: "differentPoolRequested", pool: reason.pool })]
    }
    case "other-addresses-requested": {
      const message = "user requested a different IP than the one currently assigned"
      return [buildClearLine("info", message, { reason: "differentIPRequested", ip: reason.addresses })]
    }
    case "request-invalid": {
      const fields = { event: "loadbalancerIP", error: describeRefusal(reason.error) }
      return [{ level: "error", message: "invalid requested loadbalancer IPs", fields }]
    }
    case "assigned": {
      const { addresses, pool } = reason
      if (reason.method !== "second-ip-family")
        return [buildAllocatedLine("IP address assigned by controller", { ip: addresses, pool })]
      return [
        additionalIpLine,
        buildAllocatedLine("Additional IP address assigned by controller", { ip: addresses.at(-1), pool }),
      ]
    }
    case "family-not-added":
      return [additionalIpLine]
    case "not-assigned": {
      const fields = { op: "allocateIPs", error: describeRefusal(reason.refusal) }
      return [{ level: "error", message: "IP allocation failed", fields }]
    }
    case "not-restored":
    case "retention-overridden": {
      const fields = { op: "addressRetention", ip: reason.address }
      return [{ level: "info", message: describeAllocationReason(reason), fields }]
    }
    case "replaced":
      return [
        { level: "warn", message: describeAllocationReason(reason), fields: { op: "allocateIPs", ip: reason.to } },
      ]
    case "renumbered": {
      const fields = { op: "allocateIPs", ip: reason.to }
      return [{ level: reason.isKept ? "info" : "warn", message: describeAllocationReason(reason), fields }]
    }
    case "choice-taken":
    case "pool-renamed":
    case "claim-unmet":
    case "sharers-awaited":
    case "additional-refused":
      return [{ level: "warn", message: describeAllocationReason(reason), fields: { op: "allocateIPs" } }]
    case "reserved-for-other":
    case "address-in-use": {
      const fields = { op: "allocateIPs", ip: reason.address }
      return [{ level: "warn", message: describeAllocationReason(reason), fields }]
    }
    case "additional": {
      const fields = { event: "ipAllocated", ip: reason.address }
      return reason.isNew ? [{ level: "info", message: describeAllocationReason(reason), fields }] : []
    }
    case "family-changed":
    case "kept":
    case "pool-skipped":
      return []
    default:
      return reason satisfies never
  }
}

const buildAllocatedLine = (message: string, fields: LogLine["fields"]): LogLine => ({
  level: "info",
  message,
  fields: { event: "ipAllocated", ...fields },
})

/** Returns the log line for a `deprecatedAnnotation` Event. */
function toDeprecationLines({ reason, message }: PendingEvent): readonly LogLine[] {
  if (reason !== "deprecatedAnnotation") return []
  const fields = { event: reason, annotation: message.split(" ").at(-1) }
  const text = "The used annotation is deprecated. Support might get removed in future versions"
  return [{ level: "warn", message: text, fields }]
}
