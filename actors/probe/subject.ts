import { listTcpPorts } from "../../decisions/announcement/endpoints.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { EndpointSliceEntry } from "../../config/objects.ts"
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
  const { endpoints, omittedEndpoints } = selectEndpoints(service, nodeName)

  return omitUndefined({
    addresses: service.addresses.slice(0, maxAddresses),
    ports: service.ports.filter(({ protocol }) => protocol === "TCP" || protocol === "UDP").slice(0, maxPorts),
    endpoints,
    omittedEndpoints,
    leader: findAnnouncingNode(service, requestOptions, members, nodes, nodeName),
    nextHopAddresses: nodes.get(requestOptions.nextHop ?? "")?.internalIPs ?? [],
    watch: requestOptions.watch,
    sessions,
  })
}

function selectEndpoints(service: ProbedService, nodeName: string) {
  // A sole endpoint on no node may be a placeholder with a stranger's address, as for Cilium's Gateways.
  // If it is real, every probe of the Service's address tests it.
  const isPlaceholder = service.endpoints.length === 1 && service.endpoints[0]?.nodeName === undefined
  // Put this node's endpoints first, so that they are kept when the list is truncated to `maxEndpoints`.
  const rankLocal = (endpoint: EndpointSliceEntry) => Number(endpoint.nodeName === nodeName)
  const entries = (isPlaceholder ? [] : service.endpoints).toSorted((a, b) => rankLocal(b) - rankLocal(a))

  const endpoints: EndpointTarget[] = []
  let omittedEndpoints = 0
  // kube-proxy uses only the first address of an endpoint.
  for (const entry of entries) {
    const { addresses, nodeName: node, ready = true } = entry
    const [address] = addresses
    if (address === undefined) continue
    const tcpPorts = listTcpPorts(entry)
    const ports = tcpPorts.slice(0, maxEndpoints - endpoints.length)
    endpoints.push(...ports.map((port): EndpointTarget => omitUndefined({ address, port, ready, node })))
    omittedEndpoints += tcpPorts.length - ports.length
  }
  return { endpoints, omittedEndpoints }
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
