import { addressAssignedConditionType } from "../../decisions/allocation/condition.ts"
import { allocatedFromPoolAnnotation } from "../../decisions/allocation/request.ts"
import {
  describeNodeIneligibleReason,
  findNodeIneligibleReason,
} from "../../decisions/announcement/node-eligibility.ts"
import { selectControllerAndSpeakerPods } from "../../admin/connect/pods.ts"
import { type ParsedClusterObjects, parseClusterObjects } from "../../admin/manifests/parse-objects.ts"
import { createKubernetesObjectMap, type KubernetesObjectMap } from "../../admin/manifests/objects.ts"
import {
  type NodesReportingServiceAnnouncement,
  readBgpSessionsAndAnnouncingNodes,
} from "../../admin/manifests/reported-status.ts"
import { isBgpSessionEstablished, parseBgpSessionState } from "../../admin/status/session-states.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asString } from "../../kubernetes/client/json.ts"
import { getMetallbConfigApiCollections } from "../../kubernetes/client/parse/configuration.ts"
import { parseUnresponsiveNodesReport } from "../../kubernetes/client/silent-node-reports.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { getAddressLengthInBits, parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Layer2AnnouncingNode } from "./takeovers.ts"
import type {
  ClusterDashboardViewModel,
  NodeDashboardViewModel,
  PoolDashboardViewModel,
  BgpRouterDashboardViewModel,
  ServiceDashboardViewModel,
  BgpSessionDashboardViewModel,
} from "./view-model.ts"
import { buildPoolViewModels } from "./pools.ts"
import { assessClusterHealth } from "./health.ts"
import { getLoadBalancerIngressIps } from "../../admin/connect/select-services.ts"
import { memoize } from "../../common/collections.ts"

