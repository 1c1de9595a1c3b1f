import { isDeepStrictEqual } from "node:util"
import { formatPartKey } from "../../../decisions/announcement/parts.ts"
import { splitAddresses } from "../../../config/additional-ips.ts"
import { joinParts } from "./parts.ts"
import { addressConditionType } from "../../../decisions/allocation/condition.ts"
import { legacyAnnotationPrefix, poolAnnotation } from "../../../decisions/allocation/request.ts"
import { describeUnfit, findIneligibleReason } from "../../../decisions/announcement/fitness.ts"
import { selectDaemonPods } from "../../admin/connect/pods.ts"
import { collectClocks } from "../../admin/health/clocks.ts"
import type { ClusterState } from "../../admin/health/cluster-state.ts"
import { findPartialSpeakers } from "../../admin/health/configuration.ts"
import { findSilentNodes } from "../../admin/health/components.ts"
import { listDesiredSpeakerNodes, readPodHealth } from "../../admin/health/pods.ts"
import { listCollectionsToRead } from "../../admin/manifests/cluster.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { type ParsedCluster, parseClusterObjects } from "../../admin/manifests/parse-objects.ts"
import { findMetallb, listUnwrittenKinds, toMetallbView } from "../../admin/metallb/installation.ts"
import { createObjectSet, type ObjectSet } from "../../admin/manifests/objects.ts"
import {
  type ReportedAnnouncements,
  type ReportedStatus,
  readReportedStatus,
} from "../../admin/manifests/reported-status.ts"
import { parseSessionState } from "../../admin/status/node-sessions.ts"
import type { Replay } from "../../../actors/history/replay.ts"
import { bgpStatuses } from "../../../actors/peers/session-states.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import { type JsonObject, asString, asObjectArray } from "../../../common/json.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { getAddressBits, parsePrefix, prefixContains } from "../../../protocols/prefix.ts"
import type { Layer2Announcer, LiveRecords } from "./live-records.ts"
import type { ViewModel, NodeModel, PoolModel, RouterModel, ServiceModel, SessionModel } from "./view-model.ts"
import { findRecords, loadClaims } from "../../admin/claims.ts"
import { buildPoolModels } from "./pools.ts"
import { assessHealth, isLarge, listFindings, markFaults, markServiceFaults } from "./health.ts"
import type { PolledHealth } from "./poll.ts"
import { getIngressAddresses } from "../../admin/connect/select-services.ts"
import { memoize } from "../../../common/collections.ts"
import { quoteName } from "../../../common/plain-text.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import { getSourceText } from "../../../config/peer-sources.ts"
import { type KindLister, type Pod, type Service, findCondition, indexByKind } from "../../../kubernetes/objects.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { buildApiModel } from "./api-address.ts"

