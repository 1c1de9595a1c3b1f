import { quoteGoList, quoteGoString } from "../../config/go-text.ts"
import type { ParsedService } from "../../config/objects.ts"
import { type AllocationReason, describeAllocationReason, describeRefusal } from "./reasons.ts"
import { legacyAnnotationPrefix } from "./request.ts"

/** A Kubernetes Event that is yet to be sent for a Service. */
export interface PendingEvent {
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

const normal = (reason: string, message: string): PendingEvent => ({ type: "Normal", reason, message })
const warning = (reason: string, message: string): PendingEvent => ({ type: "Warning", reason, message })

/** MetalLB had four annotations with the old prefix, but a tenant can invent thousands. */
const maxDeprecations = 8

/** Returns the Events of a decision. To avoid repeats, they are sent only if the Service is updated (`hasChanged`). */
export const buildEvents = (
  service: ParsedService,
  reasons: readonly AllocationReason[],
  hasChanged: boolean,
): readonly PendingEvent[] => [
  ...reasons.flatMap((reason) => toMetalLBEvent(service, reason) ?? []),
  ...reasons.flatMap((reason) => {
    const name = reason.kind === "renumbered" && !reason.isKept ? "HostPartChanged" : warnings[reason.kind]
    return name === undefined ? [] : warning(name, describeAllocationReason(reason))
  }),
  ...Object.keys(hasChanged ? service.annotations : {})
    .filter((key) => key.startsWith(legacyAnnotationPrefix))
    .slice(0, maxDeprecations)
    .map((key) => warning("deprecatedAnnotation", `Service uses deprecated annotation ${key}`)),
]

const warnings: Readonly<Partial<Record<AllocationReason["kind"], string>>> = {
  "reserved-for-other": "AddressReserved",
  "additional-refused": "AdditionalIPRefused",
  "pool-renamed": "PoolRenamed",
  "address-in-use": "AddressInUse",
}

function toMetalLBEvent({ key, clusterIPs }: ParsedService, reason: AllocationReason): PendingEvent | undefined {
  const text = () => describeAllocationReason(reason)
  if (reason.kind === "dual-stack-needs-two-cluster-ips") return warning("not enough clusterips", text())
  if (reason.kind === "current-family-unknown")
    return warning(
      "nolbIPsIPFamily",
      `Failed to retrieve LBIPs IPFamily for ${quoteGoList(reason.error.addresses)}: ${text()}`,
    )
  if (reason.kind === "service-family-unknown")
    return warning(
      "noclusterIPsIPFamily",
      `Failed to retrieve ClusterIPs IPFamily for ${quoteGoList(clusterIPs)} ${clusterIPs[0] ?? ""}: ${text()}`,
    )
  if (reason.kind === "not-kept")
    return normal(
      "ClearAssignment",
      `current IP for ${quoteGoString(key)} not allowed by config, will attempt for new IP assignment: ${describeRefusal(reason.refusal)}`,
    )
  if (reason.kind === "request-invalid")
    return warning("LoadBalancerFailed", `invalid requested loadbalancer IPs: ${text()}`)
  if (reason.kind === "not-assigned")
    return warning(
      "AllocationFailed",
      `Failed to allocate IP for ${quoteGoString(key)}: ${describeRefusal(reason.refusal)}`,
    )
  if (reason.kind === "family-not-added") return normal("AdditionalAssignFailed", text())
  if (reason.kind === "additional" && reason.isNew)
    return normal("IPAllocated", `Assigned additional IP ${quoteGoString(reason.address)}`)
  if (reason.kind !== "assigned") return undefined
  return reason.method === "second-ip-family"
    ? normal("IPAllocated", `Assigned additional IP ${quoteGoString(reason.addresses.at(-1) ?? "")}`)
    : normal("IPAllocated", `Assigned IP ${quoteGoList(reason.addresses)}`)
}
