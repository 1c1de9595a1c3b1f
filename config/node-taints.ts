import type { NodeFacts } from "./facts.ts"

/** The taints that Kubernetes sets on a Node that is not ready or unreachable. */
const notReady = new Set(["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"])
const cordoned = new Set(["node.kubernetes.io/unschedulable"])

const hasOneOf = ({ taints = [] }: NodeFacts, keys: ReadonlySet<string>): boolean =>
  taints.some(({ key }) => keys.has(key))

/** Returns true if Kubernetes has tainted the node as not ready or unreachable. */
export const isNotReady = (node: NodeFacts): boolean => hasOneOf(node, notReady)

/** Returns true if the node has the taint that `kubectl cordon` causes. */
export const isCordoned = (node: NodeFacts): boolean => hasOneOf(node, cordoned)
