import type { ServiceEndpoints, ParsedNode, ParsedService } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { BGPAdvertisement } from "../../config/snapshot.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import {
  hasLocalTrafficPolicy,
  isEndpointReady,
  listEndpointNodes,
  listServingEndpoints,
} from "../../decisions/announcement/endpoints.ts"
import { findIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"

/** Counts the nodes that advertise a Service by BGP, including this node. */
export type BgpNodeCounter = (
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  poolName: string,
) => number

/** All speakers apply the same rules, so the count can be computed locally. */
export function createBgpNodeCounter(clusterState: ClusterView): BgpNodeCounter {
  const { snapshot, ...view } = clusterState
  const { nodes, speakers } = view
  const eligible = [...nodes.values()].filter(
    ({ name }) =>
      (typeof speakers === "string" || speakers.has(name)) && findIneligibleReason(view, name) === undefined,
  )
  const advertisesToPeer = ({ name, labels }: ParsedNode, advertisement: BGPAdvertisement) =>
    advertisement.nodes.has(name) &&
    snapshot.peers.some(
      (peer) =>
        (advertisement.peers.length === 0 || advertisement.peers.includes(peer.name)) &&
        selectorsAllow(peer.nodeSelectors, labels),
    )
  /** Services with the same pool and BGPAdvertisements share an entry. */
  const cache = new Map<string, ReadonlySet<string>>()
  return (service, endpoints, poolName) => {
    const advertisements = poolName
      .split(",")
      .flatMap((name) => snapshot.pools.get(name)?.bgpAdvertisements ?? [])
      .filter(({ isInvalid, serviceSelectors }) => !isInvalid && selectorsAllow(serviceSelectors, service.labels))
    const key = [poolName, ...advertisements.map(({ name }) => name)].join(" ")
    const announcing =
      cache.get(key) ??
      new Set(
        eligible.flatMap((node) =>
          advertisements.some((advertisement) => advertisesToPeer(node, advertisement)) ? [node.name] : [],
        ),
      )
    cache.set(key, announcing)
    if (!hasLocalTrafficPolicy(service)) return announcing.size
    const ready = !view.isMixedRing
      ? listEndpointNodes(listServingEndpoints(endpoints).filter(isEndpointReady)).intersection(announcing).size
      : 0
    return ready > 0 ? ready : listEndpointNodes(listServingEndpoints(endpoints)).intersection(announcing).size
  }
}
