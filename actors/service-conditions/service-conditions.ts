import { isDeepStrictEqual } from "node:util"
import {
  type ClusterApi,
  type DesiredServiceConditions,
  type ReceivedServiceReport,
  reportTtlMs,
} from "../../config/cluster-api.ts"
import type { ServiceCondition, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import {
  splitBrainCondition,
  type SpeakerFinding,
  type ConditionDefinition,
  decideCondition,
  reachableCondition,
} from "../../decisions/service-conditions.ts"

export interface ServiceConditionsConfig {
  readonly api: ClusterApi
  /** The class of the managed Services. Absent or empty for Services without a class. */
  readonly loadBalancerClass?: string
}

type Message = ApiMessage | { readonly kind: "reconcile" }

interface ReceivedReport {
  readonly report: ReceivedServiceReport
  readonly atMs: number
  readonly isFresh: boolean
}

interface KnownService {
  readonly uid: string
  /** The Service's split-brain and reachability conditions, by condition type. */
  readonly conditions: Readonly<Record<string, ServiceCondition>>
}

interface ServiceConditionsState {
  readonly api: ClusterApi
  readonly loadBalancerClass: string
  /** The LoadBalancer Services of that class. A speaker's report about any other Service is ignored. */
  readonly managed: Set<ServiceKey>
  /**
   * The Services that currently have a status condition from Troupe, which reports a split brain or an unreachable
   * address.
   */
  readonly services: Map<ServiceKey, KnownService>
  /**
   * The latest ServiceReport (a speaker's list of Service problems) from each node. A report counts until it expires, even if
   * the object is deleted, because the speaker may only be restarting.
   */
  readonly received: Map<string, ReceivedReport>
  /** True once the initial list of ServiceReports has arrived. */
  hasListedReports: boolean
  isSynced: boolean
  /** When the watches were lost. Undefined while they work. */
  lostAtMs: number | undefined
  /** The Service conditions that this actor last asked the Kubernetes client to write, by condition type. */
  readonly lastSent: Map<string, DesiredServiceConditions["services"]>
}

// The Service conditions that the controller writes on behalf of the speakers.
// If speakers could write Service status, a compromised node could redirect traffic.
const kinds = [splitBrainCondition, reachableCondition]
const expiryCheckMs = 5_000

/** Writes the problems that speakers report to each Service's status conditions. */
export const serviceConditionsActor: Actor<ServiceConditionsConfig, ServiceConditionsState, Message> = {
  kind: "service-conditions",
  start({ api, loadBalancerClass = "" }, context) {
    // Use a separate watch from the address allocator's, so that a crash here does not affect the allocator.
    const watched = { services: true, serviceReports: true }
    context.spawn({ id: "api", actor: apiActor, config: { api, watched, subscriber: context.self } })
    return {
      api,
      loadBalancerClass,
      managed: new Set(),
      services: new Map(),
      received: new Map(),
      hasListedReports: false,
      isSynced: false,
      lostAtMs: undefined,
      lastSent: new Map(),
    }
  },
  receive(state, message, context) {
    if (message.kind === "service") {
      if (!updateService(state, message.key, message.service)) return state
    } else if (message.kind === "service-reports") onReports(state, message.reports, context)
    else if (message.kind === "synced") onSynced(state, message.services)
    else if (message.kind === "connection") onConnection(state, message.connected, context)
    else if (message.kind !== "reconcile") return state
    if (state.isSynced && state.lostAtMs === undefined) reconcile(state, context)
    return state
  },
}

function onSynced(state: ServiceConditionsState, listed: ReadonlySet<ServiceKey>): void {
  for (const key of [...state.managed, ...state.services.keys()])
    if (!listed.has(key)) updateService(state, key, undefined)
  state.isSynced = true
}

/** Caches a Service's current `status.conditions`. Returns true if they have changed and must be reconciled. */
function updateService(
  { services, managed, received, loadBalancerClass }: ServiceConditionsState,
  key: ServiceKey,
  watched: ParsedService | undefined,
): boolean {
  const isLoadBalancer = watched?.type === "LoadBalancer"
  const isManaged = isLoadBalancer && (watched.loadBalancerClass ?? "") === loadBalancerClass
  if (isManaged) managed.add(key)
  else managed.delete(key)

  // Another installation may set the conditions of its class. A former LoadBalancer has no class, so any may heal it.
  const service = isLoadBalancer && !isManaged ? undefined : watched
  const present = kinds.flatMap(({ type }) => {
    const condition = service?.conditions?.[type]
    return condition === undefined ? [] : [[type, condition] as const]
  })
  const known = services.get(key)
  if (service === undefined || present.length === 0) services.delete(key)
  else services.set(key, { uid: service.uid, conditions: Object.fromEntries(present) })
  const isSet = kinds.some(({ type, status }) => service?.conditions?.[type]?.status === status)
  return !isDeepStrictEqual(known, services.get(key)) && (received.size > 0 || isSet)
}

/** A report does not age while its renewals cannot arrive. Otherwise an outage would count as the end of each problem. */
function onConnection(state: ServiceConditionsState, isConnected: boolean, context: ActorContext<Message>): void {
  const nowMs = context.environment.clock.monotonicMs()
  const outageMs = nowMs - (state.lostAtMs ?? nowMs)
  for (const [node, received] of state.received)
    state.received.set(node, { ...received, atMs: Math.min(received.atMs + outageMs, nowMs) })
  state.lostAtMs = isConnected ? undefined : nowMs
}

function onReports(
  state: ServiceConditionsState,
  reports: readonly ReceivedServiceReport[],
  context: ActorContext<Message>,
): void {
  const { received, hasListedReports } = state
  const nowMs = context.environment.clock.monotonicMs()
  const reportingNodes = new Set(reports.map(({ nodeName }) => nodeName))
  for (const [node, { atMs }] of received)
    if (!reportingNodes.has(node) && nowMs - atMs >= reportTtlMs) received.delete(node)
  for (const report of reports) {
    if (received.get(report.nodeName)?.report.renewed === report.renewed) continue
    received.set(report.nodeName, { report, atMs: nowMs, isFresh: hasListedReports })
  }
  state.hasListedReports = true
}

function reconcile(state: ServiceConditionsState, context: ActorContext<Message>): void {
  const nowMs = context.environment.clock.monotonicMs()
  const unexpired = [...state.received.values()].filter(
    ({ report, atMs }) => report.findings.length > 0 && nowMs - atMs < reportTtlMs,
  )
  for (const kind of kinds) {
    const services = decideConditions(kind, state, unexpired)
    const before = state.lastSent.get(kind.type) ?? new Map()
    if (isDeepStrictEqual(services, before)) continue
    recordEvents(kind, state, services, before)
    state.lastSent.set(kind.type, services)
    state.api.setServiceConditions({ type: kind.type, services })
  }
  if (unexpired.length > 0) context.timers.set("reconcile", expiryCheckMs, { kind: "reconcile" })
}

/** Records a Warning Event for each Service whose status condition has just started to report a problem. */
function recordEvents(
  { type, status, event }: ConditionDefinition,
  { services, api }: ServiceConditionsState,
  wanted: DesiredServiceConditions["services"],
  before: DesiredServiceConditions["services"],
): void {
  // The controller records no Event for a condition such as SplitBrain, because the speakers record that Event.
  if (event === undefined) return
  for (const [key, { uid, condition }] of wanted) {
    const isSet = [services.get(key)?.conditions[type], before.get(key)?.condition].some(
      (known) => known?.status === status,
    )
    if (condition.status !== status || isSet) continue
    const { message } = condition
    api.recordEvent({ key, uid, type: "Warning", reason: event, message, component: "metallb-controller" })
  }
}

function decideConditions(
  kind: ConditionDefinition,
  { services, managed }: ServiceConditionsState,
  unexpired: readonly ReceivedReport[],
): DesiredServiceConditions["services"] {
  const claims = Map.groupBy(
    unexpired.flatMap(({ report: { findings }, isFresh }) => findings.map((finding) => ({ ...finding, isFresh }))),
    ({ service }) => service,
  )
  const wanted = new Map<ServiceKey, { readonly uid: string; readonly condition: ServiceCondition }>()
  for (const key of new Set([...services.keys(), ...claims.keys()])) {
    const known = services.get(key)
    const reported = managed.has(key) ? (claims.get(key) ?? []) : []
    const uid = known?.uid ?? reported[0]?.uid
    const matching: readonly SpeakerFinding[] = reported.filter((claim) => claim.uid === uid)
    const condition = decideCondition(kind, known?.conditions[kind.type], matching)
    if (uid !== undefined && condition !== undefined) wanted.set(key, { uid, condition })
  }
  return wanted
}
