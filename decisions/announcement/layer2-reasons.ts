import type { Ip } from "../../protocols/ip.ts"
import { describeExclusion, type ExclusionReason } from "./candidates.ts"
import { describeStanding } from "./criteria.ts"
import type { RankedCandidate } from "./election.ts"
import { describePolicy, type PolicyReason } from "./policies.ts"

export type Layer2Reason =
  | { readonly rule: "no-endpoints" }
  | { readonly rule: "no-advertisement-selects-service" }
  | { readonly rule: "shared-ip-with-service-selector"; readonly advertisement: string }
  | { readonly rule: "no-advertisement-covers-node"; readonly advertisements: readonly string[] }
  | { readonly rule: "members-unknown" }
  | { readonly rule: "candidate-excluded"; readonly node: string; readonly reason: ExclusionReason }
  /**
   * `node` is drained, but keeps announcing the address because no other node would take over.
   * All other eligible nodes run speakers that ignore drains, such as MetalLB's. `for` lists those nodes.
   */
  | { readonly rule: "drain-waits"; readonly node: string; readonly for: readonly string[] }
  | { readonly rule: "no-candidates" }
  /** The Service shares an address with other Services, so one election covers them all. `services` names up to five others. */
  | { readonly rule: "shared-address"; readonly services: readonly string[] }
  /**
   * No eligible node has endpoints for all Services that share the address.
   * So the election chose a node (`leader`) that has no endpoint for this Service.
   */
  | { readonly rule: "leader-lacks-endpoint"; readonly leader: string; readonly services: readonly string[] }
  | { readonly rule: "election"; readonly ip: Ip; readonly candidates: readonly RankedCandidate[] }
  | { readonly rule: "interfaces"; readonly interfaces: "all" | readonly string[] }
  | { readonly rule: "interfaces-missing"; readonly interfaces: readonly string[] }
  | PolicyReason

export function describeLayer2Reason(reason: Layer2Reason): string {
  switch (reason.rule) {
    case "no-endpoints":
      return "the Service has no ready endpoint"
    case "no-advertisement-selects-service":
      return "no L2Advertisement of the pool selects the Service"
    case "shared-ip-with-service-selector":
      return `allow-shared-ip is incompatible with serviceSelectors on L2 advertisements (${reason.advertisement})`
    case "no-advertisement-covers-node":
      return `the nodeSelectors of L2Advertisement ${reason.advertisements.join(", ")} do not match this node`
    case "members-unknown":
      return "gossip has not reported yet which speakers are alive"
    case "candidate-excluded":
      return `${reason.node} is not eligible to announce the address: ${describeExclusion(reason.reason)}`
    case "drain-waits":
      return `${reason.node} keeps announcing the address despite the request to drain the node. The speakers on ${reason.for.join(", ")} would not take over, because they run MetalLB or a Troupe version without drain support`
    case "no-candidates":
      return "no node is eligible to announce the address"
    case "shared-address":
      return `the address is shared with ${reason.services.join(", ")}, so one node is elected for all these Services`
    case "leader-lacks-endpoint":
      return `${reason.leader} announces the shared address for ${reason.services.join(", ")}, but this Service has externalTrafficPolicy Local and no endpoint on that node`
    case "election":
      return `candidates for ${reason.ip} in election order: ${reason.candidates.map(describeRanked).join(", ")}`
    case "interfaces":
      return reason.interfaces === "all" ? "on all interfaces" : `on the interfaces ${reason.interfaces.join(", ")}`
    case "interfaces-missing":
      return `none of the interfaces ${reason.interfaces.join(", ")} exists on this node`
    case "policies-off":
    case "policies-unknown":
    case "policy-not-shared":
    case "spread":
      return describePolicy(reason)
  }
}

function describeRanked(candidate: RankedCandidate): string {
  const { node, digest } = candidate
  return `${node} (${describeStanding(candidate).join(", ")}, digest ${digest.slice(0, 16)})`
}
