import { isDeepStrictEqual } from "node:util"
import type { ClusterApi } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredState, DesiredStateReplica, versionCheckIntervalMs } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { type BfdCommand, type BfdReport, toBfdSessionKey } from "../bfd/messages.ts"
import { sendHoldPacket } from "../bfd/resume.ts"
import type { HistoryCommand } from "../history/messages.ts"
import type { ReportsCommand } from "../reports/messages.ts"
import type { BgpCommand, BgpReport, BfdPathStates, PeerList, PeersUpdate, PrefixRoutes } from "../session/messages.ts"
import {
  listBfdSessions,
  type RouterAddressByPeer,
  addRouterAddresses,
  mapBfdPathStates,
  type BfdSessionsByPeer,
  selectBfdSessions,
} from "./bfd-paths.ts"
import { logPeerChange, diffPeers } from "./changes.ts"
import type {
  RoutesUpdate,
  BgpSettings,
  PeeringThreadName,
  ThreadDemand,
  PeersCommand,
  PeersStatus,
} from "./messages.ts"
import { selectDesiredPeers, type PasswordReader } from "./sessions.ts"
import { summarizeSessionStates, type SessionStates, buildSessionStates } from "./session-states.ts"
import { dependsOnHost } from "../../config/peer-sources.ts"
import { hostScanMs, readHostFacts } from "./host-facts.ts"
import { resolvePeers } from "../../config/resolve-peers.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { Peer } from "../../config/snapshot.ts"

export interface PeersConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "setDesiredSessionStates" | "reportConfiguration" | "recordNodeEvent">
  readonly bgp: ActorRef<BgpCommand>
  readonly bfd: ActorRef<BfdCommand>
  readonly reports: ActorRef<ReportsCommand>
  /** The actor that records the speaker's decisions for the `troupe history` command. Absent if recording is disabled. */
  readonly history?: ActorRef<HistoryCommand>
  /**
   * The speaker's root actor. It starts the BGP and BFD threads, and saves the desired peers and routes for crash
   * recovery.
   */
  readonly stateHolder: ActorRef<ThreadDemand | PeersUpdate>
  readonly secrets?: PasswordReader
}

type Message = PeersCommand | { readonly kind: "write-session-states" | "check-versions" | "bfd-exited" | "scan-host" }

interface PeersState {
  readonly config: PeersConfig
  readonly running: ReadonlySet<PeeringThreadName>
  readonly advertised: DesiredStateReplica<BgpSettings, string, PrefixRoutes>
  /** The peers in `advertised` that select this node, with its own values. Undefined until the first settings arrive. */
  readonly resolved: readonly Peer[] | undefined
  /** The desired peers and routes, which are replicated to the BGP thread. */
  readonly desired: DesiredState<PeerList, string, PrefixRoutes>
  /**
   * The desired BFD session of each peer. It is undefined until the first BGP settings arrive. Until then, the BFD thread keeps
   * its existing sessions.
   */
  readonly bfdSessions: BfdSessionsByPeer | undefined
  readonly routerAddresses: RouterAddressByPeer
  readonly paths: BfdPathStates
  readonly bgp: BgpReport | undefined
  readonly bfd: BfdReport | undefined
  /** The BGPSessionStates that were last written. */
  readonly written: SessionStates | undefined
  /** The delay of the pending write of the BGPSessionState objects, in milliseconds. Undefined if no write is pending. */
  readonly writeInMs: number | undefined
}

/**
 * The actor that decides which BGP and BFD sessions run and which routes they advertise. It is separate from the actor that
 * announces Services, so that a BGP failure does not delay a layer 2 failover.
 */
export const peersActor: Actor<PeersConfig, PeersState, Message> = {
  kind: "peers",
  start(config, context) {
    context.timers.every("check-versions", versionCheckIntervalMs, { kind: "check-versions" })
    return {
      config,
      running: new Set(),
      advertised: new DesiredStateReplica(),
      desired: new DesiredState(context.self, "peers"),
      resolved: undefined,
      bfdSessions: undefined,
      routerAddresses: new Map(),
      paths: {},
      bgp: undefined,
      bfd: undefined,
      written: undefined,
      writeInMs: undefined,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "advertise":
        return advertise(state, message, context)
      case "restore":
        if (state.desired.isPublished) return state
        state.desired.restore(message.saved)
        publish(state, state.desired.commit(message.saved.header), context)
        publishThreadDemand(state, context)
        return scheduleWrite(state, context)
      case "scan-host":
        return publishPeers(resolve(state, context), context)
      case "resync":
        publish(state, state.desired.fullUpdate(), context)
        return state
      case "check-versions":
        publish(state, state.desired.versionCheck(), context)
        return state
      case "thread-started":
        return onThreadStarted(
          { ...state, running: new Set([...state.running, message.thread]) },
          message.thread,
          context,
        )
      case "thread-ended":
        return { ...state, running: new Set([...state.running].filter((thread) => thread !== message.thread)) }
      case "bfd-exited":
        holdBfdSessions(state, context)
        return state
      case "bgp-report":
        reportFrrError(state, message.problem, context)
        context.send(state.config.reports, { kind: "sessions", sessions: message.sessions })
        if (state.config.history !== undefined) context.send(state.config.history, message)
        return scheduleWrite(
          publishBfdSessions(
            {
              ...state,
              bgp: message,
              routerAddresses: addRouterAddresses(state.routerAddresses, message.sessions),
            },
            context,
          ),
          context,
        )
      case "bfd-report":
        if (state.config.history !== undefined) context.send(state.config.history, message)
        return scheduleWrite(publishBfdStates({ ...state, bfd: message }, context), context)
      case "write-session-states":
        return writeSessionStates(state)
      case "reports-started":
        sendFullState(state, state.config.reports, context)
        if (state.bgp !== undefined)
          context.send(state.config.reports, { kind: "sessions", sessions: state.bgp.sessions })
        return state
      case "status":
        context.send(message.replyTo, buildStatus(state))
        return state
    }
  },
}

