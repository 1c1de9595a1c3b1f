import { hash } from "node:crypto"
import { apiGroup } from "../../common/api-group.ts"
import type { ParsedService, ServiceCondition } from "../../config/objects.ts"
import { getSharingConstraints } from "./request.ts"

/*
 * A controller that starts may find two Services on one address that may not share it. One of them has changed its ports, key or
 * selector since a controller accepted it, and that one must move. The status records what was accepted, because a tenant cannot
 * write there.
 */

export const sharingConditionType = `${apiGroup}/SharingAccepted`

/** Builds the condition for the Service's present terms. Returns undefined if it has no sharing key. */
export function buildSharingCondition(service: ParsedService): ServiceCondition | undefined {
  const { sharing, backend, ports } = getSharingConstraints(service)
  if (sharing === "") return undefined
  const digest = hash("sha256", JSON.stringify([sharing, backend, ports.toSorted()])).slice(0, 32)
  const message = `the sharing key and the ports conflict with no other Service (digest ${digest})`
  return { status: "True", reason: "NoConflict", message }
}

/** Compares the Service's terms with the accepted ones. Those are unknown if, for example, MetalLB assigned the address. */
export function checkAcceptedTerms(service: ParsedService): "same" | "changed" | "unknown" {
  const accepted = service.conditions?.[sharingConditionType]
  if (accepted === undefined) return "unknown"
  return accepted.message === buildSharingCondition(service)?.message ? "same" : "changed"
}
