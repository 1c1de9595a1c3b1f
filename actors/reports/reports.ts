import { setOrDelete } from "../../common/collections.ts"
import type { SplitBrainAddressConflict } from "../../cluster/witness/messages.ts"
import type { KubernetesWatchAndWriteApi, DetectedServiceProblem } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { IpFailoverOrConflictMessage } from "../layer2/messages.ts"
import {
  type DetectedSplitBrains,
  recordSplitBrain,
  refreshDetectedSplitBrains,
  listSplitBrainServiceProblems,
} from "./split-brains.ts"
import {
  type ArpNdpCountersAtStartOfOutage,
  isServiceUnreachableFromOtherNodes,
  diagnoseUnreachableServices,
} from "./leader-findings.ts"
import {
  emptyServiceProblemsReport,
  type LastWrittenServiceProblemsReport,
  reportServiceProblemsIfDue,
} from "./findings.ts"
import type {
  ServiceAnnouncementSummary,
  SpeakerLayer2HealthSnapshot,
  SpeakerStatusReporterCommand,
} from "./messages.ts"
import { ServiceL2AndBgpStatusTracker } from "./service-statuses.ts"
import {
  initialBgpOutageTrackingState,
  type BgpSessionOutages,
  findServicesWithoutBgpSession,
  updateBgpSessionOutages,
} from "./sessions.ts"
import { describeSplitBrainDetectedInRedis } from "./split-texts.ts"
import { findServicesWithoutArpOrNdpReply } from "./no-reply.ts"
import { toKubernetesEventForServiceIp, type KubernetesEventForServiceIp } from "./layer2-events.ts"

export interface SpeakerStatusReporterConfig {
  readonly nodeName: string
  readonly api: Pick<KubernetesWatchAndWriteApi, "setDesiredServiceStatuses" | "recordEvent" | "reportServices">
}

type Message = SpeakerStatusReporterCommand | { readonly kind: "write-statuses" | "check" | "check-sessions" }

interface ReportsState {
  readonly config: SpeakerStatusReporterConfig
  readonly statuses: ServiceL2AndBgpStatusTracker
  /** The deadline for writing the ServiceL2Status and ServiceBGPStatus objects. Undefined if nothing has changed. */
  readonly writeByMs: number | undefined
  readonly networkState: SpeakerLayer2HealthSnapshot
  readonly sessions: BgpSessionOutages
  /** The BGP-only Services whose sessions on this node were all down at the last check, each with an error message. */
  readonly withoutSession: readonly DetectedServiceProblem[]
  readonly sessionsCheckedMs: number
  readonly splits: DetectedSplitBrains
  readonly reported: LastWrittenServiceProblemsReport
  /** The Services that this node announces by layer 2 but that other nodes report as unreachable. */
  readonly unreachable: Map<ServiceKey, ServiceAnnouncementSummary>
  readonly baselines: ArpNdpCountersAtStartOfOutage
  readonly startedMs: number
  /** The time at which this actor last checked the Services for problems. */
  readonly checkedMs: number
  /** True while the timer for the next check of the Services for problems is running. */
  readonly isCheckScheduled: boolean
}

const initialNetworkState: SpeakerLayer2HealthSnapshot = {
  kind: "network-state",
  liveMembers: new Set(),
  yielded: [],
  silentLeaders: new Map(),
  counters: { requests: {}, replies: {} },
  macs: [],
  conflicts: [],
}

/**
 * The debounce delay for writing status objects. One change can reach this actor as two messages, a BGP route update and a
 * Service update. The delay merges them into one write.
 */
const writeWithinMs = 50
const writeAtLatestMs = 1_000
/** The delay before a speaker checks its Services for problems, so that simultaneous problems are reported together. */
const checkDelayMs = 50
const checkIntervalMs = 5_000
/**
 * The delay before a speaker first reports unreachable Services and other problems. A restarted speaker needs time to
 * rediscover them.
 */
const firstCheckMs = 12_000

/**
 * The actor that writes a speaker's status objects and layer 2 Events to Kubernetes. A crash here does not delay a
 * failover.
 */
