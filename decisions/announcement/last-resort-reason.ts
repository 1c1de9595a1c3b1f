import type { ReportedLastResort } from "../../cluster/node-meta.ts"
import type { NodeDeparture } from "../../config/objects.ts"

/**
 * Why a node announces a Service only if no other node can. A last-resort node stays a candidate, so a wrong signal cannot take
 * a Service down.
 */
export type LastResortReason = NodeDeparture | "tainted" | ReportedLastResort | "no-interface"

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
  }
}
