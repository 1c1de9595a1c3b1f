import type { ParsedService } from "../../config/objects.ts"
import type { AllocationVerdict } from "./outcome.ts"
import { getSharingConstraints, parseCurrentAddresses } from "./request.ts"

/**
 * The state of a new Service whose address this leader has `chosen`, or is `replacing`. Only such a Service gets another one when a
 * speaker withholds its address, which a speaker does only before any node has announced it.
 */
export type Tentative = "chosen" | "replacing"

/** Returns the state after a decision. `before` is `new` if there is no record of the Service. */
export function followChoice(
  before: Tentative | "new" | undefined,
  service: ParsedService,
  { reasons, decision }: AllocationVerdict,
): Tentative | undefined {
  if (before === undefined || getSharingConstraints(service).sharing !== "") return undefined
  const has = (kind: string) => reasons.some((reason) => reason.kind === kind)
  if (before === "chosen" && !has("choice-taken")) return has("kept") ? "chosen" : undefined
  if (before === "new" && parseCurrentAddresses(service).length > 0) return undefined
  if (decision.state === "waiting") return before === "new" ? undefined : "replacing"
  const method = reasons.find((reason) => reason.kind === "assigned")?.method ?? ""
  return ["automatic", "pool-selects-service", "requested-pool"].includes(method) ? "chosen" : undefined
}
