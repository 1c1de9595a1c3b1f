// kube-proxy's rules outlive it. They serve a Service until it or its Pods change.
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { findRange } from "../../decisions/allocation/pool-index.ts"
import { isEndpointReady, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"
import { getAddressScope, getPoolScope, maxSingle } from "../../decisions/announcement/faults.ts"
import { getIpFamily } from "../../protocols/ip.ts"
import type { CachedServices } from "../announcer/cache.ts"

/** Returns what the rules know of a Service's Pods, for a comparison. */
export const summarizePods = (endpoints: ServiceEndpoints | undefined): string =>
  listServingEndpoints(endpoints)
    .map((one) => `${one.addresses[0]} ${isEndpointReady(one)}`)
    .join()

export const summarizeService = (service: ParsedService | undefined): string =>
  JSON.stringify([service?.ingress, service?.ports, service?.externalTrafficPolicy])

/**
 * Returns the scopes of the Services that have changed without kube-proxy.
 * @param answeredMs See `NodeHealth.proxyAnsweredMs`. If this speaker has never seen kube-proxy, the node may have no rules at all.
 */
export function listStaleScopes(records: CachedServices, { pools }: ConfigSnapshot, answeredMs = -Infinity): number[] {
  const stale = new Set(records.values().flatMap(({ ips, changedMs }) => (changedMs >= answeredMs ? ips : [])))
  const groups = Map.groupBy(stale, (ip) => `${findRange(pools, ip)?.name} ${getIpFamily(ip)}`)
  return [...groups.values()].flatMap((ips) => {
    const [first] = ips
    const pool = first && pools.get(findRange(pools, first)?.name ?? "")
    if (first === undefined || pool === undefined) return []
    if (stale.size <= maxSingle) return ips.map(getAddressScope)
    const used = { layer2: pool.l2Advertisements, bgp: pool.bgpAdvertisements }
    const protocols = (["layer2", "bgp"] as const).filter((protocol) => used[protocol].length > 0)
    return protocols.map((protocol) => getPoolScope(protocol, pool.name, getIpFamily(first)))
  })
}
