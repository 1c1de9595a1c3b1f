import type { Member } from "../../cluster/messages.ts"
import type { Endpoint, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Facts } from "./facts.ts"
import type { Outcome } from "./service.ts"

/** The facts that this speaker has about one Service. `troupe diagnose` asks for them. */
export interface AboutService {
  readonly kind: "about-service"
  /** Absent: there is no such Service, or it is not for this speaker to announce. */
  readonly known?: KnownService
  /** By name. Empty: there is no gossip, or it has told nothing yet. */
  readonly members: ReadonlyMap<string, Member>
  readonly nodes: ReadonlyMap<string, NodeFacts>
}

export interface KnownService {
  readonly addresses: readonly string[]
  readonly ports: ServiceFacts["ports"]
  readonly endpoints: readonly Endpoint[]
  /** The node that should answer ARP and NDP for it. Absent: none. */
  readonly leader?: string
}

export function aboutService(
  { records, endpoints, nodes }: Facts,
  members: AboutService["members"],
  key: ServiceKey,
): AboutService {
  const { service, decided } = records.get(key) ?? {}
  const known = service && knownService(service, endpoints.get(key)?.endpoints ?? [], decided)
  return omitUndefined({ kind: "about-service", known, members, nodes })
}

/** `decided` is absent until the first decision. */
function knownService(
  { ingress, ports }: ServiceFacts,
  endpoints: readonly Endpoint[],
  decided: Outcome | undefined,
): KnownService {
  const { leader, ips = [] } = decided ?? {}
  return omitUndefined({
    addresses: ips.length > 0 ? ips : ingress.map(({ ip }) => ip).filter((ip) => ip !== ""),
    ports,
    endpoints,
    leader,
  })
}
