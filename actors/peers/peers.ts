import { isDeepStrictEqual } from "node:util"
import type { ClusterApi } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { DesiredState, Replica, versionCheckMs } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BfdCommand, BfdReport } from "../bfd/messages.ts"
import type { HistoryCommand } from "../history/messages.ts"
import type { ReportsCommand } from "../reports/messages.ts"
import type { BgpCommand, BgpReport, Paths, PeerList, PeersUpdate, PrefixRoutes } from "../session/messages.ts"
import {
  bfdSessionsOf,
  type FoundRouters,
  foundRouters,
  pathsOf,
  type WatchedPaths,
  watchedPaths,
} from "./bfd-paths.ts"
import { logPeerChange, peerChanges } from "./changes.ts"
import type { Advertise, BgpSettings, BgpThread, Needed, PeersCommand, PeersStatus } from "./messages.ts"
import { desiredPeers, type Secrets } from "./sessions.ts"
import { gist, type Sessions, sessionStates } from "./session-states.ts"

export interface PeersConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "desiredSessionStates" | "reportConfiguration" | "recordNodeEvent">
  readonly bgp: ActorRef<BgpCommand>
  readonly bfd: ActorRef<BfdCommand>
  readonly reports: ActorRef<ReportsCommand>
  /** Absent: nobody writes down what happened. */
  readonly history?: ActorRef<HistoryCommand>
  /** Starts and ends the threads, and keeps what the BGP thread was told for the next incarnation of this actor. */
  readonly keeper: ActorRef<Needed | PeersUpdate>
  readonly secrets?: Secrets
}

type Message = PeersCommand | { readonly kind: "write-session-states" | "check-versions" }

interface PeersState {
  readonly config: PeersConfig
  readonly running: ReadonlySet<BgpThread>
  readonly advertised: Replica<BgpSettings, string, PrefixRoutes>
  /** The desired state of the BGP thread. */
  readonly desired: DesiredState<PeerList, string, PrefixRoutes>
  /** Undefined: the announcer has said nothing yet, and the BFD thread goes on with what it does. */
  readonly watched: WatchedPaths | undefined
  readonly found: FoundRouters
  readonly paths: Paths
  readonly bgp: BgpReport | undefined
  readonly bfd: BfdReport | undefined
  /** What the API edge was given last, and how soon it is to be given more. */
  readonly written: Sessions | undefined
  readonly writeInMs: number | undefined
}

/**
 * What BGP peers are told: sessions, routes, and the paths that BFD watches. It lives apart from the announcer, so that
 * trouble with BGP delays no layer 2 fail-over.
 */
export const peersActor: Actor<PeersConfig, PeersState, Message> = {
  kind: "peers",
  start(config, context) {
    context.timers.every("check-versions", versionCheckMs, { kind: "check-versions" })
    return {
      config,
      running: new Set(),
      advertised: new Replica(),
      desired: new DesiredState(context.self, "peers"),
      watched: undefined,
      found: new Map(),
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
      case "last-told":
        if (state.desired.isPublished) return state
        state.desired.restore(message.saved)
        publish(state, state.desired.commit(message.saved.header), context)
        tellNeeded(state, context)
        return writeSoon(state, context)
      case "resync":
        publish(state, state.desired.fullUpdate(), context)
        return state
      case "check-versions":
        publish(state, state.desired.versionCheck(), context)
        return state
      case "thread-started":
        return threadStarted(
          { ...state, running: new Set([...state.running, message.thread]) },
          message.thread,
          context,
        )
      case "thread-ended":
        return { ...state, running: new Set([...state.running].filter((thread) => thread !== message.thread)) }
      case "bgp-report":
        tellProblem(state, message.problem, context)
        context.send(state.config.reports, { kind: "sessions", sessions: message.sessions })
        if (state.config.history !== undefined) context.send(state.config.history, message)
        return writeSoon(
          watch({ ...state, bgp: message, found: foundRouters(state.found, message.sessions) }, context),
          context,
        )
      case "bfd-report":
        if (state.config.history !== undefined) context.send(state.config.history, message)
        return writeSoon(tellPaths({ ...state, bfd: message }, context), context)
      case "write-session-states":
        return writeSessionStates(state)
      case "reports-started":
        sendFullState(state, state.config.reports, context)
        if (state.bgp !== undefined)
          context.send(state.config.reports, { kind: "sessions", sessions: state.bgp.sessions })
        return state
      case "status":
        context.send(message.replyTo, statusOf(state))
        return state
    }
  },
}

function advertise(state: PeersState, { update }: Advertise, context: Context<Message>): PeersState {
  const { advertised, desired, config } = state
  const restored = advertised.header === undefined ? [...desired.entries.keys()] : []
  const previous = advertised.apply(update, context)
  const settings = advertised.header
  if (previous === undefined || settings === undefined) return state
  for (const prefix of [...restored, ...previous.keys()]) desired.set(prefix, advertised.entries.get(prefix))
  const before = desired.header
  const peers = desiredPeers(settings, config.nodeName, config.secrets)
  publish(state, desired.commit(peers), context)
  if (desired.header === before) return watch(state, context)
  for (const change of peerChanges(before ?? [], peers, settings.configured)) logPeerChange(context.log, change)
  tellNeeded(state, context)
  return watch(writeSoon(state, context), context)
}

