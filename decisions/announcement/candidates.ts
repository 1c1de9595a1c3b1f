import type { ServiceEndpoints, ParsedService, ServiceKey } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { canPassBetween } from "../draining/pass-group.ts"
import type { ClusterView } from "./cluster-view.ts"
import { isLinkDown } from "./down-links.ts"
import { mergeInterfaces } from "./interfaces.ts"
import type { ElectionPrecedence } from "./criteria.ts"
import { countLocalEndpoints, hasLocalTrafficPolicy, hasOnlyTcp, type LocalEndpoints } from "./endpoints.ts"
import {
  describeUnfit,
  findIneligibleReason,
  type IneligibleReason,
  isDrainReason,
  isIneligibleReason,
  judgeNode,
} from "./fitness.ts"
import { getElectionIp, type ServicePart } from "./parts.ts"
import {
  describeSubnetMismatch,
  type ActivePolicies,
  resolvePolicies,
  type SubnetMismatch,
  findSubnetMismatch,
} from "./policies.ts"

export type ExclusionReason =
  | IneligibleReason
  | "not-a-member"
  | "not-covered"
  | "no-local-endpoint"
  | "address-of-other-node"
  | "link-down"
  | "drain-unsupported"
  | SubnetMismatch

export interface ElectionContext {
  /** The addresses that the elected node announces. */
  readonly ips: readonly [Ip, ...Ip[]]
  /** The address that the election hashes with each node's name to rank the nodes. */
  readonly ip: Ip
  /**
   * All L2Advertisements that select the Service, on any node.
   * Every speaker needs the same list to elect the same node.
   */
  readonly advertisements: readonly L2Advertisement[]
  /** The endpoints per node. Undefined unless `externalTrafficPolicy` is Local. */
  readonly local: LocalEndpoints | undefined
  /** The inputs of the criteria, except those of the election policies. */
  readonly preferred: Omit<ElectionPrecedence, "spread">
  /** The node whose own IP address is also an address of the Service. No other node may announce the Service. */
  readonly owner: string | undefined
  readonly policies: ActivePolicies | undefined
  readonly view: ClusterView
}

/** The one election of all Services that share an address. */
export interface SharedAddress {
  /** All addresses of the Services that share an IP. The layer 2 election hashes the first one to rank the nodes. */
  readonly ips: readonly [Ip, ...Ip[]]
  /** Those that more than one Service has. */
  readonly common: readonly Ip[]
  /** The `namespace/name` of the first few Services that share the address, sorted. They are used only in messages. */
  readonly services: readonly ServiceKey[]
  readonly local: LocalEndpoints
}

export interface ElectionScope {
  /** Set if the Service shares an address with other Services, so that one node is elected for all of them. */
  readonly shared?: SharedAddress | undefined
  /** The only nodes to consider in the election. If undefined, all nodes are considered. */
  readonly shortlist?: { readonly nodes: readonly string[] } | undefined
}

/** Collects the inputs of a Service's election. `advertisements` are those that select the Service. */
export function buildElectionContext(
  service: ServicePart,
  ips: readonly [Ip, ...Ip[]],
  advertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  shared?: SharedAddress,
): ElectionContext {
  const local =
    shared?.local ?? (hasLocalTrafficPolicy(service) ? countLocalEndpoints([{ service, endpoints }]) : undefined)
  const { policies } = resolvePolicies(advertisements, view.election)
  const all = shared?.ips ?? ips
  const owners = advertisements.flatMap(({ nodeAddresses }) => all.flatMap((ip) => nodeAddresses?.get(ip) ?? []))
  // Services that share an address must elect alike, and another one may use UDP.
  const keepsConnections = () =>
    hasOnlyTcp(service) &&
    !mayShare(service) &&
    canPassBetween(local?.byNode.keys() ?? advertisements.flatMap(({ nodes }) => [...nodes]), view)
  const target = { protocol: "layer2", ips: all, advertisements, keepsConnections } as const
  return {
    ips: all,
    ip: shared?.ips[0] ?? getElectionIp(service, ips[0], view),
    owner: view.isMixedRing ? undefined : owners[0],
    advertisements,
    local,
    preferred: {
      isMixedRing: view.isMixedRing,
      local,
      leavesEarly: local && local.isTcp && canPassBetween(local.byNode.keys(), view),
      getLastResort: (node) => judgeNode(view, node, target)[0],
    },
    policies,
    view,
  }
}

/** Returns the advertisements of a pool that select the Service. */
export const selectAdvertisements = (
  service: ParsedService,
  poolAdvertisements: readonly L2Advertisement[],
): readonly L2Advertisement[] =>
  poolAdvertisements.filter(({ serviceSelectors }) => selectorsAllow(serviceSelectors, service.labels))

const sharingAnnotations = ["metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"]
export const mayShare = ({ annotations }: ParsedService): boolean =>
  sharingAnnotations.some((name) => Object.hasOwn(annotations, name))

/**
 * MetalLB does not announce a Service that has the annotation `allow-shared-ip` if one of its L2Advertisements has
 * `serviceSelectors`. Returns the first L2Advertisement that blocks the Service in this way, or undefined.
 */
