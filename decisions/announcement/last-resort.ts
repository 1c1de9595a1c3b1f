import { hashInterfaceName } from "../../cluster/node-meta.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { ClusterView } from "./cluster-view.ts"
import { mergeInterfaces } from "./interfaces.ts"
import type { LastResortReason } from "./last-resort-reason.ts"

/** The default of `--last-resort-taints`. */
export const defaultLastResortTaints: readonly string[] = ["ToBeDeletedByClusterAutoscaler"]

/** Splits the value of `--last-resort-taints`. */
export const parseTaintKeys = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean)

type NodesView = Pick<ClusterView, "nodes" | "lastResortTaints" | "lastResort">

/** Returns why a node is the last resort for every Service, according to its Node or its speaker. */
export const findLastResort = (view: NodesView, node: string): LastResortReason | undefined =>
  findOnNode(view, node) ?? view.lastResort?.get(node)

function findOnNode({ nodes, lastResortTaints = defaultLastResortTaints }: NodesView, node: string) {
  const { departure, taints } = nodes.get(node) ?? {}
  return departure ?? (taints?.some(({ key }) => lastResortTaints.includes(key)) === true ? "tainted" : undefined)
}

/** Returns why a node ranks last in the layer 2 election of a Service with these advertisements. */
export function findLayer2LastResort(
  view: ClusterView,
  node: string,
  advertisements: readonly L2Advertisement[],
): LastResortReason | undefined {
  // All speakers must elect the same node, so a reason counts only if each of them knows it.
  if (view.ignoresLastResort === true) return undefined
  if (view.speakers === "off") return findOnNode(view, node)
  const missing = view.missingInterfaces?.get(node)
  if (missing !== undefined) {
    const wanted = mergeInterfaces(advertisements.filter(({ nodes }) => nodes.has(node)))
    if (wanted !== "all" && wanted.every((name) => missing.includes(hashInterfaceName(name)))) return "no-interface"
  }
  return findLastResort(view, node)
}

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
