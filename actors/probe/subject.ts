import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ProbeTargets } from "../../diagnosis/observations.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { BgpSessionReport } from "../session/messages.ts"
import type { EndpointTarget, AnnouncingNode, ProbeSubject } from "./messages.ts"

/** The maximum number of endpoints to probe. This and the following limits bound a probe's duration and traffic. */
const maxEndpoints = 512
const maxAddresses = 4
const maxPorts = 128

/** Collects the addresses, ports, endpoints and peers that may be probed for one Service. */
export function buildProbeSubject(
  service: ProbedService,
  cluster: Pick<ServiceDetails, "members" | "nodes">,
  sessions: readonly BgpSessionReport[],
  nodeName: string,
  requestOptions: ProbeTargets,
): ProbeSubject {
  const { members, nodes } = cluster
  // A sole endpoint on no node may be a placeholder with a stranger's address, as for Cilium's Gateways.
  // If it is real, every probe of the Service's address tests it.
  const isPlaceholder = service.endpoints.length === 1 && service.endpoints[0]?.nodeName === undefined
  const endpoints = (isPlaceholder ? [] : service.endpoints).flatMap(
    ({ addresses, tcpPorts = [], nodeName: node, ready = true }) =>
      addresses.flatMap((address) =>
        tcpPorts.map((port): EndpointTarget => omitUndefined({ address, port, ready, node })),
      ),
  )
  // Put this node's endpoints first, so that they are kept when the list is truncated to `maxEndpoints`.
  const rankLocal = (endpoint: EndpointTarget) => Number(endpoint.node === nodeName)
  endpoints.sort((a, b) => rankLocal(b) - rankLocal(a))
  return omitUndefined({
    addresses: service.addresses.slice(0, maxAddresses),
    ports: service.ports.filter(({ protocol }) => protocol === "TCP" || protocol === "UDP").slice(0, maxPorts),
    endpoints: endpoints.slice(0, maxEndpoints),
    omittedEndpoints: Math.max(0, endpoints.length - maxEndpoints),
    leader: findAnnouncingNode(service, requestOptions, members, nodes, nodeName),
    nextHopAddresses: nodes.get(requestOptions.nextHop ?? "")?.internalIPs ?? [],
    watch: requestOptions.watch,
    sessions,
  })
}

function findAnnouncingNode(
  service: ProbedService,
  { leader: node = service.leader, interfaces }: ProbeTargets,
  members: ServiceDetails["members"],
  nodes: ServiceDetails["nodes"],
  nodeName: string,
): AnnouncingNode | undefined {
  if (node === undefined) return undefined
  const member = members.get(node)
  const own = nodes.get(node)?.internalIPs ?? []
  const addresses = [...new Set([...(member === undefined ? [] : [member.address]), ...own])]
  return omitUndefined({
    node,
    isThisNode: node === nodeName,
    addresses,
    macs: member?.nodeMeta?.macs ?? [],
    interfaces,
  })
}
