import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import { parseCurrentAddresses } from "../allocation/request.ts"
import { selectAdvertisements, type SharedAddress, findSharingConflict } from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { countLocalEndpoints, hasLocalTrafficPolicy, listServingEndpoints } from "./endpoints.ts"
import { getElectionIp, listParts, type ServicePart } from "./parts.ts"
import { resolveServiceAddresses } from "./service.ts"

/** A Service with its endpoints, which are undefined if it has no EndpointSlice. */
export interface ServiceWithEndpoints {
  readonly service: ServicePart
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
  const hasSameAddresses =
    new Set(electing.map(({ service, ips }) => [getElectionIp(service, ips[0], cluster), ...ips].join())).size === 1
  // Do not group Services that have identical addresses, because each Service's own election picks the same node.
  // With `externalTrafficPolicy: Local`, the winner also depends on each Service's endpoints, so do group them.
  if (hasSameAddresses && !electing.some(({ service }) => hasLocalTrafficPolicy(service))) return undefined
  const users = Map.groupBy(electing.flatMap(({ ips }) => ips).sort(), (ip) => ip)
  const services = [...new Set(electing.map(({ service }) => service.key))].sort()
  return {
    ips: [first, ...users.keys().filter((ip) => ip !== first)],
    common: [...users].flatMap(([ip, { length }]) => (length > 1 ? ip : [])),
    services: services.slice(0, maxNamedServices),
    local: countLocalEndpoints(electing),
  }
}

/** Returns the parts of Services that have one of `ips`, and all that share an address with them, directly or indirectly. */
export function findSharingParts(
  ips: readonly Ip[],
  getServices: (ip: Ip) => readonly ParsedService[],
): ReadonlySet<ServicePart> {
  const addresses = new Set(ips)
  const parts = new Set<ServicePart>()
  for (const ip of addresses)
    for (const part of getServices(ip).flatMap(listParts)) {
      const own = parts.has(part) ? [] : parseCurrentAddresses(part)
      if (!own.includes(ip)) continue
      parts.add(part)
      for (const other of own) addresses.add(other)
    }
  return parts
}
