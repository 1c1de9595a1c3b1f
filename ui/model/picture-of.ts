import { addressAssigned } from "../../decisions/allocation/condition.ts"
import { poolAnnotation } from "../../decisions/allocation/request.ts"
import { describeNodeFault, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { ourPods } from "../../admin/connect/pods.ts"
import { type ClusterFacts, clusterFacts } from "../../admin/manifests/facts.ts"
import { objectSet, type ObjectSet } from "../../admin/manifests/objects.ts"
import { type SaidAnnouncements, saidIn } from "../../admin/manifests/said.ts"
import { isUp, sessionStateIn } from "../../admin/status/session-states.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { isObject, type JsonObject, listOf, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { configurationCollections } from "../../kubernetes/client/facts/configuration.ts"
import { heardSilentNodes } from "../../kubernetes/client/silent-node-reports.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { bitsOf, parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Answering } from "./answering.ts"
import type { Picture, SeenNode, SeenPool, SeenRouter, SeenService, SeenSession } from "./picture.ts"
import { poolsSeen } from "./pools.ts"

export interface PictureOptions {
  readonly cluster: string
  /** Where Troupe's resources live. */
  readonly home: string
  readonly loadBalancerClass: string
  readonly atMs: number
  readonly unread: readonly string[]
  /** Addresses for which another node answers than their Service's status says. */
  readonly answering: ReadonlyMap<string, Answering>
  /** By node, the subnets of its interfaces, as far as they are known. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
}

/** The cluster as its objects show it. */
export function pictureOf(objects: ObjectSet, options: PictureOptions): Picture {
  const { cluster, home, atMs, unread } = options
  const kinds = Map.groupBy(objects.values(), ({ kind }) => textOf(kind))
  const of = (kind: string) => kinds.get(kind) ?? []
  // Without Services and what is written about each: they are many, and the configuration does not depend on them.
  const configuring = ["Node", "Namespace", ...Object.values(configurationCollections(home)).map(({ kind }) => kind)]
  const configuration = configuring.flatMap(of)
  const facts = clusterFacts(objectSet(configuration, home), home)
  const silent = silentIn(of("SilentNodeReport"), atMs)
  const nodes = nodesSeen(facts, of("Pod"), silent, options.subnets)
  const ready = new Set(nodes.flatMap(({ name, speaker }) => (speaker === "ready" ? [name] : [])))
  const sessions = of("BGPSessionState")
    .map((object) => sessionSeen(object, ready))
    .sort(byName(sessionName))
  const { announced } = saidIn([...of("ServiceL2Status"), ...of("ServiceBGPStatus")])
  const down = new Set(sessions.flatMap((session) => (session.up ? [] : [sessionName(session)])))
  const around: Around = { answering: options.answering, ready, down, text: JSON.stringify([[...ready], [...down]]) }
  const services = of("Service")
    .map(ownOf)
    .filter((own) => own.isLoadBalancer && own.loadBalancerClass === options.loadBalancerClass)
    .map((own) => serviceDrawn(own, announced.get(own.key) ?? nobody, around))
    .sort(byName(({ key }) => key))
  return {
    cluster,
    atMs,
    nodes,
    services,
    pools: filled(objects, [...configuration, ...services.map(({ addresses }) => addresses)], () =>
      poolsSeen(facts.configuration, services),
    ),
    routers: routersSeen(facts),
    sessions,
    unread,
  }
}

interface Filled {
  readonly from: readonly unknown[]
  readonly pools: readonly SeenPool[]
}

/** The pools of each cluster, as they are in its newest picture. */
const pools = new WeakMap<ObjectSet, Filled>()

/** Gives the same pools as before if nothing has changed that they are made from. */
function filled(objects: ObjectSet, from: Filled["from"], fill: () => Filled["pools"]): Filled["pools"] {
  const before = pools.get(objects)
  if (before?.from.length === from.length && from.every((one, i) => one === before.from[i])) return before.pools
  const now = { from, pools: fill() }
  pools.set(objects, now)
  return now.pools
}

const byName =
  <T>(nameOf: (one: T) => string) =>
  (a: T, b: T): number =>
    nameOf(a) < nameOf(b) ? -1 : 1

const sessionName = ({ node, router }: Pick<SeenSession, "node" | "router">): string => `${node} ${router}`

function nodesSeen(
  { nodes }: ClusterFacts,
  pods: readonly JsonObject[],
  silent: ReadonlySet<string>,
  subnets: PictureOptions["subnets"],
): readonly SeenNode[] {
  const speakers = new Map<string, boolean>()
  for (const pod of pods) {
    const [ours] = ourPods([pod])
    if (ours?.component === "speaker") speakers.set(ours.node, (speakers.get(ours.node) ?? false) || isReady(pod))
  }
  const view = { nodes, nodeName: "", ignoreExcludeLoadBalancer: false }
  return [...nodes.values()]
    .map(({ name, internalIPs }): SeenNode => {
      const speaker = speakers.get(name)
      const fault = nodeFault(view, name)
      return omitUndefined({
        name,
        addresses: internalIPs,
        speaker: speaker === undefined ? "none" : silent.has(name) ? "silent" : speaker ? "ready" : "not-ready",
        fault: fault && describeNodeFault(fault),
        segment: segmentOf(internalIPs, subnets.get(name) ?? []),
      })
    })
    .sort(byName(({ name }) => name))
}

/** A speaker reports at least every 15 s while a node is silent. After a minute Kubernetes knows, too. */
const freshMs = 60_000

/**
 * Nodes that do not answer a speaker while others answer it. Kubernetes calls a node that has lost its power ready for another
 * 40 s.
 */
function silentIn(reports: readonly JsonObject[], atMs: number): ReadonlySet<string> {
  const heard = reports
    .flatMap((report) => heardSilentNodes(report) ?? [])
    .filter(({ renewed }) => Math.abs(atMs - Date.parse(renewed)) < freshMs)
  const silent = new Set(
    heard.flatMap(({ silentForMs, answered }) => (answered.length > 0 ? [...silentForMs.keys()] : [])),
  )
  // The last report of a dead node does not count.
  const telling = heard.filter(({ nodeName, answered }) => answered.length > 0 && !silent.has(nodeName))
  return new Set(telling.flatMap(({ silentForMs }) => [...silentForMs.keys()]))
}

/** The subnet of the node's address, if other hosts fit into it. Nodes in one subnet hear each other's ARP and NDP. */
const segmentOf = (addresses: readonly Ip[], subnets: readonly string[]): string | undefined =>
  subnets.find((text) => {
    const subnet = parsePrefix(text)
    if (subnet === undefined || subnet.length === bitsOf(subnet.family)) return false
    return addresses.some((ip) => prefixContains(subnet, ip))
  })

const conditionOf = (object: JsonObject, wanted: string): JsonObject | undefined =>
  listOf(objectAt(object, "status")["conditions"])
    .filter(isObject)
    .find(({ type }) => type === wanted)

const isReady = (pod: JsonObject): boolean => conditionOf(pod, "Ready")?.["status"] === "True"

/** What a Service says of itself. */
interface Own {
  readonly isLoadBalancer: boolean
  readonly loadBalancerClass: string
  readonly key: ServiceKey
  readonly addresses: readonly string[]
  readonly pool?: string
  /** Why it has no address, as the controller has written. */
  readonly waitsBecause: string
}

/** Of ten thousand Services few have changed since the last picture. */
const known = new WeakMap<JsonObject, Own>()

function ownOf(object: JsonObject): Own {
  const before = known.get(object)
  if (before !== undefined) return before
  const { namespace, name, annotations } = objectAt(object, "metadata")
  const { type, loadBalancerClass } = objectAt(object, "spec")
  const { ingress } = objectAt(object, "status", "loadBalancer")
  const own = omitUndefined<Own>({
    isLoadBalancer: type === "LoadBalancer",
    loadBalancerClass: textOf(loadBalancerClass),
    key: `${textOf(namespace)}/${textOf(name)}`,
    addresses: listOf(ingress).flatMap((one) => textOf(objectAt(one)["ip"]) || []),
    pool: textOf(objectAt(annotations)[poolAnnotation]) || undefined,
    waitsBecause: textOf(conditionOf(object, addressAssigned)?.["message"]) || "it has no address yet",
  })
  known.set(object, own)
  return own
}

interface Around {
  readonly answering: ReadonlyMap<string, Answering>
  /** Nodes whose speaker is ready. */
  readonly ready: ReadonlySet<string>
  /** Names of sessions. */
  readonly down: ReadonlySet<string>
  /** `ready` and `down` as text: two pictures compare it to find out whether anything has changed. */
  readonly text: string
}

const nobody: SaidAnnouncements = { layer2: [], bgp: [] }

interface Drawn {
  readonly said: SaidAnnouncements
  readonly around: string
  readonly seen: SeenService
}

const drawn = new WeakMap<Own, Drawn>()

/** A Service of which nothing has changed is the same object as in the picture before. */
function serviceDrawn(own: Own, said: SaidAnnouncements, around: Around): SeenService {
  if (own.addresses.some((ip) => around.answering.has(ip))) return serviceSeen(own, said, around)
  const before = drawn.get(own)
  if (before !== undefined && before.said === said && before.around === around.text) return before.seen
  const seen = serviceSeen(own, said, around)
  drawn.set(own, { said, around: around.text, seen })
  return seen
}

function serviceSeen(own: Own, { layer2: written, bgp }: SaidAnnouncements, around: Around): SeenService {
  const { key, addresses, pool, waitsBecause } = own
  const { answering, ready, down } = around
  // The addresses of a Service move together, and are told one by one.
  const moved = addresses.flatMap((ip) => answering.get(ip) ?? [])
  const layer2 = moved.length === 0 ? written : [...new Set(moved.map(({ node }) => node))]
  const takenOverBecause = moved[0]?.because
  const told = bgp.filter(({ node, peers }) => peers.some((router) => !down.has(sessionName({ node, router }))))
  const problem = addresses.length === 0 ? waitsBecause : unreached(layer2, bgp.length, told.length, ready)
  return {
    key,
    addresses,
    ...(pool !== undefined && { pool }),
    layer2,
    ...(takenOverBecause !== undefined && { takenOverBecause }),
    bgp: told.map(({ node }) => node).sort(),
    ...(told.length > 0 && { routers: [...new Set(told.flatMap(({ peers }) => peers))].sort() }),
    ...(problem !== undefined && { problem }),
  }
}

/** Why nobody brings traffic to an address. Undefined: somebody does. */
function unreached(
  layer2: readonly string[],
  bgp: number,
  told: number,
  ready: ReadonlySet<string>,
): string | undefined {
  if (told > 0 || layer2.some((node) => ready.has(node))) return undefined
  const [node] = layer2
  if (node !== undefined) return `${node} announced it last, and its speaker is not ready`
  return bgp > 0 ? "no router has a BGP session with a node that announces it" : "no node announces it"
}

const routersSeen = ({ configuration: { peers } }: ClusterFacts): readonly SeenRouter[] =>
  peers
    .map(({ name, spec }) => ({
      name,
      address: spec.peerAddress || spec.interface || "",
      asn: String(spec.peerASN || spec.dynamicASN || ""),
    }))
    .sort(byName(({ name }) => name))

function sessionSeen(object: JsonObject, ready: ReadonlySet<string>): SeenSession {
  const { node, peerName: router, bgpStatus, bfdStatus, establishedSince, lastError } = sessionStateIn(object)
  const runs = ready.has(node)
  const up = runs && isUp(bgpStatus)
  const sinceMs = Date.parse(establishedSince)
  return omitUndefined({
    node,
    router,
    up,
    state: runs ? bgpStatus : "the speaker is not ready",
    bfd: bfdStatus,
    sinceMs: up && !Number.isNaN(sinceMs) ? sinceMs : undefined,
    lastError: lastError || undefined,
  })
}
