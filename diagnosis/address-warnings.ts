import { excludeAnnotation } from "../config/pools.ts"
import { isLastingWarning } from "../decisions/allocation/condition.ts"
import { describeAllocationReason } from "../decisions/allocation/reasons.ts"
import type { Advice } from "./advice.ts"
import type { DiagnosisInput } from "./input.ts"
import { listServiceAddresses } from "./text.ts"

/** Lists what is wrong with the addresses that a Service keeps: another host has one, or another Service has a claim on it. */
export function findAddressWarnings(input: DiagnosisInput): readonly { message: string; fix: readonly Advice[] }[] {
  const { allocation } = input
  if (allocation.kind !== "decided" || listServiceAddresses(input).length === 0) return []
  return allocation.verdict.reasons.filter(isLastingWarning).map((reason) => {
    const text =
      reason.kind === "address-in-use"
        ? `Request another address for the Service, and list ${reason.address} in the pool's annotation ${excludeAnnotation}`
        : "Request another address for the Service that has the claimed one, or remove the claim"
    return { message: describeAllocationReason(reason), fix: [{ text }] }
  })
}
