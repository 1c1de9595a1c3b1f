import type { NodeFacts } from "./facts.ts"

/** Kubernetes sets these taints from the conditions of a Node. */
const notReady = new Set(["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"])
const cordoned = new Set(["node.kubernetes.io/unschedulable"])

const hasOneOf = ({ taints = [] }: NodeFacts, keys: ReadonlySet<string>): boolean =>
  taints.some(({ key }) => keys.has(key))

/** Returns true if Kubernetes has tainted the node as not ready or unreachable. */
export const isNotReady = (node: NodeFacts): boolean => hasOneOf(node, notReady)

/** Returns true if the node has the taint that `kubectl cordon` causes. */
export const isCordoned = (node: NodeFacts): boolean => hasOneOf(node, cordoned)
