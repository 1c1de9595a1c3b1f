import { excludeAnnotation } from "../config/pools.ts"
import { additionalAnnotation, allowAnnotation } from "../config/additional-ips.ts"
import { isLastingWarning } from "../decisions/allocation/condition.ts"
import { type AllocationReason, describeAllocationReason } from "../decisions/allocation/reasons.ts"
import type { Advice } from "./advice.ts"
import type { DiagnosisInput } from "./input.ts"
import { formatList, listServiceAddresses } from "./text.ts"

/** Lists what is wrong with the addresses that a Service keeps: one is in no pool, or another host or Service has a claim on it. */
export function findAddressWarnings(input: DiagnosisInput): readonly { message: string; fix: readonly Advice[] }[] {
  const { allocation } = input
  if (allocation.kind !== "decided" || listServiceAddresses(input).length === 0) return []
  return allocation.verdict.reasons.flatMap((reason) => {
    if (isLastingWarning(reason))
      return { message: describeAllocationReason(reason), fix: [{ text: describeFix(reason) }] }
    if (reason.kind !== "not-kept" || reason.refusal.kind !== "not-in-a-pool") return []
    const message = `the controller is about to move the Service, because no pool has ${formatList(reason.addresses)}`
    return { message, fix: [{ text: "To keep the address, or get it back within an hour, put its range into a pool" }] }
  })
}

function describeFix(reason: AllocationReason): string {
  if (reason.kind === "additional-refused" && reason.refusal.kind === "not-in-a-pool")
    return `Put the address's range into a pool, or remove the entry from the Service's annotation ${additionalAnnotation}`
  if (reason.kind === "additional-refused")
    return reason.refusal.kind === "not-allowed"
      ? `Set the annotation ${allowAnnotation} of pool ${reason.refusal.pool} to "true", or remove the address from the Service`
      : `Correct or remove the entry in the Service's annotation ${additionalAnnotation}`
  if (reason.kind === "pool-renamed")
    return `Request pool ${reason.pool} in the Service's manifest. The Service keeps its address`
  if (reason.kind !== "address-in-use")
    return "Request another address for the Service that has the claimed one, or remove the claim"
  return `Request another address for the Service, and list ${reason.address} in the pool's annotation ${excludeAnnotation}`
}
