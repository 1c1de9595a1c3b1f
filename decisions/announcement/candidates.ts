import type { EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClusterView } from "./cluster-view.ts"
import { isLocal, nodesOf, servable } from "./endpoints.ts"
import { describeNodeFault, isOurOwn, type NodeFault, nodeFault } from "./node-eligibility.ts"
import { describeSubnetFault, type Policies, type SubnetFault, subnetFault } from "./policies.ts"

/** Why a node is no candidate. */
export type Dropped =
  | NodeFault
  | "not-a-member"
  | "not-covered"
  | "no-local-endpoint"
  | "unaware-of-drain"
  | SubnetFault

/** What the candidates of one Service depend on. */
export interface Question {
  readonly ips: readonly Ip[]
  /**
   * All L2Advertisements that select the Service, also those that do not select this node. So all speakers find the same
   * candidates.
   */
  readonly advertisements: readonly L2Advertisement[]
  /** Nodes with an endpoint that can serve. Undefined: the Service does not need one on the node that announces it. */
  readonly local: ReadonlySet<string> | undefined
  readonly policies: Policies | undefined
  readonly view: ClusterView
}

export const localNodes = (
  service: ServiceFacts,
  endpoints: EndpointFacts | undefined,
): ReadonlySet<string> | undefined => (isLocal(service) ? nodesOf(servable(endpoints)) : undefined)

/** Every node that is looked at, in name order: those that may be candidates, and those that a reader would ask about. */
export function considered(view: ClusterView, speakers: ReadonlySet<string> | "off"): readonly string[] {
  const names = new Set(view.nodes.keys())
  if (speakers !== "off") for (const name of speakers) names.add(name)
  if (speakers !== "off") names.add(view.nodeName)
  return [...names].sort()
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
  const { ips, advertisements, policies, view } = question
  const fault = nodeFault(view, node)
  const rules = ineligibleForEveryone(node, question)
  if (rules !== undefined) return rules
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
  return local !== undefined && !local.has(node) ? "no-local-endpoint" : undefined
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
