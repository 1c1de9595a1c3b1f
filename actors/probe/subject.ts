import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ProbeTargets } from "../../diagnosis/observations.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { SessionReport } from "../session/messages.ts"
import type { AskedEndpoint, Leader, Subject } from "./messages.ts"

/** So that no question takes long, or floods anybody. */
const maxEndpoints = 512
const maxAddresses = 4
const maxPorts = 128

/** All that may be looked at for the sake of one Service. */
export function subjectOf(
  known: ProbedService,
  { members, nodes }: Pick<ServiceDetails, "members" | "nodes">,
  sessions: readonly SessionReport[],
  nodeName: string,
  targets: ProbeTargets,
): Subject {
  const endpoints = known.endpoints.flatMap(({ addresses, tcpPorts = [], nodeName: node, ready = true }) =>
    addresses.flatMap((address) =>
      tcpPorts.map((port): AskedEndpoint => omitUndefined({ address, port, ready, node })),
    ),
  )
  // The node of an endpoint is the one whose word counts most.
  const here = (endpoint: AskedEndpoint) => Number(endpoint.node === nodeName)
  endpoints.sort((a, b) => here(b) - here(a))
  return omitUndefined({
    addresses: known.addresses.slice(0, maxAddresses),
    ports: known.ports.filter(({ protocol }) => protocol === "TCP" || protocol === "UDP").slice(0, maxPorts),
    endpoints: endpoints.slice(0, maxEndpoints),
    endpointsLeftOut: Math.max(0, endpoints.length - maxEndpoints),
    leader: leaderOf(known, targets, members, nodes, nodeName),
    nextHopAddresses: nodes.get(targets.nextHop ?? "")?.internalIPs ?? [],
    sessions,
  })
}

function leaderOf(
  known: ProbedService,
  { leader: node = known.leader, interfaces }: ProbeTargets,
  members: ServiceDetails["members"],
  nodes: ServiceDetails["nodes"],
  nodeName: string,
): Leader | undefined {
  if (node === undefined) return undefined
  const member = members.get(node)
  const own = nodes.get(node)?.internalIPs ?? []
  const addresses = [...new Set([...(member === undefined ? [] : [member.address]), ...own])]
  return omitUndefined({ node, isThisNode: node === nodeName, addresses, macs: member?.mark?.macs ?? [], interfaces })
}
