import type { ServiceEndpoints, ParsedNode, ParsedService } from "../../config/objects.ts"
import { canCarry } from "../../config/resolve-peers.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { BGPAdvertisement } from "../../config/snapshot.ts"
import { coversIp, coversService, listBlocking } from "../../decisions/announcement/advertisement-scope.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import {
  hasLocalTrafficPolicy,
  listEndpointNodes,
  listServingEndpoints,
} from "../../decisions/announcement/endpoints.ts"
import { findIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"
import { coversPeer } from "../../decisions/announcement/route.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"

/** Counts the nodes that advertise a Service by BGP, including this node. */
export type BgpNodeCounter = (
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  poolName: string,
  ips: readonly Ip[],
) => number

/** All speakers apply the same rules, so the count can be computed locally. */
export function createBgpNodeCounter(clusterState: ClusterView): BgpNodeCounter {
  const { snapshot, ...view } = clusterState
  const { nodes, speakers } = view
  const eligible = [...nodes.values()].filter(
    ({ name }) =>
      (typeof speakers === "string" || speakers.has(name)) && findIneligibleReason(view, name) === undefined,
  )

  function sendsRoute({ name, labels }: ParsedNode, advertisements: readonly BGPAdvertisement[], ip: Ip): boolean {
    const covering = advertisements.filter((one) => one.nodes.has(name) && coversIp(one, ip))
    return snapshot.peers.some((peer) => {
      if (!selectorsAllow(peer.nodeSelectors, labels) || !canCarry(peer, getIpFamily(ip))) return false
      const own = covering.filter((one) => coversPeer(one, peer.name))
      return own.some((one) => listBlocking(one, ip, own).length === 0)
    })
  }

  /** Services with the same pool and BGPAdvertisements share an entry. */
  const cache = new Map<string, ReadonlySet<string>>()
  return (service, endpoints, poolName, ips) => {
    const all = poolName.split(",").flatMap((name) => snapshot.pools.get(name)?.bgpAdvertisements ?? [])
    const advertisements = all.filter((one) => coversService(one, service))
    const scopes = ips.map((ip) => [
      getIpFamily(ip),
      ...all.map((one) => advertisements.includes(one) && coversIp(one, ip)),
    ])
    const key = [poolName, ...scopes].join(" ")
    const announcing =
      cache.get(key) ??
      new Set(eligible.flatMap((node) => (ips.some((ip) => sendsRoute(node, advertisements, ip)) ? node.name : [])))
    cache.set(key, announcing)

    if (!hasLocalTrafficPolicy(service)) return announcing.size
    const local = [...listEndpointNodes(listServingEndpoints(endpoints)), ...(endpoints?.waitingNodes ?? [])]
    return announcing.intersection(new Set(local)).size
  }
}
