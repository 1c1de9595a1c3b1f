import type { EndpointFacts, NodeFacts, ServiceFacts } from "../../config/facts.ts"
import { selectsAny } from "../../config/selector.ts"
import type { BGPAdvertisement } from "../../config/snapshot.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isLocal, isReady, nodesOf, servable } from "../../decisions/announcement/endpoints.ts"
import { nodeFault } from "../../decisions/announcement/node-eligibility.ts"

/** How many nodes announce a Service of that pool by BGP, this node included. */
export type CountBgpNodes = (service: ServiceFacts, endpoints: EndpointFacts | undefined, poolName: string) => number

/** All nodes decide by the same rules, so this node can count the others. */
export function bgpNodesIn({ snapshot, ...view }: ClusterView): CountBgpNodes {
  const { nodes, speakers } = view
  const able = [...nodes.values()].filter(
    ({ name }) => (typeof speakers === "string" || speakers.has(name)) && nodeFault(view, name) === undefined,
  )
  const tellsPeer = ({ name, labels }: NodeFacts, advertisement: BGPAdvertisement) =>
    advertisement.nodes.has(name) &&
    snapshot.peers.some(
      (peer) =>
        (advertisement.peers.length === 0 || advertisement.peers.includes(peer.name)) &&
        selectsAny(peer.nodeSelectors, labels),
    )
  /** Services that have the same pool and the same advertisements also have the same nodes. */
  const known = new Map<string, ReadonlySet<string>>()
  return (service, endpoints, poolName) => {
    const advertisements = poolName
      .split(",")
      .flatMap((name) => snapshot.pools.get(name)?.bgpAdvertisements ?? [])
      .filter(({ serviceSelectors }) => selectsAny(serviceSelectors, service.labels))
    const key = [poolName, ...advertisements.map(({ name }) => name)].join(" ")
    const announcing =
      known.get(key) ??
      new Set(able.flatMap((node) => (advertisements.some((one) => tellsPeer(node, one)) ? [node.name] : [])))
    known.set(key, announcing)
    if (!isLocal(service)) return announcing.size
    const ready =
      view.mixedRing === true ? 0 : nodesOf(servable(endpoints).filter(isReady)).intersection(announcing).size
    return ready > 0 ? ready : nodesOf(servable(endpoints)).intersection(announcing).size
  }
}
