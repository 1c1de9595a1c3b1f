import { setOrDelete } from "../../common/collections.ts"
import type { WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ClusterApi, ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import { type SplitBrains, noteSplit, renewed, splitFindings } from "./split-brains.ts"
import { type Beginnings, isReportedUnreachable, leaderFindings } from "./leader-word.ts"
import { nothingReported, type Reported, reportFindings } from "./findings.ts"
import type { KnownService, Neighbours, ReportsCommand } from "./messages.ts"
import { ServiceStatuses } from "./service-statuses.ts"
import { noSessions, type Sessions, sessionFindings, withSessions } from "./sessions.ts"
import { bothAnnounce } from "./split-texts.ts"
import { unheardFindings } from "./unheard.ts"
import { describeHappening, type Told } from "./wire-events.ts"

export interface ReportsConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "desiredServiceStatuses" | "recordEvent" | "reportServices">
}

type Message = ReportsCommand | { readonly kind: "write-statuses" | "look" | "look-at-sessions" }

interface ReportsState {
  readonly config: ReportsConfig
  readonly statuses: ServiceStatuses
  /** Status objects are written by then at the latest. Undefined: nothing has changed. */
  readonly writeByMs: number | undefined
  readonly neighbours: Neighbours
  readonly sessions: Sessions
  /** Services whose routes no router had from this node at the time `sessionsLookedMs`. */
  readonly withoutSession: readonly ServiceFinding[]
  readonly sessionsLookedMs: number
  readonly splits: SplitBrains
  readonly reported: Reported
  /** Services that this node announces, and of which others hear no answer. */
  readonly unheardOfOurs: Map<ServiceKey, KnownService>
  /** Of those Services. */
  readonly beginnings: Beginnings
  readonly startedMs: number
  /** When it was last worked out what is wrong with Services, … */
  readonly lookedMs: number
  /** … and whether a timer is set for the next time. */
  readonly isLookDue: boolean
}

const alone: Neighbours = {
  kind: "neighbours",
  living: new Set(),
  yielded: [],
  unheard: new Map(),
  asked: { requests: {}, replies: {} },
  macs: [],
  conflicts: [],
}

/** Peers and Services change together: they are written together. In a large cluster there is always something that changes. */
const writeWithinMs = 50
const writeAtLatestMs = 1_000
/** What is wrong with a thousand Services at once is one report. */
const soonMs = 50
const lookEveryMs = 5_000
/** A speaker that starts anew has by then seen again everything that its earlier life reported. */
const firstLookMs = 12_000

/**
 * Tells people what this node does: ServiceL2Status, ServiceBGPStatus, Events of what happens on the wire, and what is wrong with
 * Services. It lives apart from the announcer, so that a fault in a text for people delays no fail-over.
 */
export const reportsActor: Actor<ReportsConfig, ReportsState, Message> = {
  kind: "reports",
  start: (config, { environment }) => ({
    config,
    statuses: new ServiceStatuses(),
    writeByMs: undefined,
    neighbours: alone,
    sessions: noSessions,
    withoutSession: [],
    sessionsLookedMs: Number.NEGATIVE_INFINITY,
    splits: new Map(),
    reported: nothingReported,
    unheardOfOurs: new Map(),
    beginnings: new Map(),
    startedMs: environment.clock.monotonicMs(),
    lookedMs: Number.NEGATIVE_INFINITY,
    isLookDue: false,
  }),
  receive(state, message, context) {
    switch (message.kind) {
      case "services": {
        const changed = state.statuses.applyServices(message, context)
        if (changed === undefined) return state
        for (const key of changed) {
          const service = state.statuses.services?.get(key)
          setOrDelete(state.unheardOfOurs, key, isReportedUnreachable(service) ? service : undefined)
        }
        return lookAgain(writeSoon(state, context), context)
      }
      case "peers-update":
        if (!state.statuses.applyRoutes(message, context)) return state
        return writeSoon(sessionsChanged(state, { peers: state.statuses.peers }, context), context)
      case "sessions":
        return sessionsChanged(state, { reports: message.sessions }, context)
      case "look-at-sessions":
        return lookAtSessions(state, context)
      case "write-statuses":
        return writeStatuses({ ...state, writeByMs: undefined })
      case "layer2-happened":
        return happened(state, message, context)
      case "neighbours":
        return neighboursChanged(state, message, context)
      case "look":
        return look(state, context)
    }
  },
}

/** While a session is missing, the actor looks every few seconds which Services need it. */
function sessionsChanged(
  state: ReportsState,
  news: Parameters<typeof withSessions>[1],
  context: Context<Message>,
): ReportsState {
  const nowMs = context.environment.clock.monotonicMs()
  const sessions = withSessions(state.sessions, news, nowMs)
  if (sessions.missingSinceMs.size === 0) return lookAgain({ ...state, sessions, withoutSession: [] }, context)
  const dueMs = Math.max(nowMs, state.sessionsLookedMs + lookEveryMs, state.startedMs + firstLookMs)
  context.timers.set("look-at-sessions", dueMs - nowMs, { kind: "look-at-sessions" })
  return { ...state, sessions }
}

