import { getIngressIps } from "../../decisions/allocation/pending-write.ts"
import { getPartKey, listParts, type PartKey, toServiceKey } from "../../decisions/announcement/parts.ts"
import type { Member } from "../../cluster/messages.ts"
import type { EndpointSliceEntry, ParsedNode, ParsedService } from "../../config/objects.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { AnnouncerCache } from "./cache.ts"

/** This speaker's view of one Service, the gossip members and the Nodes, for `troupe diagnose`. */
export interface ServiceDetails {
  readonly kind: "get-service-details"
  /** The Service's details. Absent if it does not exist or belongs to another load balancer. */
  readonly known?: ProbedService
  /** Gossip members by name. Empty if gossip is off or has not reported yet. */
  readonly members: ReadonlyMap<string, Member>
  readonly nodes: ReadonlyMap<string, ParsedNode>
}

/** The addresses, ports and endpoints of a Service that `troupe diagnose` probes. */
export interface ProbedService {
  readonly addresses: readonly string[]
  readonly ports: ParsedService["ports"]
  readonly endpoints: readonly EndpointSliceEntry[]
  /** The node that should answer ARP and NDP for the Service. Absent if there is none. */
  readonly leader?: string
}

export function collectServiceDetails(
  { records, endpoints, nodes }: AnnouncerCache,
  members: ServiceDetails["members"],
  partKey: PartKey,
): ServiceDetails {
  const key = toServiceKey(partKey)
  const record = records.get(key)
  const service = record?.service && listParts(record.service).find((part) => getPartKey(part) === partKey)
  if (service === undefined) return { kind: "get-service-details", members, nodes }
  const decided = record?.decided.find((one) => one.key === partKey)
  const known: ProbedService = omitUndefined({
    addresses: decided !== undefined && decided.ips.length > 0 ? decided.ips : getIngressIps(service),
    ports: service.ports,
    endpoints: endpoints.get(key)?.endpoints ?? [],
    leader: decided?.leader,
  })
  return { kind: "get-service-details", known, members, nodes }
}
