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

/** Rates a node as a next hop. One that is `departing` is only tainted, in maintenance or being deleted, and still serves. */
export function rateNode(view: NodesView, node: string): "fit" | "departing" | "unfit" {
  const [onNode, reported] = [findOnNode(view, node), view.lastResort?.get(node)]
  if (onNode === "shutting-down" || (reported !== undefined && reported !== "hold-down")) return "unfit"
  return onNode === undefined ? "fit" : "departing"
}

/** Returns why a node ranks last in the layer 2 election of a Service with these advertisements. */
export function findLayer2LastResort(
  view: ClusterView,
  node: string,
  advertisements: readonly L2Advertisement[],
): LastResortReason | undefined {
  // Without gossip, no other speaker learns what this one reports about its node.
  if (view.speakers === "off") return findOnNode(view, node)
  const missing = view.missingInterfaces?.get(node)
  if (missing !== undefined) {
    const wanted = mergeInterfaces(advertisements.filter(({ nodes }) => nodes.has(node)))
    if (wanted !== "all" && wanted.every((name) => missing.includes(hashInterfaceName(name)))) return "no-interface"
  }
  return findLastResort(view, node)
}