export const findSharingConflict = (
  advertisements: readonly L2Advertisement[],
  service: ParsedService,
): L2Advertisement | undefined =>
  mayShare(service) ? advertisements.find(({ serviceSelectors }) => serviceSelectors.length > 0) : undefined

/** Returns the sorted names of the nodes that take part in a layer 2 election. */
export function listConsideredNodes(
  view: ClusterView,
  gossipMembers: ReadonlySet<string> | "off",
  { shortlist }: ElectionScope = {},
): readonly string[] {
  const names =
    shortlist?.nodes ??
    [...new Set([...view.nodes.keys(), ...(gossipMembers === "off" ? [] : gossipMembers), view.nodeName])].sort()
  // A speaker counts before its Node arrives. Otherwise it and the next node would both answer.
  return names.filter(
    (name) => view.nodes.has(name) || (gossipMembers !== "off" && (gossipMembers.has(name) || name === view.nodeName)),
  )
}

export function findExclusion(
  node: string,
  context: ElectionContext,
  speakers: ReadonlySet<string> | "off",
): ExclusionReason | undefined {
  // This node always counts as a member, even before gossip lists it.
  if (speakers !== "off" && !speakers.has(node) && node !== context.view.nodeName) return "not-a-member"
  return findLiveExclusion(node, context)
}

/** Like `findExclusion`, but does not check whether the node's speaker is alive. */
export function findLiveExclusion(node: string, context: ElectionContext): ExclusionReason | undefined {
  const reason = findNodeExclusion(node, context)
  const { speakers } = context.view
  if (reason !== undefined || typeof speakers === "string") return reason
  const lost = countLostAddresses(node, context)
  // Otherwise every election would search all speakers once for each node.
  if (lost === 0) return undefined
  // A node without a link is excluded only if another node can answer for more of the addresses.
  const hasAlternative = speakers
    .values()
    .some((other) => findNodeExclusion(other, context) === undefined && countLostAddresses(other, context) < lost)
  // If no node has a link, this one may still reach clients through another interface.
  return hasAlternative ? "link-down" : undefined
}

function countLostAddresses(node: string, { ips, advertisements, view }: ElectionContext): number {
  const down = view.downLinks?.get(node)
  if (down === undefined) return 0
  // An interface that only other nodes use would hide that this node has no link left.
  const interfaces = mergeInterfaces(advertisements.filter(({ nodes }) => nodes.has(node)))
  return ips.filter((ip) => isLinkDown(ip, interfaces, down)).length
}

function findNodeExclusion(node: string, context: ElectionContext): ExclusionReason | undefined {
  const { ips, advertisements, policies, view } = context
  const ineligibleReason = findIneligibleReason(view, node)
  const metallbReason = findMetallbExclusion(node, context)
  if (metallbReason !== undefined) return metallbReason
  if (context.owner !== undefined && context.owner !== node) return "address-of-other-node"
  if (policies === undefined) return ineligibleReason
  const outside = advertisements
    .filter(({ nodes }) => nodes.has(node))
    .map((advertisement) => findSubnetMismatch(advertisement, node, ips, policies))
  return outside.includes(undefined) ? ineligibleReason : outside[0]
}

/** Returns the reason why MetalLB's rules exclude a node, or undefined. These rules are checked before Troupe's. */
export function findMetallbExclusion(node: string, electionInputs: ElectionContext): ExclusionReason | undefined {
  const { advertisements, local, view } = electionInputs
  const ineligibleReason = findIneligibleReason(view, node)
  // MetalLB does not exclude drained nodes.
  if (ineligibleReason !== undefined && !isDrainReason(ineligibleReason)) return ineligibleReason
  if (!advertisements.some(({ nodes }) => nodes.has(node))) return "not-covered"
  return local?.isRequired === true && !local.byNode.has(node) ? "no-local-endpoint" : undefined
}

/** Sums the weights that a node gets from `preferredNodeSelectors`, over all L2Advertisements that select the node. */
export function computePreferenceScore(node: string, advertisements: readonly L2Advertisement[]): number {
  return advertisements.reduce((sum, { nodes, scores }) => (nodes.has(node) ? sum + (scores.get(node) ?? 0) : sum), 0)
}

export function describeExclusion(reason: ExclusionReason): string {
  if (typeof reason === "object") return describeSubnetMismatch(reason)
  if (reason === "link-down" || isIneligibleReason(reason)) return describeUnfit(reason)
  switch (reason) {
    case "not-a-member":
      return "the node's speaker is not running or not reachable, according to memberlist"
    case "not-covered":
      return "no L2Advertisement selects both this node and the Service"
    case "no-local-endpoint":
      return "externalTrafficPolicy is Local and the node has no ready endpoint"
    case "address-of-other-node":
      return "the Service's address is another node's own IP address"
    case "drain-unsupported":
      return "the node's speaker does not support `troupe drain`, and another node is being drained"
  }
}

/** Filters out the `subnet-aware` L2Advertisements if a Service IP is outside this node's subnets. */
export function filterBySubnet(
  advertisements: readonly L2Advertisement[],
  electionInputs: ElectionContext,
): readonly L2Advertisement[] {
  const { ips, policies, view } = electionInputs
  return advertisements.filter(
    (advertisement) => findSubnetMismatch(advertisement, view.nodeName, ips, policies) === undefined,
  )
}