function advertise(state: PeersState, { update }: RoutesUpdate, context: ActorContext<Message>): PeersState {
  const { advertised, desired } = state
  const before = advertised.header
  const restored = before === undefined ? [...desired.entries.keys()] : []
  const previous = advertised.apply(update, context)
  const settings = advertised.header
  if (previous === undefined || settings === undefined) return state
  for (const prefix of [...restored, ...previous.keys()]) desired.set(prefix, advertised.entries.get(prefix))
  return publishPeers(settings === before ? state : resolve(state, context), context)
}

/** Finds this node's values for its peers, and schedules the next scan if one depends on a route or an address. */
function resolve(state: PeersState, context: ActorContext<Message>): PeersState {
  const { advertised, desired, bgp } = state
  if (advertised.header === undefined) return state
  const { peers, labels } = advertised.header
  const own = peers.filter(({ nodeSelectors }) => selectorsAllow(nodeSelectors, labels))
  if (own.some(dependsOnHost)) context.timers.set("scan-host", hostScanMs, { kind: "scan-host" })
  // After a restart of this actor, the sessions go on before their first report arrives.
  const isUp = (peer: string) =>
    bgp?.sessions.some(({ name, state }) => name === peer && state === "established") ?? true
  const last = new Map(desired.header?.map((peer) => [peer.name, { ...peer, isUp: isUp(peer.name) }]))
  return { ...state, resolved: resolvePeers(own, readHostFacts(own, context.environment.host), last) }
}

function publishPeers(state: PeersState, context: ActorContext<Message>): PeersState {
  const { advertised, desired, config, resolved } = state
  const settings = advertised.header
  if (settings === undefined || resolved === undefined) return state
  const before = desired.header
  const peers = selectDesiredPeers({ ...settings, peers: resolved }, config.nodeName, config.secrets)
  publish(state, desired.commit(peers), context)
  if (desired.header === before) return publishBfdSessions(state, context)
  for (const change of diffPeers(before ?? [], peers, settings.configured)) logPeerChange(context.log, change)
  publishThreadDemand(state, context)
  return publishBfdSessions(scheduleWrite(state, context), context)
}

function publish(
  { config, running }: PeersState,
  update: PeersUpdate["update"] | undefined,
  context: ActorContext<Message>,
): void {
  if (update === undefined) return
  const message: PeersUpdate = { kind: "peers-update", update }
  if (running.has("bgp")) context.send(config.bgp, message)
  context.send(config.reports, message)
  context.send(config.stateHolder, message)
}

function sendFullState({ desired }: PeersState, to: ActorRef<PeersUpdate>, context: ActorContext<Message>): void {
  const update = desired.fullUpdate()
  if (update !== undefined) context.send(to, { kind: "peers-update", update })
}

function publishThreadDemand({ config, desired, bfdSessions }: PeersState, context: ActorContext<Message>): void {
  const hasPeers = (desired.header?.length ?? 0) > 0
  context.send(
    config.stateHolder,
    omitUndefined({ kind: "bgp-needed", hasPeers, usesBfd: bfdSessions && bfdSessions.size > 0 }),
  )
}

/** Sends the desired sessions to the BFD thread if they changed. */
function publishBfdSessions(state: PeersState, context: ActorContext<Message>): PeersState {
  const { routerAddresses, config, running, resolved } = state
  const advertised = state.advertised.header
  if (advertised === undefined || resolved === undefined) return state
  const bfdSessions = selectBfdSessions(resolved, advertised.labels, routerAddresses)
  if (isDeepStrictEqual(bfdSessions, state.bfdSessions)) return state
  const next = { ...state, bfdSessions }
  if (running.has("bfd")) context.send(config.bfd, { kind: "sessions", sessions: listBfdSessions(bfdSessions) })
  publishThreadDemand(next, context)
  return publishBfdStates(next, context)
}

/** Sends the BFD states to the BGP thread if they changed. */
function publishBfdStates(state: PeersState, context: ActorContext<Message>): PeersState {
  const paths = mapBfdPathStates(state.bfdSessions ?? new Map(), state.bfd)
  if (isDeepStrictEqual(paths, state.paths)) return state
  if (state.running.has("bgp")) context.send(state.config.bgp, { kind: "bfd-states", states: paths })
  return { ...state, paths }
}

