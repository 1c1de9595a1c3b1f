import { poolOf } from "../../decisions/announcement/service.ts"
import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Allocation as Allocated, Announced, Change, Known, KnownSession } from "../../diagnosis/known.ts"
import { isObject, type JsonObject, listOf, numberOf, objectAt, textOf, textsOf } from "../../kubernetes/client/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { ourPods } from "../connect/pods.ts"
import { type ClusterFacts, clusterFacts } from "../manifests/facts.ts"
import { type ObjectSet } from "../manifests/objects.ts"
import { type SaidSession, saidIn, statusWriters } from "../manifests/said.ts"
import { Allocation } from "../planning/allocation.ts"
import { announced, inForce } from "../planning/announcements.ts"
import { toldBy } from "../planning/told.ts"

/** All that was read and asked about a cluster. */
export interface Gathered {
  readonly objects: ObjectSet
  /** Where our resources live. */
  readonly home: string
  readonly loadBalancerClass: string
  readonly controller: Known["controller"]
  /** Of the speakers that were asked. */
  readonly statuses: readonly SpeakerStatus[]
  /** Speakers that should have answered, by node, each with a sentence. */
  readonly silent: ReadonlyMap<string, string>
  readonly nowMs: number
  readonly client?: Ip
}

export interface Knowledge {
  /** In key order, those of type LoadBalancer. */
  readonly services: readonly ServiceKey[]
  /** Without the network: nobody has looked there yet. Undefined: there is no such Service. */
  readonly about: (service: ServiceKey) => Known | undefined
}

/** What is known of each Service. What they have in common is worked out once. */
export function knowledgeOf(gathered: Gathered): Knowledge {
  const { objects, home, loadBalancerClass, statuses, silent, controller, client, nowMs } = gathered
  const facts = clusterFacts(objects, home)
  const allocation = new Allocation({ loadBalancerClass, namespace: home, objects })
  const poolFaults = allocation.start(facts.services.values(), facts.configuration)
  const force = inForce(facts, home)
  const told = toldBy(statuses)
  const { sessions } = saidIn(objects.values())
  const speakers = readySpeakers(facts.speakers, objects)
  const pods = podsIn(objects)
  const changes = changesIn(objects, nowMs)
  const writers = new Map(
    [...objects.values()].flatMap((object) =>
      object["kind"] === "Service" ? [[keyOf(object), statusWriters(object)] as const] : [],
    ),
  )
  const faults = force.faults.map(({ object, text }) => `${object.kind} ${object.name}: ${text}`)
  const stale = statuses.flatMap(({ node, configuration }) => configuration.faults.map((text) => `${node}: ${text}`))

  function allocated(service: ServiceFacts): Allocated {
    if ((service.loadBalancerClass ?? "") !== loadBalancerClass)
      return { kind: "other-class", theirs: service.loadBalancerClass ?? "" }
    if (allocation.pools === undefined)
      return { kind: "no-valid-pools", faults: poolFaults.map(({ object, text }) => `${object.name}: ${text}`) }
    return { kind: "decided", verdict: allocation.judge(service) }
  }

  function poolFor({ ingress }: ServiceFacts): Pool | undefined {
    const ips = ingress.flatMap(({ ip }) => parseIp(ip) ?? [])
    return ips.length === 0 || force.whole === undefined ? undefined : poolOf(ips, force.whole)
  }

  return {
    services: [...facts.services.values()].flatMap(({ key, type }) => (type === "LoadBalancer" ? [key] : [])).sort(),
    about(key) {
      const service = facts.services.get(key)
      if (service === undefined) return undefined
      const endpoints = facts.endpoints.get(key)
      const { nodes } = facts
      const who = announced(service, endpoints, force, omitUndefined({ nodes, speakers, loadBalancerClass, told }))
      const pool = poolFor(service)
      const known = sessionsOf(who, statuses, sessions)
      return omitUndefined({
        service,
        endpoints: endpoints?.endpoints ?? [],
        pods,
        home,
        allocation: allocated(service),
        announced: who,
        pool,
        ...(known.length > 0 && { sessions: known }),
        configurationFaults: stale.length > 0 ? stale : faults,
        controller,
        statusWriters: writers.get(key) ?? [],
        silentSpeakers: silent,
        changes: changes.get(key) ?? [],
        network: { kind: "not-asked", because: "no speaker was asked" },
        nowMs,
        client,
      })
    },
  }
}

