import { maxHops } from "../../common/pass-table.ts"
import type { ParsedService, ServiceEndpoints } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClusterView } from "../announcement/cluster-view.ts"
import { hasLocalTrafficPolicy, listEndpointNodes } from "../announcement/endpoints.ts"
import { findServicePool } from "../announcement/service-pool.ts"

/** The nodes that announce an address, and the layer 2 standby that is next in line. `many` if a packet could not visit all. */
export type Announcers = { readonly active: readonly string[]; readonly standby?: string | undefined } | "many"

/** One of the Services that have an address. */
export interface AnnouncedService {
  readonly service: ParsedService
  readonly ips: readonly Ip[]
  readonly endpoints: ServiceEndpoints | undefined
  readonly leader?: string | undefined
  readonly standby?: string | undefined
}

/** Lists the announcers of the address that these Services share. A BGP node counts even while it is drained. */
export function listAnnouncers(services: readonly AnnouncedService[], view: ClusterView): Announcers {
  const nodes = new Set(services.flatMap(({ leader }) => leader ?? []))
  for (const { service, ips, endpoints } of services) {
    const local = hasLocalTrafficPolicy(service) ? listEndpointNodes(endpoints?.endpoints ?? []) : undefined
    for (const advertisement of findServicePool(ips, view.snapshot, service)?.bgpAdvertisements ?? [])
      for (const node of local?.intersection(advertisement.nodes) ?? advertisement.nodes) {
        if (view.speakerNodes?.has(node) === true && view.nodesWithoutPeer?.has(node) !== true) nodes.add(node)
        if (nodes.size > maxHops + 1) return "many"
      }
  }
  return { active: [...nodes], standby: services.find(({ standby }) => standby !== undefined)?.standby }
}
