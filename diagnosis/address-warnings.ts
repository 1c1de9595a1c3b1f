import { excludeAnnotation } from "../config/pools.ts"
import { isLastingWarning } from "../decisions/allocation/condition.ts"
import { type AllocationReason, describeAllocationReason } from "../decisions/allocation/reasons.ts"
import type { Advice } from "./advice.ts"
import type { DiagnosisInput } from "./input.ts"
import { listServiceAddresses } from "./text.ts"

/** Lists what is wrong with the addresses that a Service keeps: another host has one, or another Service has a claim on it. */
export function findAddressWarnings(input: DiagnosisInput): readonly { message: string; fix: readonly Advice[] }[] {
  const { allocation } = input
  if (allocation.kind !== "decided" || listServiceAddresses(input).length === 0) return []
  return allocation.verdict.reasons
    .filter(isLastingWarning)
    .map((reason) => ({ message: describeAllocationReason(reason), fix: [{ text: describeFix(reason) }] }))
}

function describeFix(reason: AllocationReason): string {
  if (reason.kind !== "address-in-use")
    return "Request another address for the Service that has the claimed one, or remove the claim"
  const move = `another address for the Service, and list ${reason.address} in the pool's annotation ${excludeAnnotation}`
  return reason.use.kind === "api-server"
    ? `Unless clients are meant to reach the API server through this Service, request ${move}`
    : `Request ${move}`
}