export interface ClusterDashboardViewModelOptions {
  readonly cluster: string
  /** Troupe's namespace. */
  readonly installNamespace: string
  readonly loadBalancerClass: string
  readonly atMs: number
  /** Maps a resource kind to an error message, if the objects of that kind cannot be read or may be out of date. */
  readonly readErrors?: ReadonlyMap<string, string>
  /** Selects the Services to show. The usage of pools still includes the Services that are hidden. */
  readonly isInScope?: (service: JsonObject) => boolean
  /** True if the cluster is a lab, whose controller runs without a Pod. */
  readonly isLab?: boolean
  /** The node that now announces each address, for failovers that the ServiceL2Status objects do not show yet. */
  readonly answering: ReadonlyMap<string, Layer2AnnouncingNode>
  /** The subnets of each node's interfaces by node name, as far as they are known. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
}

/** Builds the view model from the cluster's objects. It reuses the previous view models of unchanged Services and pools. */
export function buildClusterViewModel(
  objects: KubernetesObjectMap,
  options: ClusterDashboardViewModelOptions,
): ClusterDashboardViewModel {
  const { cluster, installNamespace, atMs, readErrors = new Map<string, string>(), isInScope } = options
  const kinds = Map.groupBy(objects.values(), ({ kind }) => asString(kind))
  const listKind = (kind: string) => kinds.get(kind) ?? []
  // Only these kinds affect the parsed configuration. Services and their status objects are numerous, and are not needed for it.
  const configurationKinds = [
    "Node",
    "Namespace",
    ...Object.values(getMetallbConfigApiCollections(installNamespace)).map(({ kind }) => kind),
  ]
  const configuration = configurationKinds.flatMap(listKind)
  const parsedObjects = parseClusterObjects(
    createKubernetesObjectMap(configuration, installNamespace),
    installNamespace,
  )
  const silent = findSilentNodes(listKind("SilentNodeReport"), atMs)
  const isMissing = (kind: string) => readErrors.has(kind) && listKind(kind).length === 0
  const speakers = getReadinessByNode(listKind("Pod"), "speaker")
  const getSpeakerState = (node: string): NodeDashboardViewModel["speaker"] => {
    if (!speakers.has(node)) return isMissing("Pod") ? "not-known" : "none"
    return silent.has(node) ? "silent" : speakers.get(node) === true ? "ready" : "not-ready"
  }
  const mayRun = (node: string) => getSpeakerState(node) === "ready" || getSpeakerState(node) === "not-known"
  const nodes = isMissing("Node")
    ? [...speakers.keys()].sort().map((name) => ({ name, addresses: [], speaker: getSpeakerState(name) }))
    : buildNodeModels(parsedObjects, getSpeakerState, options.subnets)
  const sessions = listKind("BGPSessionState")
    .map((object) => buildSessionModel(object, mayRun))
    .sort(compareBy(getSessionKey))
  const { announced } = readBgpSessionsAndAnnouncingNodes([
    ...listKind("ServiceL2Status"),
    ...listKind("ServiceBGPStatus"),
  ])
  const down = new Set(sessions.flatMap((session) => (session.up ? [] : [getSessionKey(session)])))
  const hasStatuses = !isMissing("ServiceL2Status") && !isMissing("ServiceBGPStatus")
  const cacheKey = JSON.stringify([[...speakers], [...silent], [...down], [...readErrors.keys()]])
  const context: ServiceContext = { answering: options.answering, mayRun, down, hasStatuses, cacheKey }
  const buildServiceModels = (services: readonly JsonObject[]) =>
    services
      .map(readServiceFields)
      .filter((fields) => fields.isLoadBalancer && fields.loadBalancerClass === options.loadBalancerClass)
      .map((fields) => getServiceModel(fields, announced.get(fields.key) ?? noAnnouncements, context))
      .sort(compareBy(({ key }) => key))
  const all = buildServiceModels(listKind("Service"))
  const services = isInScope === undefined ? all : buildServiceModels(listKind("Service").filter(isInScope))
  const parts = { nodes, services, routers: buildRouterModels(parsedObjects), sessions }
  return {
    cluster,
    atMs,
    ...parts,
    pools: getPoolModels(objects, [...configuration, ...all.map(({ addresses }) => addresses)], () =>
      buildPoolViewModels(parsedObjects.configuration, all),
    ),
    health: assessClusterHealth({
      ...parts,
      hasReadyController:
        options.isLab === true || isMissing("Pod")
          ? undefined
          : [...getReadinessByNode(listKind("Pod"), "controller").values()].includes(true),
      configurationErrors: listKind("ConfigurationState").flatMap(
        (item) => asString(getObjectAt(item, "status")["errorSummary"]) || [],
      ),
      readErrors: [...readErrors.values()],
    }),
  }
}

interface CachedPools {
  readonly from: readonly unknown[]
  readonly pools: readonly PoolDashboardViewModel[]
}

/** Caches the most recently built view models of each cluster's IPAddressPools. */
const pools = new WeakMap<KubernetesObjectMap, CachedPools>()

/** Returns the dashboard's data for the IPAddressPools. The result is cached until one of its inputs changes. */
function getPoolModels(
  objects: KubernetesObjectMap,
  /** The cache key: the configuration objects and each Service's addresses. Elements are compared with `===`. */
  from: CachedPools["from"],
  fill: () => CachedPools["pools"],
): CachedPools["pools"] {
  const before = pools.get(objects)
  if (before?.from.length === from.length && from.every((item, i) => item === before.from[i])) return before.pools
  const now = { from, pools: fill() }
  pools.set(objects, now)
  return now.pools
}

const compareBy =
  <T>(getName: (item: T) => string) =>
  (a: T, b: T): number =>
    getName(a) < getName(b) ? -1 : 1

const getSessionKey = ({ node, router }: Pick<BgpSessionDashboardViewModel, "node" | "router">): string =>
  `${node} ${router}`

/** Returns, by node name, whether the node's speaker or controller Pod is ready. Nodes without that Pod are omitted. */
function getReadinessByNode(
  pods: readonly JsonObject[],
  component: "speaker" | "controller",
): ReadonlyMap<string, boolean> {
  const nodes = new Map<string, boolean>()
  for (const pod of pods) {
    const [daemon] = selectControllerAndSpeakerPods([pod])
    if (daemon?.component === component) nodes.set(daemon.node, nodes.get(daemon.node) === true || isReady(pod))
  }
  return nodes
}

function buildNodeModels(
  { nodes }: ParsedClusterObjects,
  getSpeakerState: (node: string) => NodeDashboardViewModel["speaker"],
  subnets: ClusterDashboardViewModelOptions["subnets"],
): readonly NodeDashboardViewModel[] {
  const view = { nodes, nodeName: "", ignoreExcludeLoadBalancer: false }
  return [...nodes.values()]
    .map(({ name, internalIPs }): NodeDashboardViewModel => {
      const ineligibleReason = findNodeIneligibleReason(view, name)
      return omitUndefined({
        name,
        addresses: internalIPs,
        speaker: getSpeakerState(name),
        problem: ineligibleReason && describeNodeIneligibleReason(ineligibleReason),
        segment: findSegment(internalIPs, subnets.get(name) ?? []),
      })
    })
    .sort(compareBy(({ name }) => name))
}

/**
 * The maximum age of a speaker's report of unreachable nodes. Older reports are ignored, because by then the Node's own status
 * shows the failure.
 */
const freshMs = 60_000

/**
 * Returns the nodes that working speakers report as unreachable. The Node's status cannot be used for this, because
 * Kubernetes reports a powered-off node as Ready for another 40 s.
 */
function findSilentNodes(reports: readonly JsonObject[], atMs: number): ReadonlySet<string> {
  const freshReports = reports
    .flatMap((report) => parseUnresponsiveNodesReport(report) ?? [])
    .filter(({ renewed }) => Math.abs(atMs - Date.parse(renewed)) < freshMs)
  const silent = new Set(
    freshReports.flatMap(({ silentForMs, answered }) => (answered.length > 0 ? [...silentForMs.keys()] : [])),
  )
  // Ignore reports from speakers that are cut off themselves.
  const liveReports = freshReports.filter(({ nodeName, answered }) => answered.length > 0 && !silent.has(nodeName))
  return new Set(liveReports.flatMap(({ silentForMs }) => [...silentForMs.keys()]))
}

/** Returns the subnet that contains one of the node's addresses. Ignores /32 and /128 subnets. */
const findSegment = (addresses: readonly Ip[], subnets: readonly string[]): string | undefined =>
  subnets.find((text) => {
    const subnet = parsePrefix(text)
    if (subnet === undefined || subnet.length === getAddressLengthInBits(subnet.family)) return false
    return addresses.some((ip) => prefixContains(subnet, ip))
  })

const findCondition = (object: JsonObject, wanted: string): JsonObject | undefined =>
  asArray(getObjectAt(object, "status")["conditions"])
    .filter(isObject)
    .find(({ type }) => type === wanted)

const isReady = (pod: JsonObject): boolean => findCondition(pod, "Ready")?.["status"] === "True"

interface ServiceFields {
  readonly isLoadBalancer: boolean
  readonly loadBalancerClass: string
  readonly key: ServiceKey
  readonly addresses: readonly string[]
  readonly pool?: string
  readonly ports: readonly string[]
  readonly createdMs?: number
  /** The controller's reason for assigning no address. */
  readonly pendingReason: string
}

/** Reads the fields of a Service. The result is cached, because most Services are unchanged when the view model is rebuilt. */
const readServiceFields = memoize((object: JsonObject): ServiceFields => {
  const { namespace, name, annotations, creationTimestamp } = getObjectAt(object, "metadata")
  const { type, loadBalancerClass, ports } = getObjectAt(object, "spec")
  return omitUndefined({
    isLoadBalancer: type === "LoadBalancer",
    loadBalancerClass: asString(loadBalancerClass),
    key: `${asString(namespace)}/${asString(name)}`,
    addresses: getLoadBalancerIngressIps(object),
    ports: asArray(ports)
      .filter(isObject)
      .map(({ port, protocol }) => `${Number(port)}/${asString(protocol) || "TCP"}`),
    createdMs: Date.parse(asString(creationTimestamp)) || undefined,
    pool: asString(getObjectAt(annotations)[allocatedFromPoolAnnotation]) || undefined,
    pendingReason:
      asString(findCondition(object, addressAssignedConditionType)?.["message"]) || "no address assigned yet",
  })
})

interface ServiceContext {
  readonly answering: ReadonlyMap<string, Layer2AnnouncingNode>
  /** Returns false if the node's speaker is known to be down. */
  readonly mayRun: (node: string) => boolean
  /** False if the ServiceL2Status or ServiceBGPStatus objects cannot be read. */
  readonly hasStatuses: boolean
  /** The BGP sessions that are down, as keys from `getSessionKey`. */
  readonly down: ReadonlySet<string>
  /** A string that changes when the health of speakers or BGP sessions changes. It invalidates the cached Service data. */
  readonly cacheKey: string
}

const noAnnouncements: NodesReportingServiceAnnouncement = { layer2: [], bgp: [] }

interface CachedService {
  readonly reported: NodesReportingServiceAnnouncement
  readonly contextKey: string
  readonly model: ServiceDashboardViewModel
}

const serviceCache = new WeakMap<ServiceFields, CachedService>()

/** Returns the view model of a Service. The cached view model is reused if its inputs have not changed. */
function getServiceModel(
  fields: ServiceFields,
  reported: NodesReportingServiceAnnouncement,
  context: ServiceContext,
): ServiceDashboardViewModel {
  if (fields.addresses.some((ip) => context.answering.has(ip))) return buildServiceModel(fields, reported, context)
  const before = serviceCache.get(fields)
  if (before !== undefined && before.reported === reported && before.contextKey === context.cacheKey)
    return before.model
  const model = buildServiceModel(fields, reported, context)
  serviceCache.set(fields, { reported, contextKey: context.cacheKey, model })
  return model
}

function buildServiceModel(
  fields: ServiceFields,
  { layer2: written, bgp }: NodesReportingServiceAnnouncement,
  context: ServiceContext,
): ServiceDashboardViewModel {
  const { key, addresses, pool, ports, createdMs, pendingReason } = fields
  const { answering, down } = context
  // Find recent failovers of the Service's addresses, which the ServiceL2Status objects may not show yet.
  const moved = addresses.flatMap((ip) => answering.get(ip) ?? [])
  const layer2 = moved.length === 0 ? written : [...new Set(moved.map(({ node }) => node))]
  const takeoverReason = moved[0]?.reason
  const connected = bgp.filter(({ node, peers }) => peers.some((router) => !down.has(getSessionKey({ node, router }))))
  const problem =
    addresses.length === 0 ? pendingReason : findAnnouncementProblem(layer2, bgp.length, connected.length, context)
  return omitUndefined({
    key,
    addresses,
    pool,
    ports,
    createdMs,
    layer2,
    takeoverReason,
    bgp: connected.map(({ node }) => node).sort(),
    routers: connected.length > 0 ? [...new Set(connected.flatMap(({ peers }) => peers))].sort() : undefined,
    problem,
  })
}

/** Returns the reason why an address is not announced, or undefined if it is announced or its state is unknown. */
function findAnnouncementProblem(
  layer2: readonly string[],
  bgp: number,
  connected: number,
  { mayRun, hasStatuses }: ServiceContext,
): string | undefined {
  if (!hasStatuses || connected > 0 || layer2.some(mayRun)) return undefined
  const [node] = layer2
  if (node !== undefined) return `last announced by ${node}, whose speaker is not ready`
  return bgp > 0 ? "all BGP sessions of the announcing nodes are down" : "not announced by any node"
}

const buildRouterModels = ({
  configuration: { peers },
}: ParsedClusterObjects): readonly BgpRouterDashboardViewModel[] =>
  peers
    .map(({ name, spec }) => ({
      name,
      address: spec.peerAddress || spec.interface || "",
      asn: String(spec.peerASN || spec.dynamicASN || ""),
    }))
    .sort(compareBy(({ name }) => name))

function buildSessionModel(object: JsonObject, mayRun: ServiceContext["mayRun"]): BgpSessionDashboardViewModel {
  const { node, peerName: router, bgpStatus, bfdStatus, establishedSince, lastError } = parseBgpSessionState(object)
  const isRunning = mayRun(node)
  const up = isRunning && isBgpSessionEstablished(bgpStatus)
  const sinceMs = Date.parse(establishedSince)
  return omitUndefined({
    node,
    router,
    up,
    state: isRunning ? bgpStatus : "speaker not ready",
    bfd: bfdStatus,
    sinceMs: up && !Number.isNaN(sinceMs) ? sinceMs : undefined,
    lastError: lastError || undefined,
  })
}
