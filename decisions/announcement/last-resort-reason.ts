import type { FaultCause, ReportedLastResort } from "../../cluster/node-meta.ts"
import type { NodeDeparture } from "../../config/objects.ts"

/**
 * Why a node announces a Service only if no other node can. A last-resort node stays a candidate, so a wrong signal cannot take
 * a Service down.
 */
export type LastResortReason = NodeDeparture | "tainted" | ReportedLastResort | "no-interface" | FaultCause

const outages: readonly (LastResortReason | undefined)[] = ["unanswered", "not-forwarding", "no-link-local"]

/** Returns true if the clients are known to fail on such a node. With the other reasons, it may well serve them. */
export const isOutage = (reason: LastResortReason | undefined): boolean => outages.includes(reason)

/** Formats the reason as a clause about the node, such as "the node is shutting down". */
export function describeLastResort(reason: LastResortReason): string {
  switch (reason) {
    case "shutting-down":
      return "the node is shutting down"
    case "maintenance":
      return "a condition of the node reports a drain or maintenance"
    case "deleting":
      return "the node is being deleted"
    case "tainted":
      return "the node has a taint that is listed in --last-resort-taints"
    case "not-ready":
      return "the node has been NotReady since its speaker started"
    case "warming-up":
      return "the node has just booted and cannot reach Pods on other nodes yet"
    case "hold-down":
      return "the node was recently replaced because it was silent"
    case "no-interface":
      return "the node cannot answer on any interface that the L2Advertisements name"
    case "unanswered":
      return "the node's ARP or NDP replies for some addresses do not reach the other speakers"
    case "not-forwarding":
      return "IP forwarding is off on an interface on which traffic for Pods would arrive"
    case "no-kube-proxy":
      return "kube-proxy on the node keeps failing its health check"
    case "no-link-local":
      return "the node has no usable IPv6 link-local address, and so cannot answer NDP"
  }
}
