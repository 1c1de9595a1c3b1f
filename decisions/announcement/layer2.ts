import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import {
  selectAdvertisements,
  listConsideredNodes,
  type ElectionScope,
  buildElectionContext,
  computePreferenceScore,
  findSharingConflict,
  findExclusion,
  filterBySubnet,
} from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { rankCandidates } from "./election.ts"
import { selectCandidates, type NodeEligibility } from "./electorate.ts"
import { hasLocalTrafficPolicy, listEndpointNodes, listServingEndpoints } from "./endpoints.ts"
import { mergeInterfaces, areInterfacesMissing } from "./interfaces.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { allowsHandover, findIneligibleReason, isDrainReason, isIneligibleReason, rows } from "./fitness.ts"
import { resolvePolicies, listPolicyReasons, getElectionPrecedence } from "./policies.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** This node's layer 2 decision for a Service: the interfaces to answer ARP and NDP on, or the reason why it does not answer. */
export type Layer2Decision =
  | {
      readonly kind: "announce"
      readonly interfaces: "all" | readonly string[]
      /** True if this node was elected but cannot answer ARP or NDP, because it has none of the L2Advertisements' interfaces. */
      readonly interfacesMissing: boolean
    }
  | { readonly kind: "withhold"; readonly reason: WithdrawalReason }
  /** Gossip has not reported which speakers are alive yet, so no election is possible. The previous decision stays in effect. */
  | { readonly kind: "undecided" }

/** Decides whether this node answers ARP and NDP for a Service. Every speaker with the same inputs elects the same node. */
export function decideLayer2(
  service: ParsedService,
  ips: readonly [Ip, ...Ip[]],
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  scope: ElectionScope = {},
): Verdict<Layer2Decision, Layer2Reason> {
  const me = view.nodeName
  const serving = listServingEndpoints(endpoints)
  if (serving.length === 0) return withhold("notOwner", { rule: "no-endpoints" })

  // Include the L2Advertisements that select only other nodes, so that all speakers compute the same candidates.
  const advertisements = selectAdvertisements(service, poolAdvertisements)
  if (advertisements.length === 0) {
    return withhold("noMatchingAdvertisement", { rule: "no-advertisement-selects-service" })
  }
  const advertisement = findSharingConflict(advertisements, service)?.name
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

  const { policies, reasons: policyReasons } = resolvePolicies(advertisements, view.election)
  const { shared } = scope
  const context = buildElectionContext(service, ips, advertisements, endpoints, view, shared)
  const { ip } = context
  const precedence = { ...context.preferred, ...getElectionPrecedence(ip, policies) }
  const rank = (nodes: readonly string[]) =>
    rankCandidates(nodes, ip, (node) => computePreferenceScore(node, advertisements), precedence)
  const { speakers } = view
  const checked = listConsideredNodes(view, speakers, scope).map(
    (node): NodeEligibility => ({
      node,
      reason: findExclusion(node, context, speakers),
    }),
  )
  const { candidates, reasons } = selectCandidates(
    checked,
    view.withoutDrainSupport ?? new Set(),
    (nodes) => rank(nodes)[0]?.node,
  )
  reasons.unshift(...policyReasons)
  const services = shared?.services.filter((key) => key !== service.key)
  if (services !== undefined) reasons.push({ rule: "shared-address", services })
  const own = findIneligibleReason(view, me)
  const withdrawal = own !== undefined && isDrainReason(own) ? rows[own].withdrawal : "notOwner"
  if (candidates.length === 0) return withhold(withdrawal, ...reasons, { rule: "no-candidates" })

  const ranked = rank(candidates)
  reasons.push(...listPolicyReasons(ip, ranked[0], policies), {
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

  const interfaces = mergeInterfaces(filterBySubnet(covering, context))
  reasons.push({ rule: "interfaces", interfaces })
  const interfacesMissing = interfaces !== "all" && areInterfacesMissing(interfaces, view.interfaces)
  if (interfacesMissing) reasons.push({ rule: "interfaces-missing", interfaces })
  return { decision: { kind: "announce", interfaces, interfacesMissing }, reasons }
}

/** Returns the elected node, or undefined if no election was held. */
export const findLayer2Leader = (serviceDecision: Verdict<Layer2Decision, Layer2Reason>): string | undefined =>
  serviceDecision.reasons.find((reason) => reason.rule === "election")?.candidates[0]?.node

/**
 * Returns the elected node that will take the address over from this node. This node must answer ARP and NDP in the meantime.
 * Returns undefined if this node is unable to answer, or if no other node is elected.
 */
export function findSuccessor(verdict: Verdict<Layer2Decision, Layer2Reason>, nodeName: string): string | undefined {
  const leader = findLayer2Leader(verdict)
  const isExcluded = findOwnExclusion(verdict, nodeName) !== undefined
  return leader === nodeName || (isExcluded && !mayHandOver(verdict, nodeName)) ? undefined : leader
}

/** Returns true if the election excluded the node for a reason that lets it answer until another node does. */
export function mayHandOver(verdict: Verdict<Layer2Decision, Layer2Reason>, nodeName: string): boolean {
  const reason = findOwnExclusion(verdict, nodeName)
  return isIneligibleReason(reason) && allowsHandover(reason)
}

/**
 * Returns true if a layer 2 election excluded the node only because the node is drained, out of service, or stopping
 * its speaker.
 */
export function isOnlyDrained(verdict: Verdict<Layer2Decision, Layer2Reason>, nodeName: string): boolean {
  const reason = findOwnExclusion(verdict, nodeName)
  return isIneligibleReason(reason) && isDrainReason(reason)
}

const findOwnExclusion = ({ reasons }: Verdict<Layer2Decision, Layer2Reason>, nodeName: string) =>
  reasons.filter((reason) => reason.rule === "candidate-excluded").find(({ node }) => node === nodeName)?.reason

function withhold(
  reason: WithdrawalReason,
  ...reasons: readonly Layer2Reason[]
): Verdict<Layer2Decision, Layer2Reason> {
  return { decision: { kind: "withhold", reason }, reasons }
}
