import { apiGroup } from "../../common/api-group.ts"
import type { NodeFacts } from "../../config/facts.ts"
import type { ClusterView } from "./cluster-view.ts"
import type { Withdrawal } from "./withdrawal.ts"

/** Kubernetes' well-known label: its presence counts, whatever its value, `false` and empty included. */
export const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

/** Of Kubernetes: the node is known to be down, whatever the taint's value and effect. */
const outOfServiceTaint = "node.kubernetes.io/out-of-service"
/** Ours: the node is to be emptied of service addresses, whatever the taint's value and effect. */
export const drainTaint = `${apiGroup}/drain`

export type NodeFault =
  | "network-unavailable"
  | "exclude-label"
  | "out-of-service"
  | "drain-taint"
  | "drain-command"
  | "leaving"

type NodesView = Pick<ClusterView, "nodes" | "nodeName" | "ignoreExcludeLoadBalancer" | "drained" | "leaving">

/** Why a node may not announce at all. A node that the API server has not told of has no fault. */
export function nodeFault(view: NodesView, node: string): NodeFault | undefined {
  const facts = view.nodes.get(node)
  if (facts?.networkUnavailable === true) return "network-unavailable"
  if (!view.ignoreExcludeLoadBalancer && facts !== undefined && Object.hasOwn(facts.labels, excludeLabel))
    return "exclude-label"
  if (isTainted(facts, outOfServiceTaint)) return "out-of-service"
  if (view.leaving === true && node === view.nodeName) return "leaving"
  if (isTainted(facts, drainTaint)) return "drain-taint"
  if (view.drained?.has(node) === true) return "drain-command"
  return undefined
}

const isTainted = (facts: NodeFacts | undefined, taint: string): boolean =>
  facts?.taints?.some(({ key }) => key === taint) === true

/** True: the node is emptied by a taint that MetalLB ignores. */
export const isEmptied = (facts: NodeFacts): boolean =>
  isTainted(facts, outOfServiceTaint) || isTainted(facts, drainTaint)

/** True: MetalLB's speakers do not see this fault, and count the node as a candidate while it is a member. */
export const isOurOwn = (fault: NodeFault): boolean => fault !== "network-unavailable" && fault !== "exclude-label"

/** True: a node with this fault still works, and answers until another node has taken over. */
export const isHandedOver = (fault: NodeFault): boolean => fault !== "network-unavailable" && fault !== "out-of-service"

export const withdrawalFor: Readonly<Record<NodeFault, Withdrawal>> = {
  "network-unavailable": "nodeNetworkUnavailable",
  "exclude-label": "nodeLabeledExcludeBalancers",
  "out-of-service": "nodeOutOfService",
  "drain-taint": "nodeDrained",
  "drain-command": "nodeDrained",
  leaving: "speakerStopping",
}

export function describeNodeFault(fault: NodeFault): string {
  switch (fault) {
    case "network-unavailable":
      return "its condition NetworkUnavailable is True"
    case "exclude-label":
      return `it carries the label ${excludeLabel}`
    case "out-of-service":
      return `it carries the taint ${outOfServiceTaint}: it is known to be down`
    case "drain-taint":
      return `it is drained: it carries the taint ${drainTaint}`
    case "drain-command":
      return "it is drained: `troupe drain` was run there"
    case "leaving":
      return "its speaker is stopping"
  }
}