function publish(
  { config, running }: PeersState,
  update: PeersUpdate["update"] | undefined,
  context: Context<Message>,
): void {
  if (update === undefined) return
  const message: PeersUpdate = { kind: "peers-update", update }
  if (running.has("bgp")) context.send(config.bgp, message)
  context.send(config.reports, message)
  context.send(config.keeper, message)
}

function sendFullState({ desired }: PeersState, to: ActorRef<PeersUpdate>, context: Context<Message>): void {
  const update = desired.fullUpdate()
  if (update !== undefined) context.send(to, { kind: "peers-update", update })
}

function tellNeeded({ config, desired, watched }: PeersState, context: Context<Message>): void {
  const hasPeers = (desired.header?.length ?? 0) > 0
  context.send(config.keeper, { kind: "bgp-needed", hasPeers, ...(watched && { bfd: watched.size > 0 }) })
}

/** Tells the BFD thread whose paths it watches, if that has changed. */
function watch(state: PeersState, context: Context<Message>): PeersState {
  const { found, config, running } = state
  const advertised = state.advertised.header
  if (advertised === undefined) return state
  const watched = watchedPaths(advertised.peers, advertised.labels, found)
  if (isDeepStrictEqual(watched, state.watched)) return state
  const next = { ...state, watched }
  if (running.has("bfd")) context.send(config.bfd, { kind: "sessions", sessions: bfdSessionsOf(watched) })
  tellNeeded(next, context)
  return tellPaths(next, context)
}

/** Tells the BGP thread how the watched paths stand, if that has changed. */
function tellPaths(state: PeersState, context: Context<Message>): PeersState {
  const paths = pathsOf(state.watched ?? new Map(), state.bfd)
  if (isDeepStrictEqual(paths, state.paths)) return state
  if (state.running.has("bgp")) context.send(state.config.bgp, { kind: "paths", paths })
  return { ...state, paths }
}

/** A new thread knows nothing: it is told everything. */
function threadStarted(state: PeersState, thread: BgpThread, context: Context<Message>): PeersState {
  const { config, paths, watched } = state
  if (thread === "bfd") {
    context.send(config.bfd, { kind: "subscribe", subscriber: context.self })
    if (watched !== undefined) context.send(config.bfd, { kind: "sessions", sessions: bfdSessionsOf(watched) })
    return state
  }
  context.send(config.bgp, { kind: "subscribe", subscriber: context.self })
  sendFullState(state, config.bgp, context)
  if (Object.keys(paths).length > 0) context.send(config.bgp, { kind: "paths", paths })
  return state
}

/** That FRR does not do what it is told is said where people look, once for as long as it is so. */
function tellProblem({ config, bgp }: PeersState, problem: string | undefined, context: Context<Message>): void {
  if (problem === bgp?.problem) return
  const { api, nodeName } = config
  const report = { component: "speaker", nodeName, about: "frr" } as const
  if (problem === undefined) {
    context.log.info("FRR does again what it is told", { op: "reload" })
    api.reportConfiguration({ ...report, condition: { status: "True", reason: "Reconciled", message: "" } })
    return
  }
  context.log.error("FRR does not do what it is told", { op: "reload", error: problem })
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

const statusOf = ({ bgp, bfd }: PeersState): PeersStatus =>
  omitUndefined({
    sessions: bgp?.sessions ?? [],
    bfd: bfd?.sessions ?? [],
    bfdDropped: bfd?.dropped,
    listeners: bgp?.listeners,
    kernel: bgp?.kernel,
    problem: bgp?.problem,
  })

/** That a session came up or was lost is written soon. Its tries to connect come and go: they are written now and then. */
const soonMs = 1_000
const laterMs = 10_000

/** Nothing is written before it is known which sessions there are. */
function writeSoon(state: PeersState, context: Context<Message>): PeersState {
  const states = statesOf(state)
  const { written, writeInMs } = state
  if (states === undefined || isDeepStrictEqual(states, written)) return state
  const inMs = written !== undefined && isDeepStrictEqual(gist(states), gist(written)) ? laterMs : soonMs
  if (writeInMs !== undefined && writeInMs <= inMs) return state
  context.timers.set("write-session-states", inMs, { kind: "write-session-states" })
  return { ...state, writeInMs: inMs }
}

const statesOf = ({ desired: { header: peers }, bgp, watched, bfd }: PeersState): Sessions | undefined =>
  peers && sessionStates(peers, bgp?.sessions ?? [], watched, bfd?.sessions ?? [])

function writeSessionStates(state: PeersState): PeersState {
  const sessions = statesOf(state)
  const { api, nodeName } = state.config
  if (sessions !== undefined) api.desiredSessionStates({ nodeName, sessions })
  return { ...state, written: sessions, writeInMs: undefined }
}
