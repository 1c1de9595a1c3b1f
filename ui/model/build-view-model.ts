import { addressAssigned } from "../../decisions/allocation/condition.ts"
import { poolAnnotation } from "../../decisions/allocation/request.ts"
import { describeIneligibleReason, findIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"
import { ourPods } from "../../admin/connect/pods.ts"
import { type ClusterFacts, clusterFacts } from "../../admin/manifests/facts.ts"
import { objectSet, type ObjectSet } from "../../admin/manifests/objects.ts"
import { type SaidAnnouncements, saidIn } from "../../admin/manifests/said.ts"
import { isUp, sessionStateIn } from "../../admin/status/session-states.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { isObject, type JsonObject, listOf, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { configurationCollections } from "../../kubernetes/client/facts/configuration.ts"
import { parseSilentNodeReport } from "../../kubernetes/client/silent-node-reports.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { bitsOf, parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Answering } from "./takeovers.ts"
import type { ViewModel, NodeModel, PoolModel, RouterModel, ServiceModel, SessionModel } from "./view-model.ts"
import { poolModels } from "./pools.ts"
import { assessHealth } from "./health.ts"
import { ingressAddresses } from "../../admin/connect/select-services.ts"

export interface ViewModelOptions {
  readonly cluster: string
  /** Where Troupe's resources live. */
  readonly home: string
  readonly loadBalancerClass: string
  readonly atMs: number
  /** By kind, the error of each collection that cannot be read or may be out of date. */
  readonly readErrors?: ReadonlyMap<string, string>
  /** Selects the Services to show. Pools count all Services. */
  readonly isInScope?: (service: JsonObject) => boolean
  /** A lab's controller has no Pod. */
  readonly isLab?: boolean
  /** Addresses for which another node answers than their Service's status says. */
  readonly answering: ReadonlyMap<string, Answering>
  /** By node, the subnets of its interfaces, as far as they are known. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
}

/** The cluster as its objects show it. */
export function buildViewModel(objects: ObjectSet, options: ViewModelOptions): ViewModel {
  const { cluster, home, atMs, readErrors = new Map<string, string>(), isInScope } = options
  const kinds = Map.groupBy(objects.values(), ({ kind }) => textOf(kind))
  const of = (kind: string) => kinds.get(kind) ?? []
  // Without Services and what is written about each: they are many, and the configuration does not depend on them.
  const configuring = ["Node", "Namespace", ...Object.values(configurationCollections(home)).map(({ kind }) => kind)]
  const configuration = configuring.flatMap(of)
  const facts = clusterFacts(objectSet(configuration, home), home)
  const silent = silentIn(of("SilentNodeReport"), atMs)
  const isMissing = (kind: string) => readErrors.has(kind) && of(kind).length === 0
  const speakers = readinessOf(of("Pod"), "speaker")
  const stateOf = (node: string): NodeModel["speaker"] => {
    if (!speakers.has(node)) return isMissing("Pod") ? "not-known" : "none"
    return silent.has(node) ? "silent" : speakers.get(node) === true ? "ready" : "not-ready"
  }
  const mayRun = (node: string) => stateOf(node) === "ready" || stateOf(node) === "not-known"
  const nodes = isMissing("Node")
    ? [...speakers.keys()].sort().map((name) => ({ name, addresses: [], speaker: stateOf(name) }))
    : nodeModels(facts, stateOf, options.subnets)
  const sessions = of("BGPSessionState")
    .map((object) => sessionModel(object, mayRun))
    .sort(byName(sessionName))
  const { announced } = saidIn([...of("ServiceL2Status"), ...of("ServiceBGPStatus")])
  const down = new Set(sessions.flatMap((session) => (session.up ? [] : [sessionName(session)])))
  const hasStatuses = !isMissing("ServiceL2Status") && !isMissing("ServiceBGPStatus")
  const text = JSON.stringify([[...speakers], [...silent], [...down], [...readErrors.keys()]])
  const around: ServiceContext = { answering: options.answering, mayRun, down, hasStatuses, text }
  const modelsOf = (some: readonly JsonObject[]) =>
    some
      .map(fieldsOf)
      .filter((own) => own.isLoadBalancer && own.loadBalancerClass === options.loadBalancerClass)
      .map((own) => cachedServiceModel(own, announced.get(own.key) ?? nobody, around))
      .sort(byName(({ key }) => key))
  const all = modelsOf(of("Service"))
  const services = isInScope === undefined ? all : modelsOf(of("Service").filter(isInScope))
  const parts = { nodes, services, routers: routerModels(facts), sessions }
  return {
    cluster,
    atMs,
    ...parts,
    pools: filled(objects, [...configuration, ...all.map(({ addresses }) => addresses)], () =>
      poolModels(facts.configuration, all),
    ),
    health: assessHealth({
      ...parts,
      hasReadyController:
        options.isLab === true || isMissing("Pod")
          ? undefined
          : [...readinessOf(of("Pod"), "controller").values()].includes(true),
      configurationErrors: of("ConfigurationState").flatMap(
        (one) => textOf(objectAt(one, "status")["errorSummary"]) || [],
      ),
      readErrors: [...readErrors.values()],
    }),
  }
}

interface Filled {
  readonly from: readonly unknown[]
  readonly pools: readonly PoolModel[]
}

/** The pools of each cluster, as they are in its newest view model. */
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

const sessionName = ({ node, router }: Pick<SessionModel, "node" | "router">): string => `${node} ${router}`

/** Returns, for each node with a Pod of the component, whether one is ready. */
function readinessOf(pods: readonly JsonObject[], component: "speaker" | "controller"): ReadonlyMap<string, boolean> {
  const nodes = new Map<string, boolean>()
  for (const pod of pods) {
    const [ours] = ourPods([pod])
    if (ours?.component === component) nodes.set(ours.node, nodes.get(ours.node) === true || isReady(pod))
  }
  return nodes
}

function nodeModels(
  { nodes }: ClusterFacts,
  stateOf: (node: string) => NodeModel["speaker"],
  subnets: ViewModelOptions["subnets"],
): readonly NodeModel[] {
  const view = { nodes, nodeName: "", ignoreExcludeLoadBalancer: false }
  return [...nodes.values()]
    .map(({ name, internalIPs }): NodeModel => {
      const fault = findIneligibleReason(view, name)
      return omitUndefined({
        name,
        addresses: internalIPs,
        speaker: stateOf(name),
        fault: fault && describeIneligibleReason(fault),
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
    .flatMap((report) => parseSilentNodeReport(report) ?? [])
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
interface ServiceFields {
  readonly isLoadBalancer: boolean
  readonly loadBalancerClass: string
  readonly key: ServiceKey
  readonly addresses: readonly string[]
  readonly pool?: string
  readonly ports: readonly string[]
  readonly createdMs?: number
  /** Why it has no address, as the controller has written. */
  readonly pendingReason: string
}

/** Of ten thousand Services few have changed since the last view model. */
const known = new WeakMap<JsonObject, ServiceFields>()

function fieldsOf(object: JsonObject): ServiceFields {
  const before = known.get(object)
  if (before !== undefined) return before
  const { namespace, name, annotations, creationTimestamp } = objectAt(object, "metadata")
  const { type, loadBalancerClass, ports } = objectAt(object, "spec")
  const own = omitUndefined<ServiceFields>({
    isLoadBalancer: type === "LoadBalancer",
    loadBalancerClass: textOf(loadBalancerClass),
    key: `${textOf(namespace)}/${textOf(name)}`,
    addresses: ingressAddresses(object),
    ports: listOf(ports)
      .filter(isObject)
      .map(({ port, protocol }) => `${Number(port)}/${textOf(protocol) || "TCP"}`),
    createdMs: Date.parse(textOf(creationTimestamp)) || undefined,
    pool: textOf(objectAt(annotations)[poolAnnotation]) || undefined,
    pendingReason: textOf(conditionOf(object, addressAssigned)?.["message"]) || "no address assigned yet",
  })
  known.set(object, own)
  return own
}

interface ServiceContext {
  readonly answering: ReadonlyMap<string, Answering>
  /** Returns false if the node's speaker is known to be down. */
  readonly mayRun: (node: string) => boolean
  /** False if the speakers' status objects cannot be read. */
  readonly hasStatuses: boolean
  /** Names of sessions. */
  readonly down: ReadonlySet<string>
  /** The rest as text: two view models compare it to find out whether anything has changed. */
  readonly text: string
}

const nobody: SaidAnnouncements = { layer2: [], bgp: [] }

interface Drawn {
  readonly said: SaidAnnouncements
  readonly around: string
  readonly seen: ServiceModel
}

const drawn = new WeakMap<ServiceFields, Drawn>()

/** A Service of which nothing has changed is the same object as in the view model before. */
function cachedServiceModel(own: ServiceFields, said: SaidAnnouncements, around: ServiceContext): ServiceModel {
  if (own.addresses.some((ip) => around.answering.has(ip))) return serviceModel(own, said, around)
  const before = drawn.get(own)
  if (before !== undefined && before.said === said && before.around === around.text) return before.seen
  const seen = serviceModel(own, said, around)
  drawn.set(own, { said, around: around.text, seen })
  return seen
}

function serviceModel(
  own: ServiceFields,
  { layer2: written, bgp }: SaidAnnouncements,
  around: ServiceContext,
): ServiceModel {
  const { key, addresses, pool, ports, createdMs, pendingReason } = own
  const { answering, down } = around
  // The addresses of a Service move together, and are told one by one.
  const moved = addresses.flatMap((ip) => answering.get(ip) ?? [])
  const layer2 = moved.length === 0 ? written : [...new Set(moved.map(({ node }) => node))]
  const takeoverReason = moved[0]?.because
  const told = bgp.filter(({ node, peers }) => peers.some((router) => !down.has(sessionName({ node, router }))))
  const problem = addresses.length === 0 ? pendingReason : unreached(layer2, bgp.length, told.length, around)
  return {
    key,
    addresses,
    ...(pool !== undefined && { pool }),
    ports,
    ...(createdMs !== undefined && { createdMs }),
    layer2,
    ...(takeoverReason !== undefined && { takeoverReason }),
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
  { mayRun, hasStatuses }: ServiceContext,
): string | undefined {
  if (!hasStatuses || told > 0 || layer2.some(mayRun)) return undefined
  const [node] = layer2
  if (node !== undefined) return `last announced by ${node}, whose speaker is not ready`
  return bgp > 0 ? "all BGP sessions of the announcing nodes are down" : "not announced by any node"
}

const routerModels = ({ configuration: { peers } }: ClusterFacts): readonly RouterModel[] =>
  peers
    .map(({ name, spec }) => ({
      name,
      address: spec.peerAddress || spec.interface || "",
      asn: String(spec.peerASN || spec.dynamicASN || ""),
    }))
    .sort(byName(({ name }) => name))

function sessionModel(object: JsonObject, mayRun: ServiceContext["mayRun"]): SessionModel {
  const { node, peerName: router, bgpStatus, bfdStatus, establishedSince, lastError } = sessionStateIn(object)
  const runs = mayRun(node)
  const up = runs && isUp(bgpStatus)
  const sinceMs = Date.parse(establishedSince)
  return omitUndefined({
    node,
    router,
    up,
    state: runs ? bgpStatus : "speaker not ready",
    bfd: bfdStatus,
    sinceMs: up && !Number.isNaN(sinceMs) ? sinceMs : undefined,
    lastError: lastError || undefined,
  })
}
