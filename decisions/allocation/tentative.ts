import type { ParsedService } from "../../config/objects.ts"
import type { AllocationVerdict } from "./outcome.ts"
import { getSharingConstraints, parseCurrentAddresses } from "./request.ts"

/**
 * Returns true if the Service is new, and this leader has chosen its address or is replacing it. Only such a Service gets another
 * one when a speaker withholds it, which a speaker does only before any node has announced it. `before` is `known` for a Service
 * that is not tentative, and has had an address.
 */
export function isTentative(
  service: ParsedService,
  { reasons }: AllocationVerdict,
  before: "new" | "tentative" | "known",
): boolean {
  const has = (kind: string) => reasons.some((reason) => reason.kind === kind)
  const method = reasons.find((reason) => reason.kind === "assigned")?.method ?? ""
  const isChosen = ["automatic", "pool-selects-service", "requested-pool"].includes(method)
  if (before === "known" || getSharingConstraints(service).sharing !== "") return false
  if (before === "new") return isChosen && parseCurrentAddresses(service).length === 0
  return (
    has("kept") ||
    has("choice-taken") ||
    (!has("not-kept") && !has("other-pool-requested") && (isChosen || method === ""))
  )
}
