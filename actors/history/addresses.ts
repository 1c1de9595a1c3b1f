import { omitUndefined } from "../../common/omit-undefined.ts"
import type { EventHistoryEntry } from "./entry.ts"
import type { IpAllocationDecidedMessage } from "./messages.ts"
import { describeAddressReuseAndConflicts } from "../../decisions/allocation/reasons.ts"

/** Builds the history entry for an address allocation. Returns undefined if the Service neither had nor needs an address. */
export function buildAllocationHistoryEntry({
  atMs,
  service,
  before,
  decision,
  reasons,
  overwrittenBy,
}: Omit<IpAllocationDecidedMessage, "kind" | "inputs">): EventHistoryEntry | undefined {
  const { state, ingress, condition } = decision
  const text = condition && [condition.message, ...describeAddressReuseAndConflicts(reasons)].join("; ")
  const common = { atMs, service, reason: text, overwrittenBy }
  if (ingress.length > 0) {
    const type = ingress.join() === before.join() ? "address-kept" : "address-assigned"
    return omitUndefined({ ...common, type, ips: ingress })
  }
  if (before.length > 0) return omitUndefined({ ...common, type: "address-released", ips: before })
  return state === "waiting" ? omitUndefined({ ...common, type: "address-refused" }) : undefined
}
