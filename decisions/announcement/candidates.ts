import type { EndpointFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { selectsAny } from "../../config/selector.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClusterView } from "./cluster-view.ts"
import { isLinkDownFor } from "./down-links.ts"
import { interfacesOf } from "./interfaces.ts"
import type { Precedence } from "./election.ts"
import { countLocalEndpoints, isLocal, type LocalEndpoints } from "./endpoints.ts"
import { describeNodeFault, isOurOwn, type NodeFault, nodeFault } from "./node-eligibility.ts"
import { describeSubnetFault, type Policies, policiesFor, type SubnetFault, subnetFault } from "./policies.ts"

/** Why a node is no candidate. */
export type Dropped =
  | NodeFault
  | "not-a-member"
  | "not-covered"
  | "no-local-endpoint"
  | "address-of-other-node"
  | "link-down"
  | "unaware-of-drain"
  | SubnetFault

/** What the candidates of one Service depend on. */
export interface Question {
  /** The first address is hashed. The others follow it to the same node. */
  readonly ips: readonly [Ip, ...Ip[]]
  /**
   * All L2Advertisements that select the Service, also those that do not select this node. So all speakers find the same
   * candidates.
   */
  readonly advertisements: readonly L2Advertisement[]
  /** Undefined if the announcing node needs no endpoint. */
  readonly local: LocalEndpoints | undefined
  /** Prefers nodes by their endpoints. Empty in a mixed ring. */
  readonly preferred: Pick<Precedence, "local">
  /** The node whose kernel already answers for one of the addresses. Undefined in a mixed ring. */
  readonly owner: string | undefined
  readonly policies: Policies | undefined
  readonly view: ClusterView
}

/** The input of the one election that Services with a common address hold together. */
export interface SharedAddress {
  /** The addresses of all Services. The first is hashed in the election. */
  readonly ips: readonly [Ip, ...Ip[]]
  /** The first few Services, sorted, for messages. */
  readonly services: readonly ServiceKey[]
  readonly local: LocalEndpoints
}

/** Widens an election to other Services, or narrows it to some nodes. */
export interface ElectionScope {
  /** Undefined: the Service holds its own election. */
  readonly shared?: SharedAddress | undefined
  /** Undefined: all nodes are considered, and the reasons name each of them. */
  readonly shortlist?: { readonly nodes: readonly string[] } | undefined
}

/** Collects what the election of a Service depends on. `advertisements` are those that select the Service. */
export function questionFor(
  service: ServiceFacts,
  ips: readonly [Ip, ...Ip[]],
  advertisements: readonly L2Advertisement[],
  endpoints: EndpointFacts | undefined,
  view: ClusterView,
  shared?: SharedAddress,
): Question {
  const local = shared?.local ?? (isLocal(service) ? countLocalEndpoints([{ service, endpoints }]) : undefined)
  const preferred = local === undefined || view.mixedRing === true ? {} : { local }
  const { policies } = policiesFor(advertisements, view.election)
  const all = shared?.ips ?? ips
  const owners = advertisements.flatMap(({ nodeAddresses }) => all.flatMap((ip) => nodeAddresses?.get(ip) ?? []))
  return {
    ips: all,
    owner: view.mixedRing === true ? undefined : owners[0],
    advertisements,
    local,
    preferred,
    policies,
    view,
  }
}

/** Returns the advertisements of a pool that select the Service. */
export const advertisementsFor = (
  service: ServiceFacts,
  ofPool: readonly L2Advertisement[],
): readonly L2Advertisement[] => ofPool.filter(({ serviceSelectors }) => selectsAny(serviceSelectors, service.labels))

const sharingAnnotations = ["metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"]

/** Returns an advertisement with `serviceSelectors` if the Service allows sharing. MetalLB announces no such Service. */
export const sharingConflictIn = (
  advertisements: readonly L2Advertisement[],
  service: ServiceFacts,
): L2Advertisement | undefined =>
  sharingAnnotations.some((name) => Object.hasOwn(service.annotations, name))
    ? advertisements.find(({ serviceSelectors }) => serviceSelectors.length > 0)
    : undefined

/** Returns the nodes that an election considers, sorted by name: all Nodes and members, or those on the shortlist. */
export function considered(
  view: ClusterView,
  speakers: ReadonlySet<string> | "off",
  { shortlist }: ElectionScope = {},
): readonly string[] {
  const names =
    shortlist?.nodes ??
    [...new Set([...view.nodes.keys(), ...(speakers === "off" ? [] : speakers), view.nodeName])].sort()
  return names.filter(
    (name) => view.nodes.has(name) || (speakers !== "off" && (speakers.has(name) || name === view.nodeName)),
  )
}

/** Undefined: it is a candidate. */
export function whyDropped(
  node: string,
  question: Question,
  speakers: ReadonlySet<string> | "off",
): Dropped | undefined {
  // This node is always a member of its own ring, even before it has heard of itself.
  if (speakers !== "off" && !speakers.has(node) && node !== question.view.nodeName) return "not-a-member"
  return whyUnfit(node, question)
}

/** Undefined: it is a candidate if it is alive. */
export function whyUnfit(node: string, question: Question): Dropped | undefined {
  const reason = whyIneligible(node, question)
  const { speakers } = question.view
  if (reason !== undefined || typeof speakers === "string" || !hasLostLink(node, question)) return reason
  // If no candidate has the link, the address may be served through another interface.
  const hasAlternative = speakers
    .values()
    .some((other) => whyIneligible(other, question) === undefined && !hasLostLink(other, question))
  return hasAlternative ? "link-down" : undefined
}

function hasLostLink(node: string, { ips, advertisements, view }: Question): boolean {
  const down = view.downLinks?.get(node)
  return (
    down !== undefined &&
    isLinkDownFor(ips[0], interfacesOf(advertisements.filter(({ nodes }) => nodes.has(node))), down)
  )
}

function whyIneligible(node: string, question: Question): Dropped | undefined {
  const { ips, advertisements, policies, view } = question
  const fault = nodeFault(view, node)
  const rules = ineligibleForEveryone(node, question)
  if (rules !== undefined) return rules
  if (question.owner !== undefined && question.owner !== node) return "address-of-other-node"
  if (policies === undefined) return fault
  const outside = advertisements
    .filter(({ nodes }) => nodes.has(node))
    .map((advertisement) => subnetFault(advertisement, node, ips, policies))
  return outside.includes(undefined) ? fault : outside[0]
}

/**
 * Why a node cannot announce, for reasons that MetalLB's speakers see, too. Checked before drains, which they do not know.
 */
export function ineligibleForEveryone(
  node: string,
  { advertisements, local, view }: Question,
): "not-covered" | "no-local-endpoint" | NodeFault | undefined {
  const fault = nodeFault(view, node)
  if (fault !== undefined && !isOurOwn(fault)) return fault
  if (!advertisements.some(({ nodes }) => nodes.has(node))) return "not-covered"
  return local?.isRequired === true && !local.byNode.has(node) ? "no-local-endpoint" : undefined
}

/** An advertisement's preferences count only for the nodes that it covers. */
export function scoreOf(node: string, advertisements: readonly L2Advertisement[]): number {
  return advertisements.reduce((sum, { nodes, scores }) => (nodes.has(node) ? sum + (scores.get(node) ?? 0) : sum), 0)
}

export function describeDropped(why: Dropped): string {
  if (typeof why === "object") return describeSubnetFault(why)
  switch (why) {
    case "not-a-member":
      return "its speaker is not a living member of the gossip ring"
    case "not-covered":
      return "no L2Advertisement that selects the Service covers it"
    case "no-local-endpoint":
      return "externalTrafficPolicy is Local and no endpoint that can serve runs there"
    case "address-of-other-node":
      return "the address belongs to another node"
    case "link-down":
      return "its link to the network of the address is down"
    case "unaware-of-drain":
      return "its speaker knows of no draining and takes the drained node for the leader"
    case "network-unavailable":
    case "exclude-label":
    case "out-of-service":
    case "drain-taint":
    case "drain-command":
    case "leaving":
      return describeNodeFault(why)
  }
}
