import { isDeepStrictEqual } from "node:util"
import { NameIndex } from "../../common/collections.ts"
import type { SharedAddress } from "../../decisions/announcement/candidates.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { EndpointFacts, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ApiMessage } from "../api.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isOurs } from "../../decisions/announcement/service.ts"
import type { Announcement } from "../../decisions/announcement/transition.ts"
import type { DecidedOn, Evaluate, Outcome } from "./service.ts"
import type { YoungEndpoints } from "./young-endpoints.ts"

/** The newest facts from the API server, and the newest decision for each Service. */
export interface Facts {
  /** Each Service that this speaker may announce, or still announces. The map is changed in place: it may hold ten thousand. */
  readonly records: Records
  /** Finds records by the addresses in their Service's status and in their last decision. */
  readonly byAddress: NameIndex<Ip>
  /** Finds records by the prefixes that they advertise. */
  readonly byPrefix: NameIndex<string>
  /** Changed in place, too. */
  readonly endpoints: Map<ServiceKey, EndpointFacts>
  /** Likewise: all endpoints of Services of which some do not count yet; see `young-endpoints.ts`. */
  readonly young: Map<ServiceKey, YoungEndpoints>
  /** Services whose endpoints the present API actor has told. When it has told everything, all others are gone. */
  readonly endpointsTold: Set<ServiceKey>
  readonly nodes: ReadonlyMap<string, NodeFacts>
  /** The API actor has told everything once. */
  readonly synced: boolean
  /** The last word on the connection to the API server. */
  readonly connection: Omit<ApiMessage & { kind: "connection" }, "kind"> | undefined
  /** Changes of a Service, its endpoints, a node or the configuration so far. Counted in place. */
  updates: number
}

export type Records = Map<ServiceKey, ServiceRecord>

export interface ServiceRecord {
  service: ServiceFacts | undefined
  readonly actor: ActorRef<Evaluate>
  /** Incarnations of its actor so far. */
  starts: number
  /** The newest decision; kept while the actor restarts. */
  decided: Outcome | undefined
  /** The facts of the newest decision that was requested and has not arrived. */
  requested: DecidedOn | undefined
  /** The valid addresses in the Service's status. */
  ips: readonly Ip[]
  shared: SharedAddress | undefined
}

export const noFacts = (): Facts => ({
  records: new Map(),
  byAddress: new NameIndex(),
  byPrefix: new NameIndex(),
  endpoints: new Map(),
  young: new Map(),
  endpointsTold: new Set(),
  nodes: new Map(),
  synced: false,
  connection: undefined,
  updates: 0,
})

/** Whether the Service gets an actor. One that it has stays until nothing is announced any more. */
export const isWanted = (service: ServiceFacts | undefined, loadBalancerClass: string | undefined): boolean =>
  service !== undefined && service.type === "LoadBalancer" && isOurs(service, loadBalancerClass)

export function noteEndpoints({ endpoints, endpointsTold }: Facts, key: ServiceKey, told: EndpointFacts): void {
  endpointsTold.add(key)
  if (told.endpoints.length === 0) endpoints.delete(key)
  else endpoints.set(key, told)
}

/** Kubernetes renews a Node all the time: what says the same changes nothing. */
export function withNode(facts: Facts, name: string, node: NodeFacts | undefined): Facts {
  if (isDeepStrictEqual(facts.nodes.get(name), node)) return facts
  const nodes = new Map(facts.nodes)
  if (node === undefined) nodes.delete(name)
  else nodes.set(name, node)
  return { ...facts, nodes }
}

/** The API actor has told everything: what is known beyond that is gone. */
export function withOnlyTold(facts: Facts, told: ApiMessage & { kind: "synced" }): Facts {
  const { endpoints, young, endpointsTold } = facts
  for (const known of [endpoints, young]) for (const key of known.keys()) if (!endpointsTold.has(key)) known.delete(key)
  const nodes = new Map(facts.nodes.entries().filter(([name]) => told.nodes.has(name)))
  return { ...facts, nodes, synced: true }
}

/** Changes a record and keeps the indexes up to date. */
export function updateRecord(
  { byAddress, byPrefix }: Facts,
  key: ServiceKey,
  record: ServiceRecord,
  change: Partial<Pick<ServiceRecord, "service" | "ips" | "decided">>,
): void {
  const addresses = () => [...record.ips, ...(record.decided?.ips ?? [])]
  const [oldAddresses, oldPrefixes] = [addresses(), prefixesOf(record.decided)]
  Object.assign(record, change)
  byAddress.update(key, oldAddresses, addresses())
  byPrefix.update(key, oldPrefixes, prefixesOf(record.decided))
}

/** Returns the prefixes that a decision advertises by BGP. */
export const prefixesOf = (outcome: Outcome | undefined): readonly string[] =>
  outcome?.announcement?.bgp?.routes.map(({ prefix }) => prefix) ?? []

/** Returns the facts that a Service is decided from. */
export const inputOf = (
  { endpoints }: Facts,
  key: ServiceKey,
  { service, shared }: ServiceRecord,
  view: ClusterView,
): DecidedOn => ({
  service,
  endpoints: endpoints.get(key),
  view,
  shared,
})

export type Announcements = Iterable<readonly [ServiceKey, Announcement]>

/** Yields the Services that this node announces, in key order. Does no work until it is iterated. */
export function* announcementsOf(records: Records): Announcements {
  const announcements: [ServiceKey, Announcement][] = []
  for (const [key, { decided }] of records) {
    if (decided?.announcement !== undefined) announcements.push([key, decided.announcement])
  }
  yield* announcements.sort(([a], [b]) => (a < b ? -1 : 1))
}
