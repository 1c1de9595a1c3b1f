import { buildDesiredStatus, applyPendingWrite } from "../../decisions/allocation/pending-write.ts"
import type { AllocationOutcome } from "../../decisions/allocation/outcome.ts"
import type { ParsedService } from "../../config/objects.ts"

/** Returns a LoadBalancer Service, by default single-stack IPv4. */
export function service(key: string, overrides: Partial<ParsedService> = {}): ParsedService {
  const [namespace = "", name = ""] = key.split("/")
  return {
    key,
    namespace,
    name,
    uid: `uid-of-${key}`,
    resourceVersion: "1",
    labels: {},
    annotations: {},
    type: "LoadBalancer",
    clusterIPs: ["10.96.0.1"],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "SingleStack",
    externalTrafficPolicy: "Cluster",
    selector: { app: name },
    ports: [{ protocol: "TCP", port: 80 }],
    ingress: [],
    ...overrides,
  }
}

export const dualStack = {
  clusterIPs: ["10.96.0.1", "fd00::1"],
  ipFamilies: ["IPv4", "IPv6"],
  ipFamilyPolicy: "PreferDualStack",
} as const

export const holding = (...addresses: string[]): Pick<ParsedService, "ingress"> => ({
  ingress: addresses.map((ip) => ({ ip })),
})

/** Returns the Service after the decision has been written. */
export function asWritten(facts: ParsedService, decision: AllocationOutcome): ParsedService {
  const desired = buildDesiredStatus(facts, facts, decision, false)
  return desired === undefined ? facts : applyPendingWrite(facts, { desired })
}
