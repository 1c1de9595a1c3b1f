import type { HistoryEntry } from "./entry.ts"
import type { AddressesDecided, HistoryCommand } from "./messages.ts"
import { describeReservations } from "../../decisions/allocation/reasons.ts"

/** Returns the entry for an allocation decision, or undefined if the Service neither had nor needs an address. */
export function addressEntry({
  atMs,
  service,
  before,
  decision,
  reasons,
  overwrittenBy,
}: Omit<AddressesDecided, "kind" | "on">): HistoryEntry | undefined {
  const { state, ingress, condition } = decision
  const about = {
    atMs,
    service,
    ...(condition !== undefined && { reasons: [condition.message, ...describeReservations(reasons)].join("; ") }),
    ...(overwrittenBy !== undefined && { overwrittenBy }),
  }
  if (ingress.length > 0) {
    const what = ingress.join() === before.join() ? "address-kept" : "address-given"
    return { ...about, what, ips: ingress }
  }
  if (before.length > 0) return { ...about, what: "address-freed", ips: before }
  return state === "waiting" ? { ...about, what: "address-refused" } : undefined
}

export const serviceGoneEntry = ({
  atMs,
  service,
  ips,
}: Extract<HistoryCommand, { readonly kind: "service-gone" }>): HistoryEntry => ({
  atMs,
  what: "address-freed",
  service,
  ips,
  reasons: "the Service was deleted or changed its load-balancer class",
})
