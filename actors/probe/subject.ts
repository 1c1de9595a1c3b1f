import { omitUndefined } from "../../common/omit-undefined.ts"
import type { AboutService, KnownService } from "../announcer/about-service.ts"
import type { SessionReport } from "../session/messages.ts"
import type { AskedEndpoint, Leader, Subject } from "./messages.ts"

/** So that no question takes long, or floods anybody. */
const mostEndpoints = 64
const mostAddresses = 4
const mostPorts = 4
const mostOthers = 64

/** All that may be looked at for the sake of one Service. */
export function subjectOf(
  known: KnownService,
  { members, nodes }: Pick<AboutService, "members" | "nodes">,
  sessions: readonly SessionReport[],
  nodeName: string,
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
    addresses: known.addresses.slice(0, mostAddresses),
    tcpPorts: known.tcpPorts.slice(0, mostPorts),
    endpoints: endpoints.slice(0, mostEndpoints),
    endpointsLeftOut: Math.max(0, endpoints.length - mostEndpoints),
    leader: leaderOf(known, members, nodes, nodeName),
    otherMacs: [...members.values()]
      .filter(({ name }) => name !== nodeName && name !== known.leader)
      .flatMap(({ mark }) => mark?.macs ?? [])
      .slice(0, mostOthers),
    sessions,
  })
}

function leaderOf(
  { leader: node, leaderInterfaces: interfaces }: KnownService,
  members: AboutService["members"],
  nodes: AboutService["nodes"],
  nodeName: string,
): Leader | undefined {
  if (node === undefined) return undefined
  const member = members.get(node)
  const own = nodes.get(node)?.internalIPs ?? []
  const addresses = [...new Set([...(member === undefined ? [] : [member.address]), ...own])]
  return omitUndefined({ node, isThisNode: node === nodeName, addresses, macs: member?.mark?.macs ?? [], interfaces })
}
