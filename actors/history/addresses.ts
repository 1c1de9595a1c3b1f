import { omitUndefined } from "../../common/omit-undefined.ts"
import type { HistoryEntry } from "./entry.ts"
import type { AllocationDecidedMessage } from "./messages.ts"
import { describeOrigin } from "../../decisions/allocation/condition.ts"
import { describeRetention } from "../../decisions/allocation/reasons.ts"

/** Builds the history entry for an address allocation. Returns undefined if the Service neither had nor needs an address. */
export function buildAddressEntry({
  atMs,
  service,
  before,
  decision,
  reasons,
  overwrittenBy,
}: AllocationDecidedMessage): HistoryEntry | undefined {
  const { state, ingress, condition, pool } = decision
  // The entry names the addresses itself.
  const origin = condition?.status === "True" && pool !== undefined ? describeOrigin(pool, condition.reason) : undefined
  const text = condition && [origin ?? condition.message, ...describeRetention(reasons)].join("; ")
  const common = { atMs, service, reason: text, overwrittenBy }
  if (ingress.length > 0) {
    const type = ingress.join() === before.join() ? "address-kept" : "address-assigned"
    return omitUndefined({ ...common, type, ips: ingress })
  }
  if (before.length > 0) return omitUndefined({ ...common, type: "address-released", ips: before })
  return state === "waiting" ? omitUndefined({ ...common, type: "address-refused" }) : undefined
}