export interface ViewModelOptions {
  readonly cluster: string
  /** Troupe's namespace. */
  readonly installNamespace: string
  readonly loadBalancerClass: string
  readonly atMs: number
  /** Maps a resource kind to an error message, if the objects of that kind cannot be read or may be out of date. */
  readonly readErrors?: ReadonlyMap<string, string>
  /** The kinds whose CRD is not installed. The speakers cannot report there, so the absence of these objects says nothing. */
  readonly withoutCrd?: ReadonlySet<string>
  /** Selects the Services to show. The usage of pools still includes the Services that are hidden. */
  readonly isInScope?: (service: Service) => boolean
  /** True if the cluster is a lab, whose controller runs without a Pod. */
  readonly isLab?: boolean
  /** The latest result of `pollHealth`. */
  readonly health?: PolledHealth
  /** True for `troupe get`, which reads too few objects to assess the health. */
  readonly isListing?: boolean
  /** The node that now announces each address, for failovers that the ServiceL2Status objects do not show yet. */
  readonly answering: ReadonlyMap<string, Layer2Announcer>
  /** The present by the speakers' histories. It is read only for a Service whose status names nothing but unreachable nodes. */
  readonly readRecords?: () => Replay
  /** For the nodes that they cover, these outrank the status objects. */
  readonly records?: LiveRecords
  /** The subnets of each node's interfaces by node name, as far as they are known. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
}

/** Builds the view model from the cluster's objects. It reuses the previous view models of unchanged Services and pools. */
export function buildViewModel(objects: ObjectSet, options: ViewModelOptions): ViewModel {
  const { cluster, installNamespace, atMs, readErrors = new Map<string, string>(), isInScope } = options
  const listKind = indexByKind(objects.values())
  const isMissing = (kind: string) => readErrors.has(kind) && listKind(kind).length === 0
  const { configuration, metallb, parsedObjects } = readConfiguration(listKind, installNamespace)

  const silent = findSilentNodes(
    listKind("SilentNodeReport"),
    readPodHealth(listKind("Pod")),
    collectClocks(options.health ?? {}),
  ).union(new Set(options.records?.listCutOff()))
  const speakers = getReadinessByNode(listKind("Pod"))
  const getSpeakerState = (node: string): NodeModel["speaker"] => {
    if (!speakers.has(node)) return isMissing("Pod") ? "not-known" : "none"
    return silent.has(node) ? "silent" : speakers.get(node) === true ? "ready" : "not-ready"
  }
  const partial = findPartialSpeakers(listKind, parsedObjects.configuration).difference(silent)
  // Only a listing has answers that are as fresh as its objects.
  const responders = new Set(options.isListing ? options.health?.polled?.statuses.map(({ node }) => node) : [])
  const mayRun = (node: string) =>
    ["ready", "not-known"].includes(getSpeakerState(node)) || partial.has(node) || responders.has(node)

  const nodes = isMissing("Node")
    ? [...speakers.keys()].sort().map((name) => ({ name, addresses: [], speaker: getSpeakerState(name) }))
    : buildNodeModels(parsedObjects, getSpeakerState, options)

  const reported = listKind("BGPSessionState").map((object) => buildSessionModel(object, mayRun))
  const desired = listDesiredSpeakerNodes(options.health?.workloads ?? [], [...parsedObjects.nodes.values()])
  const stopped = isMissing("BGPSessionState")
    ? []
    : [...new Set([...speakers.keys(), ...desired])].filter((node) => node !== "" && !mayRun(node))
  const sessions = [...reported, ...listMissingSessions(parsedObjects, stopped, reported)].sort(
    compareBy(getSessionKey),
  )

  const down = new Set(sessions.flatMap((session) => (session.up ? [] : [getSessionKey(session)])))
  const blocked = new Set(
    listKind("BGPSessionState")
      .map(parseSessionState)
      .flatMap(({ node, peer, blockedFamilies = [] }) =>
        blockedFamilies.map(({ family }) => `${node} ${peer} ${family}`),
      ),
  )
  const unwritten = [...listUnwrittenKinds(metallb), ...(options.withoutCrd ?? [])]
  const hasStatuses = ["ServiceL2Status", "ServiceBGPStatus"].every(
    (kind) => !isMissing(kind) && !unwritten.includes(kind),
  )
  const cacheKey = JSON.stringify([
    [...speakers],
    [...partial],
    [...silent],
    [...down],
    [...blocked],
    [...readErrors.keys()],
    hasStatuses,
    options.records?.version,
  ])
  const { announced } = readReportedStatus([...listKind("ServiceL2Status"), ...listKind("ServiceBGPStatus")])
  const standIns = findStandIns(options.health)
  const context: ServiceContext = {
    answering: options.answering,
    readRecords: options.readRecords,
    records: options.records,
    announced,
    standIns,
    silent,
    mayRun,
    down,
    blocked,
    hasStatuses,
    cacheKey,
  }

  const buildServiceModels = (services: readonly Service[]) =>
    services
      .map(readServiceFields)
      .filter((fields) => fields.isLoadBalancer && fields.loadBalancerClass === options.loadBalancerClass)
      .map((fields) => getServiceModel(fields, context))
      .sort(compareBy(({ key }) => key))
  const all = buildServiceModels(listKind("Service"))
  const services = isInScope === undefined ? all : buildServiceModels(listKind("Service").filter(isInScope))

  const sessionsUnknown = isMissing("BGPSessionState") || unwritten.includes("BGPSessionState")
  const routers = buildRouterModels(parsedObjects)
  const parts = { nodes, services, routers, sessions, ...(sessionsUnknown && { sessionsUnknown }) }
  const findings = options.isListing === true ? [] : getFindings(objects, listKind, parts, options)
  const api = isInScope ? undefined : buildApiModel(options.health?.polled?.statuses ?? [], options.records)
  return {
    cluster,
    atMs,
    ...parts,
    nodes: markFaults(nodes, findings),
    services: markServiceFaults(api && !options.isListing ? [api, ...services] : services, findings),
    ...findOtherClasses(listKind("Service"), options.loadBalancerClass),
    pools: getPoolModels(
      objects,
      [...configuration, findRecords(objects, installNamespace), ...all.map(({ addresses }) => addresses)],
      () =>
        buildPoolModels(
          parsedObjects.configuration,
          all,
          loadClaims(objects, installNamespace, atMs).retention,
          listKind("IPAddressPool"),
        ),
    ),
    health: assessHealth(parts, findings),
  }
}

function findOtherClasses(services: readonly Service[], own: string): Pick<ViewModel, "otherClasses"> {
  const others = services.map(readServiceFields).filter((one) => one.isLoadBalancer && one.loadBalancerClass !== own)
  return others.length === 0
    ? {}
    : { otherClasses: Object.fromEntries(others.map((one) => [one.key, one.loadBalancerClass])) }
}

function readConfiguration(listKind: KindLister, installNamespace: string) {
  // Only these kinds affect the parsed configuration. Services and their status objects are numerous, and are not needed for it.
  const configurationKinds = [
    "Node",
    "Namespace",
    ...Object.values(configurationCollections(installNamespace)).map(({ kind }) => kind),
  ]
  const configuration = configurationKinds.flatMap(listKind)

  const asWritten = parseClusterObjects(
    createObjectSet([...configuration, ...listKind("Pod")], installNamespace),
    installNamespace,
  )
  const metallb = findMetallb(listKind("Pod"), installNamespace)
  const parsedObjects = metallb === undefined ? asWritten : toMetallbView(asWritten, metallb)
  return { configuration, metallb, parsedObjects }
}

/** Returns the node that stands in, by address. */
function findStandIns(health: ViewModelOptions["health"]): ServiceContext["standIns"] {
  return new Map(
    health?.polled?.statuses.flatMap(
      ({ node, liveness }) => liveness?.report?.standingIn?.map((ip) => [ip, node] as const) ?? [],
    ),
  )
}

interface CachedFindings {
  readonly from: readonly unknown[]
  readonly findings: readonly HealthFinding[]
}

const findingCache = new WeakMap<ObjectSet, CachedFindings>()
const serviceKinds = ["Service", "EndpointSlice", "ServiceL2Status", "ServiceBGPStatus"]

/** In a large cluster, only Services whose status shows a problem are diagnosed, and a change of any other does not count. */
function getFindings(
  objects: ObjectSet,
  listKind: KindLister,
  parts: Pick<ViewModel, "nodes" | "services" | "sessions">,
  options: ViewModelOptions,
): readonly HealthFinding[] {
  const {
    installNamespace,
    loadBalancerClass,
    atMs,
    health,
    readErrors = new Map<string, string>(),
    isInScope,
  } = options

  const suspects = parts.services.filter(({ problem }) => problem !== undefined)
  const others = objects.values().filter(({ kind }) => !serviceKinds.includes(asString(kind)))
  const from = [health, ...readErrors.values(), ...suspects, ...others]
  const before = findingCache.get(objects)
  if (isLarge(parts) && before?.from.length === from.length && from.every((item, i) => item === before.from[i]))
    return before.findings

  const unread = [...new Set(readErrors.values())].map(
    (error): HealthFinding => ({ kind: "unchecked", result: "unknown", message: `cannot read ${error}` }),
  )
  const state = omitUndefined<ClusterState>({
    hasController: options.isLab === true ? true : undefined,
    ...health,
    objects,
    installNamespace,
    loadBalancerClass,
    hasAllPods: !readErrors.has("Pod"),
    statuses: [],
    silent: new Map(),
    findings: [...(health?.findings ?? []), ...unread],
    nowMs: atMs,
  })

  const inScope = listKind("Service")
    .filter(isInScope ?? Boolean)
    .map(readServiceFields)
    .filter(({ isLoadBalancer }) => isLoadBalancer)
  const canDiagnose = listCollectionsToRead(installNamespace, "everything").essential.every(
    ({ kind }) => !readErrors.has(kind),
  )
  const keys = canDiagnose ? (isLarge(parts) ? suspects : inScope).map(({ key }) => key).toSorted() : undefined

  const findings = listFindings(state, keys, parts)
  findingCache.set(objects, { from, findings })
  return findings
}

interface CachedPools {
  readonly from: readonly unknown[]
  readonly pools: readonly PoolModel[]
}

/** Caches the most recently built view models of each cluster's IPAddressPools. */
const pools = new WeakMap<ObjectSet, CachedPools>()

/** Returns the dashboard's data for the IPAddressPools. The result is cached until one of its inputs changes. */
function getPoolModels(
  objects: ObjectSet,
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

const getSessionKey = ({ node, router }: Pick<SessionModel, "node" | "router">): string => `${node} ${router}`

/** Returns, by node name, whether the node's speaker Pod is ready. Nodes without that Pod are omitted. */
function getReadinessByNode(pods: readonly Pod[]): ReadonlyMap<string, boolean> {
  const nodes = new Map<string, boolean>()
  for (const pod of pods) {
    const [daemon] = selectDaemonPods([pod])
    if (daemon?.component === "speaker") nodes.set(daemon.node, nodes.get(daemon.node) === true || isReady(pod))
  }
  return nodes
}

function buildNodeModels(
  { nodes, ignoresExcludeLabel }: ParsedCluster,
  getSpeakerState: (node: string) => NodeModel["speaker"],
  { subnets, health }: ViewModelOptions,
): readonly NodeModel[] {
  // A drain through the debug socket leaves no taint.
  const drained = new Set(
    health?.polled?.statuses.flatMap(({ node, ineligibleReason }) =>
      ineligibleReason === "drain-command" ? node : [],
    ),
  )
  const view = { nodes, nodeName: "", ignoreExcludeLoadBalancer: ignoresExcludeLabel, drained }
  return [...nodes.values()]
    .map(({ name, internalIPs }): NodeModel => {
      const ineligibleReason = findIneligibleReason(view, name)
      return omitUndefined({
        name,
        addresses: internalIPs,
        speaker: getSpeakerState(name),
        problem: ineligibleReason && describeUnfit(ineligibleReason),
        segment: findSegment(internalIPs, subnets.get(name) ?? []),
      })
    })
    .sort(compareBy(({ name }) => name))
}

/** Returns the subnet that contains one of the node's addresses. Ignores /32 and /128 subnets. */
const findSegment = (addresses: readonly Ip[], subnets: readonly string[]): string | undefined =>
  subnets.find((text) => {
    const subnet = parsePrefix(text)
    if (subnet === undefined || subnet.length === getAddressBits(subnet.family)) return false
    return addresses.some((ip) => prefixContains(subnet, ip))
  })

const isReady = (pod: Pod): boolean => findCondition(pod, "Ready")?.status === "True"

interface ServiceFields {
  readonly isLoadBalancer: boolean
  readonly loadBalancerClass: string
  readonly key: ServiceKey
  readonly addresses: readonly string[]
  readonly pool?: string
  readonly requestedPool?: string
  readonly ports: readonly string[]
  readonly createdMs?: number
  /** The controller's reason for assigning no address. */
  readonly pendingReason: string
}

/** Reads the fields of a Service. The result is cached, because most Services are unchanged when the view model is rebuilt. */
const readServiceFields = memoize((object: Service): ServiceFields => {
  const { annotations, creationTimestamp } = object.metadata ?? {}
  const { type, loadBalancerClass, ports } = object.spec ?? {}
  const pool = annotations?.[poolAnnotation] ?? annotations?.[`${legacyAnnotationPrefix}/ip-allocated-from-pool`] ?? ""
  const requested = annotations?.["metallb.io/address-pool"] ?? annotations?.[`${legacyAnnotationPrefix}/address-pool`]
  return omitUndefined({
    requestedPool: requested ? quoteName(requested) : undefined,
    isLoadBalancer: type === "LoadBalancer",
    loadBalancerClass: loadBalancerClass ?? "",
    key: `${getNamespace(object)}/${getName(object)}`,
    addresses: getIngressAddresses(object),
    ports: asObjectArray(ports).map(({ port, protocol }) => `${Number(port)}/${protocol || "TCP"}`),
    createdMs: Date.parse(creationTimestamp ?? "") || undefined,
    pool: pool === "" ? undefined : quoteName(pool),
    pendingReason: findCondition(object, addressConditionType)?.message || "no address assigned yet",
  })
})

interface ServiceContext {
  readonly answering: ReadonlyMap<string, Layer2Announcer>
  /** The node that stood in for each address when the speakers were last asked. */
  readonly standIns: ReadonlyMap<string, string>
  readonly silent: ReadonlySet<string>
  readonly readRecords: ViewModelOptions["readRecords"]
  readonly records: ViewModelOptions["records"]
  readonly announced: ReportedStatus["announced"]
  /** Returns false if the node's speaker is known to be down. */
  readonly mayRun: (node: string) => boolean
  /** False if the ServiceL2Status or ServiceBGPStatus objects cannot be read, or the speakers write none. */
  readonly hasStatuses: boolean
  /** The BGP sessions that are down, as keys from `getSessionKey`. */
  readonly down: ReadonlySet<string>
  /** The families that a session does not carry, as `NODE PEER FAMILY`. */
  readonly blocked: ReadonlySet<string>
  /** A string that changes with the records, and the health of speakers and BGP sessions. It invalidates the cached Service data. */
  readonly cacheKey: string
}

const noAnnouncements: ReportedAnnouncements = { layer2: [], bgp: [] }

interface CachedService {
  readonly reported: readonly ReportedAnnouncements[]
  readonly contextKey: string
  readonly model: ServiceModel
}

const serviceCache = new WeakMap<ServiceFields, CachedService>()

/** Returns the view model of a Service. The cached view model is reused if its inputs have not changed. */
function getServiceModel(fields: ServiceFields, context: ServiceContext): ServiceModel {
  const { main, additional } = splitAddresses(fields.addresses)
  const getReported = (address?: string) => context.announced.get(formatPartKey(fields.key, address)) ?? noAnnouncements
  const reported = [getReported(), ...additional.map(getReported)]
  const isVolatile =
    fields.addresses.some((ip) => context.answering.has(ip) || context.standIns.has(ip)) ||
    reported.some(({ layer2 }) => layer2.some((node) => context.silent.has(node))) ||
    (context.records !== undefined && reported.includes(noAnnouncements))
  const before = serviceCache.get(fields)
  if (!isVolatile && before?.contextKey === context.cacheKey && reported.every((one, i) => one === before.reported[i]))
    return before.model

  const buildPart = (addresses: readonly string[], statuses = getReported()) =>
    buildServiceModel({ ...fields, addresses }, statuses, context)
  // The two families share a status object, but a router may get only one of them.
  const [first, second] = context.records && main.length > 1 ? main.map((ip) => buildPart([ip])) : []
  const isSplit = first && second && !isDeepStrictEqual([first.bgp, first.routers], [second.bgp, second.routers])
  const others = additional.map((ip) => buildPart([ip], getReported(ip)))
  const built = joinParts(isSplit ? [first, second, ...others] : [buildPart(main), ...others])

  const model = before !== undefined && isDeepStrictEqual(built, before.model) ? before.model : built
  serviceCache.set(fields, { reported, contextKey: isVolatile ? "" : context.cacheKey, model })
  return model
}

function buildServiceModel(
  fields: ServiceFields,
  reported: ReportedAnnouncements,
  context: ServiceContext,
): ServiceModel {
  const { key, addresses, pool, ports, createdMs, pendingReason } = fields
  const { answering, records, down, blocked } = context
  const { bgp } = reported
  const isUncovered = (node: string) => records?.covers(node) !== true

  const isInDoubt = addresses.some((ip) => records?.isInDoubt(ip))
  const written = isInDoubt ? reported.layer2 : reported.layer2.filter(isUncovered)
  const own = reported.layer2.length > 0 ? addresses : addresses.filter((ip) => !isAnsweredForOthers(ip, key, context))
  const moved = own.flatMap((ip) => records?.findAnnouncer(ip) ?? answering.get(ip) ?? [])
  const standIns = addresses.flatMap((ip) => context.standIns.get(ip) ?? []).filter(isUncovered)
  const layer2 = [...new Set(chooseLayer2([moved.map(({ node }) => node), written, standIns], addresses, context))]
  const takeoverReason = moved.find(({ node }) => !reported.layer2.includes(node))?.reason

  const sent = new Set(
    (bgp.length > 0 ? addresses : [])
      .flatMap((ip) => records?.listSenders(ip) ?? [])
      .map(({ node, peer: router }) => getSessionKey({ node, router })),
  )
  const isUp = (node: string, router: string) => !down.has(getSessionKey({ node, router }))
  const hasSent = (node: string, router: string) =>
    records?.covers(node)
      ? sent.has(getSessionKey({ node, router }))
      : addresses.some((ip) => !blocked.has(`${node} ${router} ${ip.includes(":") ? "ipv6" : "ipv4"}`))
  const connected = bgp
    .map(({ node, peers }) => ({ node, peers: peers.filter((router) => isUp(node, router) && hasSent(node, router)) }))
    .filter(({ peers }) => peers.length > 0)
  const isCut = bgp.length > 0 && !bgp.some(({ node, peers }) => peers.some((router) => isUp(node, router)))
  const speakers = [...layer2, ...standIns, ...moved.flatMap(({ standIn }) => standIn ?? [])]
  const problem =
    addresses.length === 0 ? pendingReason : findAnnouncementProblem(speakers, isCut, connected.length, context)

  return omitUndefined({
    key,
    addresses,
    pool,
    requestedPool: addresses.length === 0 ? fields.requestedPool : undefined,
    ports,
    createdMs,
    layer2,
    takeoverReason,
    bgp: connected.map(({ node }) => node).sort(),
    routers: connected.length > 0 ? [...new Set(connected.flatMap(({ peers }) => peers))].sort() : undefined,
    problem,
  })
}

/** The records know only addresses. A Service without a status is not announced just because one that shares its address is. */
const isAnsweredForOthers = (ip: string, key: string, { records, announced }: ServiceContext): boolean =>
  records?.listServices(ip).some((other) => other !== key && announced.has(other)) === true

/**
 * Returns the nodes of the first source that names a reachable one. A node that is cut off believes that it answers. It
 * keeps its ServiceL2Status, and deletes that of its successor if it still reaches the API server.
 */
function chooseLayer2(
  sources: readonly (readonly string[])[],
  addresses: readonly string[],
  { silent, readRecords }: ServiceContext,
): readonly string[] {
  const findHeard = (lists: typeof sources) =>
    lists.map((nodes) => nodes.filter((node) => !silent.has(node))).find(({ length }) => length > 0)
  const first = sources.find(({ length }) => length > 0)
  if (first === undefined) return []
  return (
    findHeard(sources) ??
    findHeard([addresses.flatMap((ip) => readRecords?.().addresses.get(ip)?.current?.node ?? [])]) ??
    first
  )
}

/** Returns the reason why an address is not announced, or undefined if it is announced or its state is unknown. */
function findAnnouncementProblem(
  layer2: readonly string[],
  /** Whether nodes announce it by BGP, but have no session. */
  isCut: boolean,
  connected: number,
  { mayRun, hasStatuses }: ServiceContext,
): string | undefined {
  if ((!hasStatuses && layer2.length === 0) || connected > 0 || layer2.some(mayRun)) return undefined
  const [node] = layer2
  if (node !== undefined) return `last announced by ${node}, whose speaker is not ready`
  return isCut ? "all BGP sessions of the announcing nodes are down" : "not announced by any node"
}

const buildRouterModels = ({ configuration: { peers } }: ParsedCluster): readonly RouterModel[] =>
  peers
    .map(({ name, spec, ...peer }) => ({
      name,
      address: getSourceText(peer, "peerAddress") ?? (spec.peerAddress || spec.interface || ""),
      asn: getSourceText(peer, "peerASN") === undefined ? String(spec.peerASN || spec.dynamicASN || "") : "varies",
    }))
    .sort(compareBy(({ name }) => name))

const noSpeakerState = "speaker not ready"

/** Lists the sessions that the `stopped` nodes should have. A speaker's BGPSessionStates disappear with its Pod. */
function listMissingSessions(
  { configuration, nodes }: ParsedCluster,
  stopped: readonly string[],
  reported: readonly SessionModel[],
): readonly SessionModel[] {
  const known = new Set(reported.map(getSessionKey))
  return stopped
    .flatMap((node) => {
      const labels = nodes.get(node)?.labels
      return configuration.peers
        .filter(({ spec: { nodeSelectors = [] } }) =>
          labels ? selectorsAllow(nodeSelectors, labels) : nodeSelectors.length === 0,
        )
        .map(({ name: router }) => ({ node, router, up: false, state: noSpeakerState, bfd: "" }))
    })
    .filter((session) => !known.has(getSessionKey(session)))
}

function buildSessionModel(object: JsonObject, mayRun: ServiceContext["mayRun"]): SessionModel {
  const { node, peer: router, state, bfd = "N/A", sinceMs, lastError } = parseSessionState(object)
  const isRunning = mayRun(node)
  const up = isRunning && state === "established"
  return omitUndefined({
    node,
    router,
    up,
    state: isRunning ? bgpStatuses[state] : noSpeakerState,
    bfd,
    sinceMs: up ? sinceMs : undefined,
    // A dead speaker has not recorded why its session ended.
    lastError: isRunning ? lastError : undefined,
  })
}
