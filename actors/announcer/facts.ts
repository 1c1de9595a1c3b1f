import { isDeepStrictEqual } from "node:util"
import type { EndpointFacts, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ApiMessage } from "../api.ts"
import { isOurs } from "../../decisions/announcement/service.ts"
import type { Announcement } from "../../decisions/announcement/transition.ts"
import type { Decided, Evaluate } from "./service.ts"

/** The newest facts from the API server, and the newest decision for each Service. */
export interface Facts {
  /** Each Service that this speaker may announce, or still announces. The map is changed in place: it may hold ten thousand. */
  readonly records: Records
  /** Changed in place, too. */
  readonly endpoints: Map<ServiceKey, EndpointFacts>
  /** Likewise: all endpoints of Services of which some do not count yet; see `young-endpoints.ts`. */
  readonly young: Map<ServiceKey, EndpointFacts>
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
  decided: Decided | undefined
}

export const noFacts = (): Facts => ({
  records: new Map(),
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
  const { records, endpoints, young, endpointsTold } = facts
  for (const [key, record] of records) if (!told.services.has(key)) record.service = undefined
  for (const known of [endpoints, young]) for (const key of known.keys()) if (!endpointsTold.has(key)) known.delete(key)
  const nodes = new Map(facts.nodes.entries().filter(([name]) => told.nodes.has(name)))
  return { ...facts, nodes, synced: true }
}

/** In the order of the Services' keys, so that the same announcements give the same value. */
export type Announcements = ReadonlyMap<ServiceKey, Announcement>

/** The Services that this node announces now. */
export function announcementsOf(records: Records): Announcements {
  const announcements: [ServiceKey, Announcement][] = []
  for (const [key, { decided }] of records) {
    if (decided?.announcement !== undefined) announcements.push([key, decided.announcement])
  }
  return new Map(announcements.sort(([a], [b]) => (a < b ? -1 : 1)))
}