export const speakerStatusReporterActor: Actor<SpeakerStatusReporterConfig, ReportsState, Message> = {
  kind: "reports",
  start: (config, { environment }) => ({
    config,
    statuses: new ServiceL2AndBgpStatusTracker(),
    writeByMs: undefined,
    networkState: initialNetworkState,
    sessions: initialBgpOutageTrackingState,
    withoutSession: [],
    sessionsCheckedMs: Number.NEGATIVE_INFINITY,
    splits: new Map(),
    reported: emptyServiceProblemsReport,
    unreachable: new Map(),
    baselines: new Map(),
    startedMs: environment.clock.monotonicMs(),
    checkedMs: Number.NEGATIVE_INFINITY,
    isCheckScheduled: false,
  }),
  receive(state, message, context) {
    switch (message.kind) {
      case "services": {
        const changed = state.statuses.applyServices(message, context)
        if (changed === undefined) return state
        for (const key of changed) {
          const service = state.statuses.services?.get(key)
          setOrDelete(state.unreachable, key, isServiceUnreachableFromOtherNodes(service) ? service : undefined)
        }
        return scheduleCheck(scheduleWrite(state, context), context)
      }
      case "peers-update":
        if (!state.statuses.applyRoutes(message, context)) return state
        return scheduleWrite(onSessionsChanged(state, { peers: state.statuses.peers }, context), context)
      case "sessions":
        return onSessionsChanged(state, { reports: message.sessions }, context)
      case "check-sessions":
        return checkSessions(state, context)
      case "write-statuses":
        return writeStatuses({ ...state, writeByMs: undefined })
      case "layer2-event":
        return onLayer2Event(state, message, context)
      case "network-state":
        return onNetworkState(state, message, context)
      case "check":
        return checkFindings(state, context)
    }
  },
}

/** Stores the state of the BGP sessions, and schedules periodic checks while a session is down. */
function onSessionsChanged(
  state: ReportsState,
  changes: Parameters<typeof updateBgpSessionOutages>[1],
  context: ActorContext<Message>,
): ReportsState {
  const nowMs = context.environment.clock.monotonicMs()
  const sessions = updateBgpSessionOutages(state.sessions, changes, nowMs)
  if (sessions.missingSinceMs.size === 0) return scheduleCheck({ ...state, sessions, withoutSession: [] }, context)
  const dueMs = Math.max(nowMs, state.sessionsCheckedMs + checkIntervalMs, state.startedMs + firstCheckMs)
  context.timers.set("check-sessions", dueMs - nowMs, { kind: "check-sessions" })
  return { ...state, sessions }
}

function checkSessions(state: ReportsState, context: ActorContext<Message>): ReportsState {
  const { statuses, sessions } = state
  const { services } = statuses
  const sessionsCheckedMs = context.environment.clock.monotonicMs()
  const withoutSession = services
    ? findServicesWithoutBgpSession(services, (service) => statuses.listPeers(service), sessions, sessionsCheckedMs)
    : []
  return onSessionsChanged(scheduleCheck({ ...state, sessionsCheckedMs, withoutSession }, context), {}, context)
}

function scheduleWrite(state: ReportsState, context: ActorContext<Message>): ReportsState {
  const nowMs = context.environment.clock.monotonicMs()
  const writeByMs = state.writeByMs ?? nowMs + writeAtLatestMs
  // Restart the debounce timer, but never delay a status write by more than `writeAtLatestMs` in total.
  if (nowMs + writeWithinMs <= writeByMs)
    context.timers.set("write-statuses", writeWithinMs, { kind: "write-statuses" })
  return { ...state, writeByMs }
}

function writeStatuses(state: ReportsState): ReportsState {
  const { api, nodeName } = state.config
  for (const changes of state.statuses.takeChanges()) api.setDesiredServiceStatuses({ ...changes, nodeName })
  return state
}

function onLayer2Event(
  state: ReportsState,
  message: IpFailoverOrConflictMessage,
  context: ActorContext<Message>,
): ReportsState {
  const { config, networkState } = state
  const serviceEvent = toKubernetesEventForServiceIp(message, config.nodeName, networkState.handOverReason)
  if (serviceEvent !== undefined) recordEvent(state, serviceEvent)
  const nowMs = context.environment.clock.monotonicMs()
  const splits = recordSplitBrain(state.splits, message, networkState, config.nodeName, nowMs)
  return scheduleCheck({ ...state, splits }, context)
}