/** Subscribes to the BGP or BFD thread after it has started or restarted, and sends the thread its full desired state. */
function onThreadStarted(state: PeersState, thread: PeeringThreadName, context: ActorContext<Message>): PeersState {
  const { config, paths, bfdSessions } = state
  if (thread === "bfd") {
    context.watch(config.bfd, () => ({ kind: "bfd-exited" }))
    if (bfdSessions !== undefined) {
      const sessions = listBfdSessions(bfdSessions)
      context.send(config.bfd, omitUndefined({ kind: "sessions", sessions, lastReports: state.bfd?.sessions }))
    }
    // This comes last, because a report without the sessions would replace what they resume from.
    context.send(config.bfd, { kind: "subscribe", subscriber: context.self })
    return state
  }
  context.send(config.bgp, { kind: "subscribe", subscriber: context.self })
  sendFullState(state, config.bgp, context)
  if (Object.keys(paths).length > 0) context.send(config.bgp, { kind: "bfd-states", states: paths })
  return state
}

/** Keeps the routers from timing out while the BFD thread restarts. */
function holdBfdSessions({ bfd, bfdSessions = new Map() }: PeersState, context: ActorContext<Message>): void {
  const reports = new Map(bfd?.sessions.map((report) => [report.key, report]))
  for (const desired of listBfdSessions(bfdSessions)) {
    const report = reports.get(toBfdSessionKey(desired))
    if (report !== undefined) void sendHoldPacket(context.environment, desired, report)
  }
}

/** Logs a new or resolved FRR error and records it in the ConfigurationState. A new error also emits an Event. */
function reportFrrError(
  { config, bgp }: PeersState,
  problem: string | undefined,
  context: ActorContext<Message>,
): void {
  if (problem === bgp?.problem) return
  const { api, nodeName } = config
  const report = { component: "speaker", nodeName, source: "frr" } as const
  if (problem === undefined) {
    context.log.info("FRR applied the configuration", { op: "reload" })
    api.reportConfiguration({ ...report, condition: { status: "True", reason: "Reconciled", message: "" } })
    return
  }
  context.log.error("FRR did not apply the configuration", { op: "reload", error: problem })
  const message = `configuration error: ${problem}`
  api.reportConfiguration({ ...report, condition: { status: "False", reason: "ConfigurationError", message } })
  api.recordNodeEvent({
    node: nodeName,
    type: "Warning",
    reason: "frrConfigurationRefused",
    message: problem,
    component: "metallb-speaker",
  })
}

function hasAllRoutes(peer: string, report: BgpReport | undefined): boolean {
  const session = report?.sessions.find(({ name }) => name === peer)
  if (session?.state !== "established") return false
  return session.prefixesSent + (session.prefixesRefused ?? 0) >= session.prefixesDesired
}

const buildStatus = ({ bgp, bfd, desired }: PeersState): PeersStatus =>
  omitUndefined({
    sessions: bgp?.sessions ?? [],
    awaitedPeers: desired.header?.flatMap(({ name, session }) =>
      session.unresolved !== undefined || hasAllRoutes(name, bgp) ? [] : name,
    ),
    bfd: bfd?.sessions ?? [],
    bfdDropped: bfd?.dropped,
    listeners: bgp?.listeners,
    kernel: bgp?.kernel,
    problem: bgp?.problem,
  })

/**
 * The delay before BGPSessionState objects are written after a BGP session goes up or down, or its BFD status changes. Other
 * changes wait for `longWriteDelayMs`.
 */
const shortWriteDelayMs = 1_000
const longWriteDelayMs = 10_000

/** Schedules a write of the BGPSessionState objects if they have changed. Does nothing until the desired BGP peers are known. */
function scheduleWrite(state: PeersState, context: ActorContext<Message>): PeersState {
  const states = computeSessionStates(state)
  const { written, writeInMs } = state
  if (states === undefined || isDeepStrictEqual(states, written)) return state
  const inMs =
    written !== undefined && isDeepStrictEqual(summarizeSessionStates(states), summarizeSessionStates(written))
      ? longWriteDelayMs
      : shortWriteDelayMs
  if (writeInMs !== undefined && writeInMs <= inMs) return state
  context.timers.set("write-session-states", inMs, { kind: "write-session-states" })
  return { ...state, writeInMs: inMs }
}

const computeSessionStates = ({
  desired: { header: peers },
  bgp,
  bfdSessions,
  bfd,
}: PeersState): SessionStates | undefined =>
  peers && buildSessionStates(peers, bgp?.sessions ?? [], bfdSessions, bfd?.sessions ?? [])

function writeSessionStates(state: PeersState): PeersState {
  const sessions = computeSessionStates(state)
  const { api, nodeName } = state.config
  if (sessions !== undefined) api.setDesiredSessionStates({ nodeName, sessions })
  return { ...state, written: sessions, writeInMs: undefined }
}
