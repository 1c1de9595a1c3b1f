import { compileUsable, type UsableConfiguration } from "../../../config/compile.ts"
import type { ConfigResources, LabelSelector, ParsedNode } from "../../../config/objects.ts"
import { bindToNode } from "../../../config/peer-sources.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { ConfigSnapshot, Peer } from "../../../config/snapshot.ts"

// The pools take most of a snapshot's time and memory, so nodes share them.

/** Derives each node's snapshot from the valid one of all nodes. The BGPAdvertisements of others stay: each names its nodes. */
export function narrowSnapshots(
  { pools, peers }: ConfigSnapshot,
  nodes: readonly ParsedNode[],
): ReadonlyMap<string, ConfigSnapshot> {
  // A BGPPeer for each node is usual, so a peer is tested only against the nodes that have a label of its selector.
  const byLabel = new Map<string, ReadonlyMap<string | undefined, readonly ParsedNode[]>>()
  function listCandidates({ matchLabels = {} }: LabelSelector): readonly ParsedNode[] {
    const [key, value] = Object.entries(matchLabels)[0] ?? []
    if (key === undefined) return nodes
    const byValue = byLabel.get(key) ?? Map.groupBy(nodes, ({ labels }) => labels[key])
    byLabel.set(key, byValue)
    return byValue.get(value) ?? []
  }

  const snapshots = new Map(nodes.map(({ name }) => [name, { pools, peers: [] as Peer[] }]))
  for (const peer of peers) {
    const { nodeSelectors } = peer
    for (const node of nodeSelectors.length === 0 ? nodes : new Set(nodeSelectors.flatMap(listCandidates)))
      if (selectorsAllow(nodeSelectors, node.labels)) snapshots.get(node.name)?.peers.push(bindToNode(peer, node))
  }
  return snapshots
}

/** Returns a function that gives the snapshot of a speaker that starts while a BGP resource is invalid. */
export function createPartialCompiler(
  resources: ConfigResources,
  namespace: string,
): (node: ParsedNode) => UsableConfiguration["snapshot"] {
  const poolsByAdvertisements = new Map<string, ConfigSnapshot["pools"] | undefined>()
  const withoutPools = { ...resources, pools: [], l2Advertisements: [], bgpAdvertisements: [] }

  return ({ name: nodeName, labels }) => {
    const compile = (part: ConfigResources) => compileUsable(part, { nodeName, namespace }).snapshot
    const isOwn = ({ spec }: ConfigResources["peers" | "bgpAdvertisements"][number]) =>
      selectorsAllow(spec.nodeSelectors ?? [], labels)

    const key = resources.bgpAdvertisements.map(isOwn).join()
    const pools = poolsByAdvertisements.get(key) ?? compile({ ...resources, peers: [] })?.pools
    poolsByAdvertisements.set(key, pools)
    const peers = compile({ ...withoutPools, peers: resources.peers.filter(isOwn) })?.peers
    return pools && peers && { pools, peers }
  }
}