function onNetworkState(
  state: ReportsState,
  networkState: SpeakerLayer2HealthSnapshot,
  context: ActorContext<Message>,
): ReportsState {
  const { config } = state
  const known = new Set(state.networkState.conflicts.map(getConflictKey))
  const changes = networkState.conflicts.filter(
    (conflict) => conflict.ownEpoch !== undefined && !known.has(getConflictKey(conflict)),
  )
  for (const conflict of changes) {
    const message = describeSplitBrainDetectedInRedis(config.nodeName, networkState.macs, conflict)
    recordEvent(state, { ip: conflict.ip, type: "Warning", reason: "splitBrain", message })
  }
  return scheduleCheck({ ...state, networkState }, context)
}

const getConflictKey = ({ ip, node, ownEpoch }: SplitBrainAddressConflict): string =>
  `${ip} ${node} ${ownEpoch !== undefined}`

/** Records an Event on each Service that has the address. */
function recordEvent(
  { config, statuses }: ReportsState,
  { ip, type, reason, message }: KubernetesEventForServiceIp,
): void {
  for (const key of statuses.getServicesByAddress(ip)) {
    const uid = statuses.services?.get(key)?.uid ?? ""
    const target = { key, uid, component: "metallb-speaker", summaryNode: config.nodeName }
    config.api.recordEvent({ ...target, type, reason, message })
  }
}

/**
 * Schedules the next check for Service problems, such as split brains. Checks repeat while a problem exists or is still listed
 * in the ServiceReport.
 */
function scheduleCheck(state: ReportsState, context: ActorContext<Message>): ReportsState {
  if (state.isCheckScheduled) return state
  const { splits, reported, networkState, withoutSession, unreachable, startedMs, checkedMs } = state
  const { yielded, silentLeaders, conflicts } = networkState
  const hasProblem =
    splits.size + silentLeaders.size + unreachable.size + yielded.length + withoutSession.length > 0 ||
    conflicts.some(({ ownEpoch }) => ownEpoch !== undefined)
  if (!hasProblem && reported.findings.length === 0) return state
  const nowMs = context.environment.clock.monotonicMs()
  const dueMs = Math.max(nowMs + checkDelayMs, checkedMs + checkIntervalMs, startedMs + firstCheckMs)
  context.timers.set("check", dueMs - nowMs, { kind: "check" })
  return { ...state, isCheckScheduled: true }
}

/**
 * Checks the Services for split brains, lost ARP or NDP traffic and BGP outages. Writes the problems to this node's
 * ServiceReport resource.
 */
function checkFindings(before: ReportsState, context: ActorContext<Message>): ReportsState {
  const { networkState, config } = before
  const { services } = before.statuses
  const nowMs = context.environment.clock.monotonicMs()
  const state = { ...before, checkedMs: nowMs, isCheckScheduled: false }
  // Postpone the check until the announcer actor has sent the state of the Services.
  if (services === undefined) return scheduleCheck(state, context)
  const splits = refreshDetectedSplitBrains(state.splits, networkState, config.nodeName, nowMs)
  const own = diagnoseUnreachableServices(
    state.baselines,
    state.unreachable,
    networkState.counters,
    config.nodeName,
    nowMs,
  )
  const { baselines } = own
  const findings = [
    ...listSplitBrainServiceProblems(splits, services, networkState),
    ...findServicesWithoutArpOrNdpReply(services, networkState.silentLeaders),
    ...own.findings,
    ...state.withoutSession,
    // The report to the controller has a size limit. Sort by Service, so that all speakers truncate to the same Services.
  ].sort((a, b) => Number(a.service > b.service) - Number(a.service < b.service))
  const reporting = { self: config.nodeName, nowMs, api: config.api, log: context.log }
  return scheduleCheck(
    { ...state, splits, baselines, reported: reportServiceProblemsIfDue(state.reported, findings, reporting) },
    context,
  )
}
