import type { HistoryEntry } from "./entry.ts"
import type { AllocationDecidedMessage, HistoryCommand } from "./messages.ts"
import { describeRetentionAndConflicts } from "../../decisions/allocation/reasons.ts"

/** Returns the entry for an allocation decision, or undefined if the Service neither had nor needs an address. */
export function buildAddressEntry({
  atMs,
  service,
  before,
  decision,
  reasons,
  overwrittenBy,
}: Omit<AllocationDecidedMessage, "kind" | "inputs">): HistoryEntry | undefined {
  const { state, ingress, condition } = decision
  const common = {
    atMs,
    service,
    ...(condition !== undefined && {
      reasons: [condition.message, ...describeRetentionAndConflicts(reasons)].join("; "),
    }),
    ...(overwrittenBy !== undefined && { overwrittenBy }),
  }
  if (ingress.length > 0) {
    const type = ingress.join() === before.join() ? "address-kept" : "address-assigned"
    return { ...common, type, ips: ingress }
  }
  if (before.length > 0) return { ...common, type: "address-released", ips: before }
  return state === "waiting" ? { ...common, type: "address-refused" } : undefined
}

export const buildServiceDeletedEntry = ({
  atMs,
  service,
  ips,
}: Extract<HistoryCommand, { readonly kind: "service-deleted" }>): HistoryEntry => ({
  atMs,
  type: "address-released",
  service,
  ips,
  reasons: "the Service was deleted or changed its load-balancer class",
})