/** Leaves out nodes on which no Pod of a speaker is ready. After an update, the old Pod may still be listed beside the new one. */
function readySpeakers(speakers: ClusterFacts["speakers"], objects: ObjectSet): ClusterFacts["speakers"] {
  if (speakers === "off") return speakers
  const ready = new Set(
    [...objects.values()].flatMap((object) => {
      const [pod] = object["kind"] === "Pod" ? ourPods([object]) : []
      const conditions = listOf(objectAt(object, "status")["conditions"]).filter(isObject)
      const isUnready = conditions.some(({ type, status }) => type === "Ready" && status === "False")
      return pod?.component === "speaker" && !isUnready ? [pod.node] : []
    }),
  )
  return new Set([...speakers].filter((node) => ready.has(node)))
}

const keyOf = (object: JsonObject): ServiceKey => {
  const { namespace, name } = objectAt(object, "metadata")
  return `${textOf(namespace)}/${textOf(name)}`
}

/** How the sessions stand that carry the routes: by the speakers' own word, else by what they have written down. */
function sessionsOf(
  { bgp }: Announced,
  statuses: readonly SpeakerStatus[],
  written: readonly SaidSession[],
): readonly KnownSession[] {
  const pairs = new Set(bgp.flatMap(({ node, peers }) => peers.map((peer) => `${node}\n${peer}`)))
  return [...pairs].flatMap((pair): readonly KnownSession[] => {
    const [node = "", peer = ""] = pair.split("\n")
    const live = statuses.find((status) => status.node === node)
    const session = live?.sessions.find(({ name }) => name === peer)
    if (session !== undefined) {
      const { address, port, state, sinceMs, lostMs, passwordChangedMs, lastError, transport } = session
      const { authentication } = transport
      const times = { sinceMs, lostMs, passwordChangedMs }
      return [omitUndefined({ node, peer, address, port, state, ...times, authentication, lastError })]
    }
    const said = written.find((one) => one.node === node && one.peer === peer)
    if (said === undefined) return []
    const state = said.state === "Established" ? "established" : "idle"
    return [{ node, peer, address: said.address, state, ...(said.lastError !== "" && { lastError: said.lastError }) }]
  })
}

/** Names of Pods by their address, as EndpointSlices have them. */
function podsIn(objects: ObjectSet): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  for (const object of objects.values()) {
    if (object["kind"] !== "EndpointSlice") continue
    for (const endpoint of listOf(object["endpoints"]).filter(isObject)) {
      const { kind, name } = objectAt(endpoint, "targetRef")
      if (kind === "Pod") for (const address of textsOf(endpoint["addresses"])) names.set(address, textOf(name))
    }
  }
  return names
}

/** Announcements by layer 2 that began, as the speakers' Events tell. */
function changesIn(objects: ObjectSet, nowMs: number): ReadonlyMap<ServiceKey, readonly Change[]> {
  const changes = new Map<ServiceKey, Change[]>()
  for (const object of objects.values()) {
    const { kind, reason, message, count, lastTimestamp } = object
    if (kind !== "Event" || reason !== "nodeAssigned") continue
    const node = /^announcing from node "([^"]+)" with protocol "layer2"$/.exec(textOf(message))?.[1]
    const { namespace, name } = objectAt(object, "involvedObject")
    const atMs = Date.parse(textOf(lastTimestamp))
    if (node === undefined || Number.isNaN(atMs)) continue
    const key = `${textOf(namespace)}/${textOf(name)}`
    const change = { node, times: Math.max(1, numberOf(count)), lastAgoMs: nowMs - atMs }
    changes.set(key, [...(changes.get(key) ?? []), change])
  }
  return changes
}
