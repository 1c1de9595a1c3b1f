import type { ParsedNode } from "./objects.ts"

/** The taints that Kubernetes sets on a Node that is not ready or unreachable. */
const notReadyTaints = new Set(["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"])

/** Returns true if Kubernetes has tainted the node as not ready or unreachable. */
export const hasNotReadyTaint = ({ taints = [] }: ParsedNode): boolean =>
  taints.some(({ key }) => notReadyTaints.has(key))

/** Returns true if the node has the taint that `kubectl cordon` causes. */
export const isCordoned = ({ taints = [] }: ParsedNode): boolean =>
  taints.some(({ key }) => key === "node.kubernetes.io/unschedulable")
