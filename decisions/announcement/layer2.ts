import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { DecisionWithReasons } from "../verdict.ts"
import {
  selectL2AdvertisementsForService,
  listNodesInLayer2Election,
  type ReasonNodeCannotBeLayer2Leader,
  type Layer2ElectionOptions,
  buildLayer2LeaderElectionInputs,
  computeNodePreferenceScore,
  findAdvertisementIncompatibleWithIpSharing,
  findReasonNodeCannotBeLayer2Leader,
  dropAdvertisementsIfIpIsOutsideNodeSubnets,
} from "./candidates.ts"
import type { ClusterStateSeenBySpeaker } from "./cluster-view.ts"
import { rankElectionCandidates } from "./election.ts"
import { selectLayer2LeaderCandidates, type NodeLayer2ElectionEligibility } from "./electorate.ts"
import { hasLocalTrafficPolicy, listEndpointNodes, listServingEndpoints } from "./endpoints.ts"
import { mergeAdvertisementInterfaces, areAllL2AdvertisementInterfacesMissing } from "./interfaces.ts"
import type { Layer2AnnouncementReason } from "./layer2-reasons.ts"
import {
  canKeepAnsweringArpNdpDuringHandover,
  isCausedByNodeDrain,
  type ReasonNodeCannotAnnounce,
  findNodeIneligibleReason,
  reasonsToLogWhenNodeStopsAnnouncing,
} from "./node-eligibility.ts"
import {
  mergeL2AdvertisementElectionPolicies,
  explainPolicyEffectOnLayer2Leader,
  getNodePreferencesForLayer2Election,
} from "./policies.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** This node's layer 2 decision for a Service: the interfaces to answer ARP and NDP on, or the reason why it does not answer. */
export type Layer2AnnouncementDecision =
  | {
      readonly kind: "announce"
      readonly interfaces: "all" | readonly string[]
      /** True if this node was elected but cannot answer ARP or NDP, because it has none of the L2Advertisements' interfaces. */
      readonly interfacesMissing: boolean
    }
  | { readonly kind: "withhold"; readonly reason: WithdrawalReason }
  /** Gossip has not reported which speakers are alive yet, so no election is possible. The previous decision stays in effect. */
  | { readonly kind: "undecided" }

