import { apiGroup } from "../../common/api-group.ts"
import type { ParsedNode } from "../../config/objects.ts"
import type { ClusterStateSeenBySpeaker } from "./cluster-view.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** Kubernetes' label that excludes a node from load balancers. Its value is ignored, even if it is `false`. */
export const excludeFromLoadBalancersLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

/** Kubernetes' taint for a node that is known to be down. Value and effect are ignored. */
const outOfServiceTaint = "node.kubernetes.io/out-of-service"
/** The taint that drains a node, so that other nodes take over its Service addresses. Value and effect are ignored. */
export const drainTaint = `${apiGroup}/drain`

/** The reason why a node may not announce any Service. */
export type ReasonNodeCannotAnnounce =
  | "network-unavailable"
  | "exclude-label"
  | "out-of-service"
  | "drain-taint"
  | "drain-command"
  | "leaving"

type NodesView = Pick<
  ClusterStateSeenBySpeaker,
  "nodes" | "nodeName" | "ignoreExcludeLoadBalancer" | "drained" | "leaving"
>

/** Returns the reason why a node must not announce Services, or undefined. A missing Node object is not a reason. */
export function findNodeIneligibleReason(view: NodesView, node: string): ReasonNodeCannotAnnounce | undefined {
  const parsedNode = view.nodes.get(node)
  if (parsedNode?.networkUnavailable === true) return "network-unavailable"
  if (
    !view.ignoreExcludeLoadBalancer &&
    parsedNode !== undefined &&
    Object.hasOwn(parsedNode.labels, excludeFromLoadBalancersLabel)
  )
    return "exclude-label"
  if (isTainted(parsedNode, outOfServiceTaint)) return "out-of-service"
  if (view.leaving === true && node === view.nodeName) return "leaving"
  if (isTainted(parsedNode, drainTaint)) return "drain-taint"
  if (view.drained?.has(node) === true) return "drain-command"
  return undefined
}

const isTainted = (node: ParsedNode | undefined, taint: string): boolean =>
  node?.taints?.some(({ key }) => key === taint) === true

/** Returns true if the node has a taint that moves its addresses to other nodes: `drainTaint` or `outOfServiceTaint`. */
export const hasDrainingTaint = (node: ParsedNode): boolean =>
  isTainted(node, outOfServiceTaint) || isTainted(node, drainTaint)

/** Returns true if `reason` is a kind of drain: a requested drain, the out-of-service taint or a speaker shutdown. */
export const isCausedByNodeDrain = (reason: ReasonNodeCannotAnnounce): boolean =>
  reason !== "network-unavailable" && reason !== "exclude-label"

/** Returns true if a node that is excluded from announcing for `reason` can still answer ARP and NDP until another takes over. */
export const canKeepAnsweringArpNdpDuringHandover = (reason: ReasonNodeCannotAnnounce): boolean =>
  reason !== "network-unavailable" && reason !== "out-of-service"

/** Maps each reason why a node may not announce Services to the reason that is logged for the withdrawal. */
export const reasonsToLogWhenNodeStopsAnnouncing: Readonly<Record<ReasonNodeCannotAnnounce, WithdrawalReason>> = {
  "network-unavailable": "nodeNetworkUnavailable",
  "exclude-label": "nodeLabeledExcludeBalancers",
  "out-of-service": "nodeOutOfService",
  "drain-taint": "nodeDrained",
  "drain-command": "nodeDrained",
  leaving: "speakerStopping",
}

/** Formats the reason as a clause about the node, such as "the node's speaker is stopping". */
export function describeNodeIneligibleReason(reason: ReasonNodeCannotAnnounce): string {
  switch (reason) {
    case "network-unavailable":
      return "the node has the condition NetworkUnavailable"
    case "exclude-label":
      return `the node has the label ${excludeFromLoadBalancersLabel}`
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
