import type { Member } from "../../cluster/messages.ts"
import type { Endpoint, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { AnnouncerFacts } from "./facts.ts"
import type { AnnouncementOutcome } from "./service.ts"

/** This speaker's facts about one Service, for `troupe diagnose`. */
export interface ServiceDetails {
  readonly kind: "get-service-details"
  /** The Service's details. Absent if it does not exist or belongs to another load balancer. */
  readonly known?: ProbedService
  /** Gossip members by name. Empty if gossip is off or has not reported yet. */
  readonly members: ReadonlyMap<string, Member>
  readonly nodes: ReadonlyMap<string, NodeFacts>
}

/** The addresses, ports and endpoints that a probe checks. */
export interface ProbedService {
  readonly addresses: readonly string[]
  readonly ports: ServiceFacts["ports"]
  readonly endpoints: readonly Endpoint[]
  /** The node that should answer ARP and NDP for the Service. Absent if there is none. */
  readonly leader?: string
}

/** Collects the facts about the Service `key`. */
export function collectServiceDetails(
  { records, endpoints, nodes }: AnnouncerFacts,
  members: ServiceDetails["members"],
  key: ServiceKey,
): ServiceDetails {
  const { service, decided } = records.get(key) ?? {}
  const known = service && toProbedService(service, endpoints.get(key)?.endpoints ?? [], decided)
  return omitUndefined({ kind: "get-service-details", known, members, nodes })
}

/** Builds the details of a Service that a probe needs. `decided` is undefined before the first decision. */
function toProbedService(
  { ingress, ports }: ServiceFacts,
  endpoints: readonly Endpoint[],
  decided: AnnouncementOutcome | undefined,
): ProbedService {
  const { leader, ips = [] } = decided ?? {}
  return omitUndefined({
    addresses: ips.length > 0 ? ips : ingress.map(({ ip }) => ip).filter((ip) => ip !== ""),
    ports,
    endpoints,
    leader,
  })
}