function lookAtSessions(state: ReportsState, context: Context<Message>): ReportsState {
  const { statuses, sessions } = state
  const { services } = statuses
  const sessionsLookedMs = context.environment.clock.monotonicMs()
  const withoutSession = services
    ? sessionFindings(services, (service) => statuses.peersOf(service), sessions, sessionsLookedMs)
    : []
  return sessionsChanged(lookAgain({ ...state, sessionsLookedMs, withoutSession }, context), {}, context)
}

function writeSoon(state: ReportsState, context: Context<Message>): ReportsState {
  const nowMs = context.environment.clock.monotonicMs()
  const writeByMs = state.writeByMs ?? nowMs + writeAtLatestMs
  // After this time the timer is not put off any more.
  if (nowMs + writeWithinMs <= writeByMs)
    context.timers.set("write-statuses", writeWithinMs, { kind: "write-statuses" })
  return { ...state, writeByMs }
}

function writeStatuses(state: ReportsState): ReportsState {
  const { api, nodeName } = state.config
  for (const changes of state.statuses.takeChanges()) api.desiredServiceStatuses({ ...changes, nodeName })
  return state
}

function happened(state: ReportsState, message: Layer2Happened, context: Context<Message>): ReportsState {
  const { config, neighbours, splits } = state
  const told = describeHappening(message, config.nodeName, neighbours.handsOverBecause)
  if (told !== undefined) recordEvent(state, told)
  const nowMs = context.environment.clock.monotonicMs()
  return lookAgain({ ...state, splits: noteSplit(splits, message, neighbours, config.nodeName, nowMs) }, context)
}

function neighboursChanged(state: ReportsState, neighbours: Neighbours, context: Context<Message>): ReportsState {
  const { config } = state
  const known = new Set(state.neighbours.conflicts.map(keyOf))
  const news = neighbours.conflicts.filter((conflict) => conflict.ownEpoch !== undefined && !known.has(keyOf(conflict)))
  for (const conflict of news) {
    const message = bothAnnounce(config.nodeName, neighbours.macs, conflict)
    recordEvent(state, { ip: conflict.ip, type: "Warning", reason: "splitBrain", message })
  }
  return lookAgain({ ...state, neighbours }, context)
}

const keyOf = ({ ip, node, ownEpoch }: WitnessConflict): string => `${ip} ${node} ${ownEpoch !== undefined}`

/** On each Service that has the address. */
function recordEvent({ config, statuses }: ReportsState, { ip, type, reason, message }: Told): void {
  for (const key of statuses.servicesOn(ip)) {
    const uid = statuses.services?.get(key)?.uid ?? ""
    const about = { key, uid, component: "metallb-speaker", gatherOn: config.nodeName }
    config.api.recordEvent({ ...about, type, reason, message })
  }
}

/**
 * Sets a timer for the next look while something is wrong, or while the controller still says so. One that is set stays: there
 * may be news all the time.
 */
function lookAgain(state: ReportsState, context: Context<Message>): ReportsState {
  if (state.isLookDue) return state
  const { splits, reported, neighbours, withoutSession, unheardOfOurs: ours, startedMs, lookedMs } = state
  const { yielded, unheard, conflicts } = neighbours
  const contested = conflicts.filter(({ ownEpoch }) => ownEpoch !== undefined)
  const seen = [splits.size, yielded.length, unheard.size, ours.size, contested.length, withoutSession.length]
  if (reported.findings.length === 0 && seen.every((count) => count === 0)) return state
  const nowMs = context.environment.clock.monotonicMs()
  const dueMs = Math.max(nowMs + soonMs, lookedMs + lookEveryMs, startedMs + firstLookMs)
  context.timers.set("look", dueMs - nowMs, { kind: "look" })
  return { ...state, isLookDue: true }
}

/** Works out what is wrong with which Service, and reports it to the controller. */
function look(before: ReportsState, context: Context<Message>): ReportsState {
  const { neighbours, config } = before
  const { services } = before.statuses
  const nowMs = context.environment.clock.monotonicMs()
  const state = { ...before, lookedMs: nowMs, isLookDue: false }
  // Before the announcer knows everything, nothing can be said of Services.
  if (services === undefined) return lookAgain(state, context)
  const splits = renewed(state.splits, neighbours, config.nodeName, nowMs)
  const own = leaderFindings(state.beginnings, state.unheardOfOurs, neighbours, config.nodeName, nowMs)
  const { beginnings } = own
  const findings = [
    ...splitFindings(splits, services, neighbours),
    ...unheardFindings(services, neighbours),
    ...own.findings,
    ...state.withoutSession,
    // A report has limited room, and all speakers should name the same Services.
  ].sort((a, b) => Number(a.service > b.service) - Number(a.service < b.service))
  const reporting = { self: config.nodeName, nowMs, api: config.api, log: context.log }
  return lookAgain(
    { ...state, splits, beginnings, reported: reportFindings(state.reported, findings, reporting) },
    context,
  )
}
