import { toCompact } from "../../common/collections.ts"
import { maxHops } from "../../common/pass-table.ts"
import type { ParsedService, ServiceEndpoints } from "../../config/objects.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import type { ClusterView } from "../announcement/cluster-view.ts"
import { hasLocalTrafficPolicy, listEndpointNodes } from "../announcement/endpoints.ts"
import { findServicePool } from "../announcement/service-pool.ts"
import { type Announcement, listAnnouncedAddresses } from "../announcement/transition.ts"
import { apiKey } from "../api-address/settings.ts"

/** The nodes that announce an address, and the layer 2 standby that is next in line. `many` if a packet could not visit all. */
export type Announcers = { readonly active: readonly string[]; readonly standby?: string | undefined } | "many"

/** Tells on which interface clients arrive: by its name, or by an address in its subnet. */
export type Approach = { readonly interface: string } | { readonly neighbor: Ip }

/** What connection draining needs to know of a Service address. */
export interface DrainingAddress {
  readonly announcers: Announcers
  readonly tcpPorts: readonly number[]
  /** The addresses of all Pods in the EndpointSlices, also of those that terminate or are not ready. */
  readonly endpoints: readonly Ip[]
  /** Empty unless this node announces the address. */
  readonly approaches: readonly Approach[]
  /** True if Troupe's own rule translates it, which proves nothing about the data plane of Services. */
  readonly isOwn?: true
}

/** One of the Services that have an address. */
export interface AnnouncedService {
  readonly service: ParsedService
  readonly ips: readonly Ip[]
  readonly endpoints: ServiceEndpoints | undefined
  readonly announcement?: Announcement | undefined
  readonly leader?: string | undefined
  readonly standby?: string | undefined
}

/** Describes the address that these Services share. */
export function describeAddress(ip: Ip, services: readonly AnnouncedService[], view: ClusterView): DrainingAddress {
  const ports = services.flatMap(({ service }) => service.ports).filter(({ protocol }) => protocol === "TCP")
  const pods = services.flatMap(({ endpoints }) => endpoints?.endpoints ?? []).flatMap(({ addresses }) => addresses)
  return {
    announcers: listAnnouncers(services, view),
    tcpPorts: ports.map(({ port }) => port),
    endpoints: toCompact(
      pods.flatMap((pod) => parseIp(pod) ?? []).filter((pod) => getIpFamily(pod) === getIpFamily(ip)),
    ),
    approaches: toCompact(services.flatMap(({ announcement }) => listApproaches(ip, announcement, view))),
    ...(services[0]?.service.key === apiKey && { isOwn: true }),
  }
}

function listApproaches(
  ip: Ip,
  announcement: Announcement | undefined,
  { snapshot }: ClusterView,
): readonly Approach[] {
  const approaches: Approach[] = []
  if (listAnnouncedAddresses(announcement, "layer2")?.includes(ip)) {
    const { interfaces = "all" } = announcement?.layer2 ?? {}
    approaches.push(...(interfaces === "all" ? [{ neighbor: ip }] : interfaces.map((name) => ({ interface: name }))))
  }
  if (listAnnouncedAddresses(announcement, "bgp")?.includes(ip))
    for (const { session } of snapshot.peers) {
      const neighbor = parseIp(session.address)
      if (session.interface !== undefined) approaches.push({ interface: session.interface })
      else if (neighbor !== undefined) approaches.push({ neighbor })
    }
  return approaches
}

/** A BGP node counts even while it is drained. */
function listAnnouncers(services: readonly AnnouncedService[], view: ClusterView): Announcers {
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
