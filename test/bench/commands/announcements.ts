// Who announces what among the stand-ins. Each election is held once for all of them.
import type { DrainedService, DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import type { ParsedCluster } from "../../../command/admin/manifests/parse-objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { hasLocalTrafficPolicy, listEndpointNodes } from "../../../decisions/announcement/endpoints.ts"
import { getPartKey, listParts, type PartKey, type ServicePart } from "../../../decisions/announcement/parts.ts"
import { decideService, resolveServiceAddresses } from "../../../decisions/announcement/service.ts"
import { buildShortlist } from "../../../decisions/announcement/shortlist.ts"
import { listCandidates } from "../../../diagnosis/steps/unannounced/reasons.ts"

export interface ElectedPart {
  readonly key: PartKey
  readonly service: ServicePart
  /** The layer 2 leader and its standbys. */
  readonly order: readonly string[]
  /** Tests whether a node may advertise the part by BGP. */
  readonly mayRoute: (node: string) => boolean
}

export type ElectedParts = ReadonlyMap<ServiceKey, readonly ElectedPart[]>

export function electParts(cluster: ParsedCluster, views: readonly ClusterView[]): ElectedParts {
  function elect(service: ServicePart): ElectedPart {
    const endpoints = cluster.endpoints.get(service.key)
    const pool = views[0] && resolveServiceAddresses(service, views[0])?.pool
    const view = views.find(({ nodeName }) => pool?.l2Advertisements.some(({ nodes }) => nodes.has(nodeName)))
    const shortlist = view && buildShortlist({ service, endpoints, view })
    const hosts = hasLocalTrafficPolicy(service) ? listEndpointNodes(endpoints?.endpoints ?? []) : undefined
    return {
      key: getPartKey(service),
      service,
      order: listCandidates(view && decideService(service, endpoints, view, { shortlist })),
      mayRoute: (node) => (hosts?.has(node) ?? true) && !!pool?.bgpAdvertisements.some(({ nodes }) => nodes.has(node)),
    }
  }
  return new Map(cluster.services.values().map((service) => [service.key, listParts(service).map(elect)]))
}

export const isRouted = ({ mayRoute }: ElectedPart, { nodeName, snapshot }: ClusterView): boolean =>
  snapshot.peers.length > 0 && mayRoute(nodeName)

/** A drain takes no time. */
export function buildDrainStatus(view: ClusterView, parts: ElectedParts, drained: ReadonlySet<string>): DrainStatus {
  const node = view.nodeName
  const isDrained = drained.has(node)
  const state = isDrained ? "moved" : "announced"
  const services = [...parts.values()].flat().flatMap((part) => {
    const [leader, standby] = part.order.filter((one) => one === node || !drained.has(one))
    const ips = part.service.ingress.map(({ ip }) => ip)
    const common = { service: part.service.key, ips, state, isOnlyCandidate: false } as const
    const own: DrainedService[] = []
    if (isRouted(part, view)) own.push({ ...common, protocol: "bgp", routed: ips })
    if (leader === node) own.push(omitUndefined({ ...common, protocol: "layer2", to: standby }))
    return own
  })
  const ineligibleReason = isDrained ? "drain-command" : undefined
  return omitUndefined({ node, command: isDrained, ineligibleReason, services, routes: {}, done: isDrained })
}
