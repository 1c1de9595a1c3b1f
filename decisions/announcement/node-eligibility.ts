import { apiGroup } from "../../common/api-group.ts"
import type { ParsedNode } from "../../config/objects.ts"
import type { ClusterView } from "./cluster-view.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** Kubernetes' label that excludes a node from load balancers. Its value is ignored, even if it is `false`. */
export const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

/** Kubernetes' taint for a node that is known to be down. Value and effect are ignored. */
const outOfServiceTaint = "node.kubernetes.io/out-of-service"
/** The taint that drains a node, so that other nodes take over its Service addresses. Value and effect are ignored. */
export const drainTaint = `${apiGroup}/drain`

export type IneligibleReason =
  "network-unavailable" | "exclude-label" | "out-of-service" | "drain-taint" | "drain-command" | "leaving"

type NodesView = Pick<ClusterView, "nodes" | "nodeName" | "ignoreExcludeLoadBalancer" | "drained" | "leaving">

/** Returns the reason why a node must not announce Services, or undefined. A missing Node object is not a reason. */
export function findIneligibleReason(view: NodesView, node: string): IneligibleReason | undefined {
  const parsedNode = view.nodes.get(node)
  if (parsedNode?.networkUnavailable === true) return "network-unavailable"
  if (!view.ignoreExcludeLoadBalancer && parsedNode !== undefined && Object.hasOwn(parsedNode.labels, excludeLabel))
    return "exclude-label"
  if (isTainted(parsedNode, outOfServiceTaint)) return "out-of-service"
  if (view.leaving === true && node === view.nodeName) return "leaving"
  if (isTainted(parsedNode, drainTaint)) return "drain-taint"
  if (view.drained?.has(node) === true) return "drain-command"
  return undefined
}

const isTainted = (node: ParsedNode | undefined, taint: string): boolean =>
  node?.taints?.some(({ key }) => key === taint) === true

export const hasDrainingTaint = (node: ParsedNode): boolean =>
  isTainted(node, outOfServiceTaint) || isTainted(node, drainTaint)

/** Returns true if `reason` is a kind of drain: a requested drain, the out-of-service taint or a speaker shutdown. */
export const isDrainReason = (reason: IneligibleReason): boolean =>
  reason !== "network-unavailable" && reason !== "exclude-label"

/** Returns true if a node that is excluded from announcing for `reason` can still answer ARP and NDP until another takes over. */
export const allowsHandover = (reason: IneligibleReason): boolean =>
  reason !== "network-unavailable" && reason !== "out-of-service"

/** Maps each reason why a node may not announce Services to the reason that is logged for the withdrawal. */
export const withdrawalReasons: Readonly<Record<IneligibleReason, WithdrawalReason>> = {
  "network-unavailable": "nodeNetworkUnavailable",
  "exclude-label": "nodeLabeledExcludeBalancers",
  "out-of-service": "nodeOutOfService",
  "drain-taint": "nodeDrained",
  "drain-command": "nodeDrained",
  leaving: "speakerStopping",
}

/** Formats the reason as a clause about the node, such as "the node's speaker is stopping". */
export function describeIneligible(reason: IneligibleReason): string {
  switch (reason) {
    case "network-unavailable":
      return "the node has the condition NetworkUnavailable"
    case "exclude-label":
      return `the node has the label ${excludeLabel}`
    case "out-of-service":
      return `the node has the taint ${outOfServiceTaint}`
    case "drain-taint":
      return `the node has the taint ${drainTaint}`
    case "drain-command":
      return "the node was drained with `troupe drain`"
    case "leaving":
      return "the node's speaker is stopping"
  }
}
