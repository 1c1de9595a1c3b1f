import { parseIp } from "../../../protocols/ip.ts"
import { readAdditional } from "../../../config/additional-ips.ts"
import { getPartKey, listParts } from "../../../decisions/announcement/parts.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { bgpStatuses } from "../../../actors/peers/session-states.ts"
import { quoteName, toSingleLine } from "../../../common/plain-text.ts"
import { checkPoolAccess, rankPools } from "../../../decisions/allocation/compatibility.ts"
import {
  type AllocationReason,
  describeAllocationReason,
  describeRefusal,
  assignmentMethodText,
} from "../../../decisions/allocation/reasons.ts"
import {
  poolAnnotation,
  parseRequestedAddresses,
  getRequestedPool,
  getSharingConstraints,
  getRequestedPools,
} from "../../../decisions/allocation/request.ts"
import { describeOpenClaims } from "../../../decisions/allocation/open-claims.ts"
import { describeBgpReason } from "../../../decisions/announcement/bgp.ts"
import { describeLayer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import { describeServiceReason, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import type { Pool } from "../../../config/snapshot.ts"
import { memoize } from "../../../common/collections.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type ParsedCluster, parseClusterObjects } from "../manifests/parse-objects.ts"
import type { ObjectSet } from "../manifests/objects.ts"
import { type ReportedStatus, readReportedStatus } from "../manifests/reported-status.ts"
import { findAnnotationWarnings } from "../../../diagnosis/annotations.ts"
import { findSharingWarnings } from "../../../diagnosis/sharing.ts"
import { listCandidates, listLayer2Reasons } from "../../../diagnosis/steps/unannounced/reasons.ts"
import type { NodeSession, ServiceAnnouncers } from "../../../diagnosis/input.ts"
import type { SourceObject } from "../../../config/address-source/source.ts"
import { explainSources, listSources } from "../address-sources.ts"
import { indexByKind } from "../../../kubernetes/objects.ts"
import { findMetallb, applyInstalledRules } from "../metallb/installation.ts"
import { AllocationSimulator } from "./allocation.ts"
import { predictAnnouncements, type ActiveConfiguration, compileActiveConfig } from "./announcements.ts"
import type { SpeakerContext } from "./roster.ts"
import { checkConfiguration, findPartialSpeakers, readCost } from "../health/configuration.ts"
import { readPodHealth } from "../health/pods.ts"
import { listSessions } from "../status/node-sessions.ts"
import { collectLiveState, type LiveSpeakerState } from "./live-state.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"

/** The result of `troupe explain` for one Service. */
export interface ServiceExplanation {
  readonly service: ServiceKey
  readonly addresses: readonly string[]
  /** The pool name in the Service's `metallb.io/ip-allocated-from-pool` annotation. */
  readonly pool?: string
  /** The Service's fields and annotations that affect address allocation, formatted for display. */
  readonly request: readonly string[]
  readonly allocation: {
    readonly state: "assigned" | "waiting" | "not-wanted" | "not-decided"
    /** The reasons why the controller does or does not assign addresses to the Service. */
    readonly reasons: readonly string[]
    /** Explains how the controller chooses the Service's address pool. */
    readonly rule?: string
    /** Whether each pool could give the Service an address, in the order in which the allocator tries the pools. */
    readonly pools: readonly { readonly pool: string; readonly result: string }[]
    /** The reserved, awaited and retained addresses that are the Service's, or in pools that it may use. Absent if there are none. */
    readonly claims?: readonly string[]
    /** Messages about address changes that the controller has yet to make to the Service. Absent if none is due. */
    readonly due?: readonly string[]
  }
  readonly sharesWith: readonly ServiceKey[]
  readonly announcements: {
    readonly layer2?: string
    /** The nodes that could announce the Service by layer 2: first the elected node, then the others in failover order. */
    readonly order: readonly string[]
    readonly election: readonly string[]
    readonly nodes: readonly NodeExplanation[]
  }
  /** The same for each additional address. Absent if there are none. */
  readonly additional?: readonly (ServiceExplanation["announcements"] & { readonly address: string })[]
  readonly notes: readonly string[]
}

interface NodeExplanation {
  readonly node: string
  readonly layer2: ProtocolExplanation
  readonly bgp: ProtocolExplanation
}

interface ProtocolExplanation {
  readonly announces: boolean
  readonly reasons: readonly string[]
}

/** The settings and live state of the Troupe installation that are needed to explain a Service. */
export interface ExplainOptions {
  readonly installNamespace: string
  readonly loadBalancerClass: string
  /** The answers of the speakers that were queried. They take precedence over the status objects, which lag. */
  readonly statuses?: readonly SpeakerStatus[]
  /** True if the objects include all Pods of a live cluster, so that no speaker Pod means no speaker. */
  readonly hasAllPods?: boolean
}

/** Explains a Service's addresses and announcements. Returns undefined if the Service does not exist. */
export const explainService = (
  objects: ObjectSet,
  key: ServiceKey,
  options: ExplainOptions,
): ServiceExplanation | undefined => createExplainer(objects, options)(key)

/** Returns a function that explains one Service at a time. Unlike `explainService`, it analyzes the cluster only once. */
export function createExplainer(
  objects: ObjectSet,
  options: ExplainOptions,
  asWritten = parseClusterObjects(objects, options.installNamespace),
): (key: ServiceKey) => ServiceExplanation | undefined {
  const listKind = indexByKind(objects.values())
  const { forSpeakers, forController } = applyInstalledRules(
    asWritten,
    findMetallb(listKind("Pod"), options.installNamespace),
  )

  const pods = readPodHealth([...objects.values()]).filter(({ component }) => component === "speaker")
  const ready = new Set(pods.flatMap(({ node, isReady }) => (isReady ? node : [])))
  const speakers = ready.union(findPartialSpeakers(listKind, forSpeakers.configuration))
  const parsedObjects = options.hasAllPods === true ? { ...forSpeakers, speakers } : forSpeakers

  const allocation = new AllocationSimulator({ ...options, namespace: options.installNamespace, objects })
  const errors = allocation.start(forController.services.values(), forController.configuration)

  const active = compileActiveConfig(parsedObjects, options.installNamespace)
  const reported = readReportedStatus(objects.values())
  const sources = listSources(objects.values(), options.installNamespace)
  const { statuses = [] } = options
  const live = collectLiveState(statuses)
  const sessions = listSessions(statuses, reported.sessions)
  const { nodes, speakers: running } = parsedObjects
  const speakerContext = omitUndefined<SpeakerContext>({
    nodes,
    speakers: running,
    loadBalancerClass: options.loadBalancerClass,
    live,
  })
  const context = { parsedObjects, allocation, errors, active, reported, sources, live, sessions, speakerContext }

  return (key) => {
    const service = parsedObjects.services.get(key)
    return service && explainOne(service, context, options)
  }
}

interface ExplainContext {
  readonly parsedObjects: ParsedCluster
  readonly allocation: AllocationSimulator
  readonly errors: readonly ValidationError[]
  readonly active: ActiveConfiguration
  readonly reported: ReportedStatus
  readonly sources: readonly SourceObject[]
  readonly live: LiveSpeakerState | undefined
  readonly sessions: readonly NodeSession[]
  readonly speakerContext: SpeakerContext
}

function explainOne(service: ParsedService, context: ExplainContext, options: ExplainOptions): ServiceExplanation {
  const { parsedObjects, allocation } = context
  const { key } = service
  const addresses = listServiceAddresses({ service })
  const pool = service.annotations[poolAnnotation]
  const [main, ...others] = listParts(service)

  return omitUndefined({
    service: key,
    addresses,
    pool,
    request: [
      ...describeRequest(service).map(toSingleLine),
      ...[...findAnnotationWarnings(service), ...findSharingWarnings(service, parsedObjects.services.values())].map(
        (text) => `warning: ${text}`,
      ),
    ],
    allocation: explainAllocation(service, allocation, options),
    sharesWith: [...parsedObjects.services.values()]
      .filter((other) => other.key !== key && other.ingress.some(({ ip }) => addresses.includes(ip)))
      .map((other) => other.key),
    announcements: explainAnnouncements(main, context),
    additional:
      others.length === 0
        ? undefined
        : others.map((part) => ({ address: part.additional?.address ?? "", ...explainAnnouncements(part, context) })),
    notes: listNotes(service, context, options),
  })
}

/** Lists what else affects the Service, and what the explanation had to assume. */
function listNotes(
  service: ParsedService,
  { parsedObjects, errors, active, sources, live }: ExplainContext,
  { statuses = [] }: ExplainOptions,
): readonly string[] {
  const pool = service.annotations[poolAnnotation]
  const rejected = statuses.flatMap(({ configuration }) => configuration.errors)
  return [
    ...explainSources(sources, parsedObjects, service, pool?.split(",") ?? []),
    ...errors.map(
      ({ object, text }) =>
        `the controller keeps using the last valid pool configuration because ${object.kind} ${object.name} is invalid: ${text}`,
    ),
    ...checkConfiguration(rejected, readCost(statuses)).map(({ message }) => message),
    ...(active.omitted === undefined || live !== undefined
      ? []
      : [
          `this output ignores these invalid objects: ${active.omitted.join(", ")}. Until they restart, the speakers keep their last valid configuration instead, so the actual announcements may differ`,
        ]),
    ...(parsedObjects.speakers === "off" ? ["no speaker Pod was found, so every node is assumed to run one"] : []),
  ]
}

export function describeRequest(service: ParsedService): readonly string[] {
  const { type, loadBalancerClass, clusterIPs, ipFamilyPolicy, ipFamilies, externalTrafficPolicy } = service
  const requested = parseRequestedAddresses(service)
  const additional = readAdditional(service)
  const pool = getRequestedPool(service)
  const { sharing, ports } = getSharingConstraints(service)

  const lines = [
    `type ${type}${loadBalancerClass === undefined ? "" : `, class ${loadBalancerClass}`}`,
    `${ipFamilyPolicy || "SingleStack"} ${ipFamilies.join(", ")}, cluster IPs ${clusterIPs.join(", ") || "none"}`,
  ]
  if (!requested.ok) lines.push(describeRefusal(requested.error))
  else if (requested.value.length > 0) lines.push(`addresses ${requested.value.join(", ")}`)
  if (additional.length > 0)
    lines.push(`additional addresses ${additional.map((entry) => parseIp(entry) ?? quoteName(entry)).join(", ")}`)
  if (pool !== "") lines.push(`pool ${quoteName(pool)}`)
  if (sharing !== "")
    lines.push(
      `sharing key ${quoteName(sharing)} (Services with the same key and different ports may share an address)`,
    )
  return [...lines, `ports ${ports.join(", ") || "none"}, externalTrafficPolicy ${externalTrafficPolicy || "Cluster"}`]
}

const maxClaims = 10

/** The list reads all Services, and an explanation changes no claim. */
const getOpenClaims = memoize((allocation: AllocationSimulator) => allocation.listOpenClaims())

function explainAllocation(
  service: ParsedService,
  allocation: AllocationSimulator,
  { loadBalancerClass }: ExplainOptions,
): ServiceExplanation["allocation"] {
  const { pools } = allocation
  if ((service.loadBalancerClass ?? "") !== loadBalancerClass) {
    const serviceClass = service.loadBalancerClass ?? "none"
    const reasons = [
      `the Service's loadBalancerClass is ${serviceClass}, but the controller's is ${loadBalancerClass || "none"}`,
    ]
    return { state: "not-decided", reasons, pools: [] }
  }

  if (pools === undefined)
    return {
      state: "not-decided",
      reasons: ["the address assignment cannot be predicted because the IPAddressPools are invalid"],
      pools: [],
    }

  const verdict = allocation.preview(service)
  const { state, hasChanged, ingress } = verdict.decision
  const rule = verdict.decision.condition?.status === "True" ? verdict.decision.condition.message : undefined
  const { own = [], others = [] } = Object.groupBy(getOpenClaims(allocation), (claim) =>
    claim.service === service.key ? "own" : "others",
  )
  const isUsable = (pool: Pool | undefined) => pool !== undefined && checkPoolAccess(pool, service) === undefined
  const claims = describeOpenClaims([...own, ...others.filter(({ pool }) => isUsable(pools.get(pool)))], maxClaims)
  return omitUndefined({
    state,
    claims: claims.length > 0 ? claims : undefined,
    reasons: verdict.reasons.map(describeAllocationReason),
    rule,
    pools: explainPools(service, pools, allocation.preview({ ...service, ingress: [] }).reasons),
    due:
      hasChanged && ingress.join() !== service.ingress.map(({ ip }) => ip).join()
        ? [`the Service should have ${ingress.join(", ") || "no address"}, but the controller has not updated it yet`]
        : undefined,
  })
}

/** Describes whether each pool could give the Service a new address, in the order in which the allocator tries them. */
function explainPools(service: ParsedService, pools: ReadonlyMap<string, Pool>, reasons: readonly AllocationReason[]) {
  const { pinned, open } = rankPools(service, pools)
  const tried = new Set([...pinned, ...open])
  const order = [...tried.union(new Set(pools.values()))]
  const requested = parseRequestedAddresses(service)
  const requestedName = getRequestedPool(service)
  const assigned = reasons.find((reason) => reason.kind === "assigned")
  const noNewAddress = "the Service gets no new address from this pool"

  return order.map((pool) => {
    const refusals = reasons.filter((reason) => reason.kind === "pool-skipped" && reason.pool === pool.name)
    const refused = checkPoolAccess(pool, service)
    const describeResult = (): string => {
      if (assigned?.pool.split(",").includes(pool.name))
        return `would assign ${assigned.addresses.join(", ")} (${assignmentMethodText[assigned.method]})`
      if (refusals.length > 0) return [...new Set(refusals.map(describeAllocationReason))].join("; ")
      if (refused !== undefined) return describeRefusal(refused)

      if (requested.ok && requested.value.length > 0)
        return "this pool is skipped because the Service requests specific addresses"
      if (requestedName !== "" && !getRequestedPools(service).includes(pool.name))
        return `this pool is skipped because the Service requests pool ${quoteName(requestedName)}`
      const refusal = reasons.findLast((reason) => reason.kind === "not-assigned")
      if (requestedName !== "") return refusal === undefined ? noNewAddress : describeAllocationReason(refusal)

      if (!pool.autoAssign)
        return describeAllocationReason({ kind: "pool-skipped", pool: pool.name, cause: "auto-assign-off" })
      if (!tried.has(pool)) return "this pool is skipped because its serviceAllocation matches no namespace"
      if (assigned?.method === "previous-addresses")
        return "this pool is skipped because the Service gets its previous address back"
      if (assigned?.method === "host-part") return `this pool is skipped because ${assignmentMethodText["host-part"]}`
      if (assigned?.method === "reserved")
        return `this pool is skipped because pool ${assigned.pool} reserves an address`
      if (assigned !== undefined) return `this pool is skipped because the controller prefers pool ${assigned.pool}`
      return refusal === undefined ? noNewAddress : describeAllocationReason(refusal)
    }
    return { pool: pool.name, result: describeResult() }
  })
}

function explainAnnouncements(
  service: ParsedService,
  { parsedObjects, active, reported, live, sessions, speakerContext }: ExplainContext,
): ServiceExplanation["announcements"] {
  const { nodes, endpoints } = parsedObjects
  const { layer2, bgp, verdicts } = predictAnnouncements(
    service,
    endpoints.get(service.key),
    active,
    speakerContext,
    "every-node",
  )

  // If the configuration is invalid, read the announcing nodes from the status resources that the speakers write.
  // The speakers may still run an older configuration, so a prediction could be wrong.
  // This fallback is not needed if the running speakers were queried for their live state.
  const written =
    active.omitted === undefined || live !== undefined ? undefined : reported.announced.get(getPartKey(service))
  const leader = layer2?.node ?? written?.layer2[0]
  const decided = layer2 && verdicts.get(layer2.node)
  const election = listLayer2Reasons(decided)
    .filter(({ rule }) => rule === "election" || rule === "candidate-excluded")
    .map(describeLayer2Reason)

  const evaluated = [...verdicts].map(([node, verdict]): NodeExplanation => {
    const isLeader = node === layer2?.node
    return {
      node,
      layer2: { announces: isLeader, reasons: describeLayer2Reasons(verdict, isLeader, layer2?.node) },
      bgp: explainBgp(node, verdict, bgp, { active, sessions }),
    }
  })
  const unevaluated = [...nodes.keys()].filter((node) => !verdicts.has(node)).sort()

  return omitUndefined({
    layer2: leader,
    order: listCandidates(decided),
    election,
    nodes: [...evaluated, ...unevaluated.map((node) => explainUnevaluated(node, active))],
  })
}

function explainBgp(
  node: string,
  verdict: ServiceVerdict,
  routes: ServiceAnnouncers["bgp"],
  { active, sessions }: Pick<ExplainContext, "active" | "sessions">,
): ProtocolExplanation {
  const own = routes.filter((route) => route.node === node)
  if (own.length === 0)
    return { announces: false, reasons: describeBgpReasons(verdict, active.snapshots.get(node)?.peers.length ?? 0) }

  const used = own.flatMap(({ peers }) => peers)
  const down = sessions.filter((one) => one.node === node && one.state !== "established" && used.includes(one.peer))
  return {
    announces: used.some((peer) => !down.some((session) => session.peer === peer)),
    reasons: [...own.map(({ prefix, peers }) => `${prefix} to ${peers.join(", ")}`), ...down.map(describeDownSession)],
  }
}

function explainUnevaluated(node: string, active: ActiveConfiguration): NodeExplanation {
  const reasons = [
    active.snapshots.has(node)
      ? "no speaker Pod runs on this node"
      : `no valid configuration: ${active.errors[0]?.text ?? ""}`,
  ]
  return { node, layer2: { announces: false, reasons }, bgp: { announces: false, reasons } }
}

const describeDownSession = ({ peer, state, lastError = "" }: NodeSession): string =>
  `BGP session to ${peer} is down (state ${bgpStatuses[state]})${lastError === "" ? "" : `: ${lastError}`} (troupe status bgp ${peer})`

/** Explains why a node does or does not announce a Service by layer 2. Omits the details of the election. */
function describeLayer2Reasons(
  verdict: ServiceVerdict,
  isLeader: boolean,
  leader: string | undefined,
): readonly string[] {
  if (verdict.decision.kind !== "considered") return verdict.reasons.map(describeServiceReason)
  const own = verdict.decision.layer2.reasons.filter(
    ({ rule }) => rule !== "election" && (leader === undefined || rule !== "candidate-excluded"),
  )
  return isLeader || own.length > 0 ? own.map(describeLayer2Reason) : [`${leader ?? "no node"} is elected`]
}

function describeBgpReasons(verdict: ServiceVerdict, peers: number): readonly string[] {
  if (verdict.decision.kind !== "considered") return verdict.reasons.map(describeServiceReason)
  const { decision, reasons } = verdict.decision.bgp
  if (decision.kind === "withhold") return reasons.map(describeBgpReason)
  return [peers === 0 ? "there is no BGPPeer for this node" : "none of the advertisement's BGPPeers selects this node"]
}