/** Decides whether this node answers ARP and NDP for a Service, and returns the decision with its reasons. */
export function decideLayer2Announcement(
  service: ParsedService,
  ips: readonly [Ip, ...Ip[]],
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterStateSeenBySpeaker,
  scope: Layer2ElectionOptions = {},
): DecisionWithReasons<Layer2AnnouncementDecision, Layer2AnnouncementReason> {
  const me = view.nodeName
  const serving = listServingEndpoints(endpoints)
  if (serving.length === 0) return withhold("notOwner", { rule: "no-endpoints" })

  // Include the L2Advertisements that select only other nodes, so that all speakers compute the same candidates.
  const advertisements = selectL2AdvertisementsForService(service, poolAdvertisements)
  if (advertisements.length === 0) {
    return withhold("noMatchingAdvertisement", { rule: "no-advertisement-selects-service" })
  }
  const advertisement = findAdvertisementIncompatibleWithIpSharing(advertisements, service)?.name
  if (advertisement !== undefined)
    return withhold("sharedIPWithServiceSelector", { rule: "shared-ip-with-service-selector", advertisement })
  const covering = advertisements.filter(({ nodes }) => nodes.has(me))
  if (covering.length === 0) {
    return withhold("noMatchingAdvertisement", {
      rule: "no-advertisement-covers-node",
      advertisements: advertisements.map(({ name }) => name),
    })
  }
  if (view.speakers === "unknown") {
    return { decision: { kind: "undecided" }, reasons: [{ rule: "members-unknown" }] }
  }

  const { policies, reasons: policyReasons } = mergeL2AdvertisementElectionPolicies(advertisements, view.election)
  const { shared } = scope
  const context = buildLayer2LeaderElectionInputs(service, ips, advertisements, endpoints, view, shared)
  const [ip] = context.ips
  const precedence = { ...context.preferred, ...getNodePreferencesForLayer2Election(ip, policies) }
  const rank = (nodes: readonly string[]) =>
    rankElectionCandidates(nodes, ip, (node) => computeNodePreferenceScore(node, advertisements), precedence)
  const { speakers } = view
  const checked = listNodesInLayer2Election(view, speakers, scope).map(
    (node): NodeLayer2ElectionEligibility => ({
      node,
      reason: findReasonNodeCannotBeLayer2Leader(node, context, speakers),
    }),
  )
  const { candidates, reasons } = selectLayer2LeaderCandidates(
    checked,
    view.withoutDrainSupport ?? new Set(),
    (nodes) => rank(nodes)[0]?.node,
  )
  reasons.unshift(...policyReasons)
  const services = shared?.services.filter((key) => key !== service.key)
  if (services !== undefined) reasons.push({ rule: "shared-address", services })
  const own = findNodeIneligibleReason(view, me)
  const withdrawal =
    own !== undefined && isCausedByNodeDrain(own) ? reasonsToLogWhenNodeStopsAnnouncing[own] : "notOwner"
  if (candidates.length === 0) return withhold(withdrawal, ...reasons, { rule: "no-candidates" })

  const ranked = rank(candidates)
  reasons.push(...explainPolicyEffectOnLayer2Leader(ip, ranked[0], policies), {
    rule: "election",
    ip,
    candidates: ranked,
  })
  const leader = ranked[0]?.node
  if (
    services !== undefined &&
    leader !== undefined &&
    hasLocalTrafficPolicy(service) &&
    !listEndpointNodes(serving).has(leader)
  ) {
    const reason = leader === me ? "noLocalEndpoints" : withdrawal
    return withhold(reason, ...reasons, { rule: "leader-lacks-endpoint", leader, services })
  }
  if (leader !== me) return withhold(withdrawal, ...reasons)

  const interfaces = mergeAdvertisementInterfaces(dropAdvertisementsIfIpIsOutsideNodeSubnets(covering, context))
  reasons.push({ rule: "interfaces", interfaces })
  const interfacesMissing = interfaces !== "all" && areAllL2AdvertisementInterfacesMissing(interfaces, view.interfaces)
  if (interfacesMissing) reasons.push({ rule: "interfaces-missing", interfaces })
  return { decision: { kind: "announce", interfaces, interfacesMissing }, reasons }
}

/** Returns the elected node, or undefined if no election was held. */
export const findLayer2Leader = (
  serviceDecision: DecisionWithReasons<Layer2AnnouncementDecision, Layer2AnnouncementReason>,
): string | undefined => serviceDecision.reasons.find((reason) => reason.rule === "election")?.candidates[0]?.node

/**
 * Returns the elected node that will take the address over from this node. This node must answer ARP and NDP in the meantime.
 * Returns undefined if this node is unable to answer, or if no other node is elected.
 */
export function findNodeToHandAddressTo(
  verdict: DecisionWithReasons<Layer2AnnouncementDecision, Layer2AnnouncementReason>,
  nodeName: string,
): string | undefined {
  const leader = findLayer2Leader(verdict)
  if (leader === undefined || leader === nodeName) return undefined
  const own = verdict.reasons.find((reason) => reason.rule === "candidate-excluded" && reason.node === nodeName)
  if (own?.rule !== "candidate-excluded") return leader
  return isIneligibleReason(own.reason) && canKeepAnsweringArpNdpDuringHandover(own.reason) ? leader : undefined
}

/**
 * Returns true if a layer 2 election excluded the node only because the node is drained, out of service, or stopping
 * its speaker.
 */
export function isNodeIneligibleOnlyBecauseOfDrain(
  { reasons }: DecisionWithReasons<Layer2AnnouncementDecision, Layer2AnnouncementReason>,
  nodeName: string,
): boolean {
  return reasons.some(
    (reason) =>
      reason.rule === "candidate-excluded" &&
      reason.node === nodeName &&
      isIneligibleReason(reason.reason) &&
      isCausedByNodeDrain(reason.reason),
  )
}

const isIneligibleReason = (reason: ReasonNodeCannotBeLayer2Leader): reason is ReasonNodeCannotAnnounce =>
  typeof reason === "string" && Object.hasOwn(reasonsToLogWhenNodeStopsAnnouncing, reason)

function withhold(
  reason: WithdrawalReason,
  ...reasons: readonly Layer2AnnouncementReason[]
): DecisionWithReasons<Layer2AnnouncementDecision, Layer2AnnouncementReason> {
  return { decision: { kind: "withhold", reason }, reasons }
}
