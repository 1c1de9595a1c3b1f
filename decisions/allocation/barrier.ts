import { apiGroup } from "../../common/api-group.ts"
import type { ParsedService, ServiceCondition } from "../../config/objects.ts"

/*
 * A status write can reach the API server long after its sender has lost the Lease. It lands only if the Service still has the
 * resourceVersion that it names, so any change of the Service voids it. Two rules make this safe without a write to every Service:
 *
 * 1. A leader changes addresses only on a version of a Service that shows none, or that has the barrier condition.
 * 2. A new leader changes each such Service before it assigns an address.
 */

export const barrierConditionType = `${apiGroup}/Assigning`

export const hasBarrier = ({ conditions }: ParsedService): boolean => conditions?.[barrierConditionType] !== undefined

/** Returns true if a write of an earlier leader could still change the Service's addresses. */
export const needsBarrier = (service: ParsedService): boolean =>
  hasBarrier(service) || (service.type === "LoadBalancer" && service.ingress.every(({ ip }) => ip === ""))

/**
 * Builds a status that keeps the addresses and sets the condition. The message names the version, because the API server ignores
 * a write that changes nothing.
 */
export function buildBarrier(ingress: readonly string[], resourceVersion: string) {
  const message = `the controller is choosing addresses, and has voided all writes to resourceVersion ${resourceVersion}`
  const condition: ServiceCondition = { status: "True", reason: "ChoosingAddresses", message }
  return { ingress, annotations: {}, conditions: { [barrierConditionType]: condition } }
}
