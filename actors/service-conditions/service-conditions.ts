import { isDeepStrictEqual } from "node:util"
import {
  type ClusterApi,
  type DesiredServiceConditions,
  type HeardServiceReport,
  reportLastsMs,
} from "../../config/cluster-api.ts"
import type { ServiceCondition, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import {
  splitBrain,
  type Claim,
  type ConditionKind,
  conditionToWrite,
  reachable,
} from "../../decisions/service-conditions.ts"

export interface ServiceConditionsConfig {
  readonly api: ClusterApi
}

type Message = ApiMessage | { readonly kind: "look" }

interface Heard {
  readonly report: HeardServiceReport
  readonly atMs: number
  readonly fresh: boolean
}

interface KnownService {
  readonly uid: string
  /** Those of `kinds` that it has, whatever they say. */
  readonly conditions: Readonly<Record<string, ServiceCondition>>
}

interface ServiceConditionsState {
  readonly api: ClusterApi
  /** Services that have such a condition. */
  readonly services: Map<ServiceKey, KnownService>
  /** By node. Also of a report that was deleted: its speaker may be starting anew. */
  readonly heard: Map<string, Heard>
  /** Reports have been told once, and all Services. */
  listed: boolean
  synced: boolean
  /** By the type of the condition. */
  readonly told: Map<string, DesiredServiceConditions["services"]>
}

const kinds = [splitBrain, reachable]
const lookEveryMs = 5_000

/**
 * Writes conditions into Services, from what speakers report. Speakers may not write into Services themselves: whoever may
 * could send the traffic of any Service to any address. This actor watches for itself, so that its faults are none of the
 * allocator's.
 */
export const serviceConditionsActor: Actor<ServiceConditionsConfig, ServiceConditionsState, Message> = {
  kind: "service-conditions",
  start({ api }, context) {
    const watched = { services: true, serviceReports: true }
    context.spawn({ id: "api", actor: apiActor, config: { api, watched, subscriber: context.self } })
    return { api, services: new Map(), heard: new Map(), listed: false, synced: false, told: new Map() }
  },
  receive(state, message, context) {
    if (message.kind === "service") {
      if (!keep(state, message.key, message.service)) return state
    } else if (message.kind === "service-reports") hear(state, message.reports, context)
    else if (message.kind === "synced") state.synced = true
    else if (message.kind !== "look") return state
    if (state.synced) look(state, context)
    return state
  },
}

/** True: it matters here. */
function keep(
  { services, heard }: ServiceConditionsState,
  key: ServiceKey,
  service: ServiceFacts | undefined,
): boolean {
  const present = kinds.flatMap(({ type }) => {
    const condition = service?.conditions?.[type]
    return condition === undefined ? [] : [[type, condition] as const]
  })
  const known = services.get(key)
  if (service === undefined || present.length === 0) services.delete(key)
  else services.set(key, { uid: service.uid, conditions: Object.fromEntries(present) })
  const isSaid = kinds.some(({ type, status }) => service?.conditions?.[type]?.status === status)
  return !isDeepStrictEqual(known, services.get(key)) && (heard.size > 0 || isSaid)
}

function hear(state: ServiceConditionsState, reports: readonly HeardServiceReport[], context: Context<Message>): void {
  const { heard, listed } = state
  const nowMs = context.environment.clock.monotonicMs()
  const there = new Set(reports.map(({ nodeName }) => nodeName))
  for (const [node, { atMs }] of heard) if (!there.has(node) && nowMs - atMs >= reportLastsMs) heard.delete(node)
  for (const report of reports) {
    if (heard.get(report.nodeName)?.report.renewed === report.renewed) continue
    heard.set(report.nodeName, { report, atMs: nowMs, fresh: listed })
  }
  state.listed = true
}

function look(state: ServiceConditionsState, context: Context<Message>): void {
  const nowMs = context.environment.clock.monotonicMs()
  const lasting = [...state.heard.values()].filter(
    ({ report, atMs }) => report.findings.length > 0 && nowMs - atMs < reportLastsMs,
  )
  for (const kind of kinds) {
    const services = conditionsFor(kind, state, lasting)
    const before = state.told.get(kind.type) ?? new Map()
    if (isDeepStrictEqual(services, before)) continue
    recordEvents(kind, state, services, before)
    state.told.set(kind.type, services)
    state.api.desiredServiceConditions({ type: kind.type, services })
  }
  if (lasting.length > 0) context.timers.set("look", lookEveryMs, { kind: "look" })
}

/** One for each Service that did not say so before. */
function recordEvents(
  { type, status, event }: ConditionKind,
  { services, api }: ServiceConditionsState,
  wanted: DesiredServiceConditions["services"],
  before: DesiredServiceConditions["services"],
): void {
  if (event === undefined) return
  for (const [key, { uid, condition }] of wanted) {
    const isSaid = [services.get(key)?.conditions[type], before.get(key)?.condition].some(
      (one) => one?.status === status,
    )
    if (condition.status !== status || isSaid) continue
    const { message } = condition
    api.recordEvent({ key, uid, type: "Warning", reason: event, message, component: "metallb-controller" })
  }
}

function conditionsFor(
  kind: ConditionKind,
  { services }: ServiceConditionsState,
  lasting: readonly Heard[],
): DesiredServiceConditions["services"] {
  const claims = Map.groupBy(
    lasting.flatMap(({ report: { findings }, fresh }) => findings.map((finding) => ({ ...finding, fresh }))),
    ({ service }) => service,
  )
  const wanted = new Map<ServiceKey, { readonly uid: string; readonly condition: ServiceCondition }>()
  for (const key of new Set([...services.keys(), ...claims.keys()])) {
    const known = services.get(key)
    const said = claims.get(key) ?? []
    const uid = known?.uid ?? said[0]?.uid
    const ofThisOne: readonly Claim[] = said.filter((claim) => claim.uid === uid)
    const condition = conditionToWrite(kind, known?.conditions[kind.type], ofThisOne)
    if (uid !== undefined && condition !== undefined) wanted.set(key, { uid, condition })
  }
  return wanted
}
