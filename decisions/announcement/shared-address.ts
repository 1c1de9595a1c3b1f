import type { ServiceEndpoints, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import { selectAdvertisements, type SharedAddress, findSharingConflict } from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { countLocalEndpoints, hasLocalTrafficPolicy, listServingEndpoints } from "./endpoints.ts"
import { resolveServiceAddresses } from "./service.ts"

/** A Service with its endpoints, which are undefined if it has no EndpointSlice. */
export interface ServiceWithEndpoints {
  readonly service: ParsedService
  readonly endpoints: ServiceEndpoints | undefined
}

const maxNamedServices = 5

/**
 * Groups Services that share an IP into one layer 2 election.
 * With separate elections, two nodes could answer for that IP.
 */
export function buildSharedAddress(
  sharers: readonly ServiceWithEndpoints[],
  cluster: ClusterView,
): SharedAddress | undefined {
  if (sharers.length < 2 || cluster.isMixedRing) return undefined
  // A Service that is not announced must not pull the address away from the Pods of the others.
  const electing = sharers.flatMap(({ service, endpoints }) => {
    const found = resolveServiceAddresses(service, cluster)
    if (found === undefined || listServingEndpoints(endpoints).length === 0) return []
    const advertisements = selectAdvertisements(service, found.pool.l2Advertisements)
    if (advertisements.length === 0 || findSharingConflict(advertisements, service) !== undefined) return []
    return [{ service, endpoints, ips: found.ips }]
  })
  const [first] = electing.map(({ ips }) => ips[0]).sort()
  if (first === undefined || electing.length < 2) return undefined
  const hasSameAddresses = new Set(electing.map(({ ips }) => ips.join())).size === 1
  // Do not group Services that have identical addresses, because each Service's own election picks the same node.
  // With `externalTrafficPolicy: Local`, the winner also depends on each Service's endpoints, so do group them.
  if (hasSameAddresses && !electing.some(({ service }) => hasLocalTrafficPolicy(service))) return undefined
  const others = new Set(electing.flatMap(({ ips }) => ips).filter((ip) => ip !== first))
  const services = electing.map(({ service }) => service.key).sort()
  return {
    ips: [first, ...[...others].sort()],
    services: services.slice(0, maxNamedServices),
    local: countLocalEndpoints(electing),
  }
}

/** Returns the Services that have one of `ips`, and all Services that share an address with them, directly or indirectly. */
export function findSharingServices(
  ips: readonly Ip[],
  getServices: (ip: Ip) => readonly ServiceKey[],
  getAddresses: (service: ServiceKey) => readonly Ip[],
): ReadonlySet<ServiceKey> {
  const addresses = new Set(ips)
  const services = new Set<ServiceKey>()
  for (const ip of addresses) {
    for (const service of getServices(ip)) {
      if (services.has(service)) continue
      services.add(service)
      for (const other of getAddresses(service)) addresses.add(other)
    }
  }
  return services
}
