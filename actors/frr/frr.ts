import { isDeepStrictEqual } from "node:util"
import type { FrrHost, FrrSeen } from "../../config/frr-host.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { FrrConfiguration } from "../../protocols/frr/configuration.ts"
import type { BgpCommand, BgpReport, DesiredPeer, RoutesReport } from "../session/messages.ts"
import { leavingRouters, toldToFrr } from "./neighbours.ts"
import { announcedOf, type KnownSessions, sessionReports, sessionsAfter } from "./sessions.ts"
import { PeerTable } from "../session/peer-table.ts"

export interface FrrConfig {
  readonly host: FrrHost
}

type Message =
  | BgpCommand
  | { readonly kind: "seen"; readonly seen: FrrSeen }
  | { readonly kind: "report-due" }
  | { readonly kind: "routers-left" }

interface FrrState {
  readonly host: FrrHost
  readonly stop: () => void
  /** Undefined: not told yet. */
  readonly peers: readonly DesiredPeer[] | undefined
  readonly table: PeerTable
  /** There was a peer since the speaker began, as far as this actor knows. */
  readonly configured: boolean
  /** With routers that are about to go. */
  readonly told: FrrConfiguration
  readonly leftOut: ReadonlyMap<string, string>
  readonly seen: FrrSeen
  readonly known: KnownSessions
  readonly subscriber: ActorRef<BgpReport> | undefined
  readonly reported: BgpReport | undefined
  readonly lastReportMs: number
  readonly ended: boolean
}

const reportEveryMs = 100
/** Longer than frr-k8s and FRR's reload take together. */
const leaveWithinMs = 60_000
const nothingTold: FrrConfiguration = { routers: [], bfdProfiles: [] }
const nothingSeen: FrrSeen = { sessions: new Map(), announced: new Set() }

/**
 * The backend that leaves BGP to FRR. It keeps the contract of `../session/README.md` as far as FRR allows. When the speaker
 * ends, FRR goes on: its routes stay while a new speaker starts.
 */
export const frrActor: Actor<FrrConfig, FrrState, Message> = {
  kind: "frr",
  start({ host }, context) {
    const following = host.follow((seen) => context.send(context.self, { kind: "seen", seen }))
    return {
      host,
      stop: () => following.stop(),
      peers: undefined,
      table: new PeerTable(),
      configured: false,
      told: nothingTold,
      leftOut: new Map(),
      seen: nothingSeen,
      known: new Map(),
      subscriber: undefined,
      reported: undefined,
      lastReportMs: Number.NEGATIVE_INFINITY,
      ended: false,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "peers":
      case "peers-update": {
        const peers = message.kind === "peers" ? message.peers : state.table.apply(message, context)
        return state.ended || peers === undefined ? state : want(state, peers, context)
      }
      case "seen":
        return noticed({ ...state, seen: message.seen }, context)
      case "paths":
        // FRR watches the paths itself.
        return state
      case "subscribe":
        return publish({ ...state, subscriber: message.subscriber, reported: undefined }, context)
      case "report-due":
        return publish(state, context)
      case "routers-left":
        return state.ended ? state : want({ ...state, told: nothingTold }, state.peers ?? [], context)
      case "routes":
        context.send(message.replyTo, routesOf(state, message.name))
        return state
      case "shutdown":
        context.send(message.replyTo, { kind: "shut-down" })
        return { ...state, ended: true }
    }
  },
  stop: (state) => state.stop(),
}

function want(state: FrrState, peers: readonly DesiredPeer[], context: Context<Message>): FrrState {
  const { configuration, leftOut } = toldToFrr(peers)
  for (const [name, why] of leftOut)
    if (state.leftOut.get(name) !== why)
      context.log.error("failed to create BGP session", { op: "connect", name, error: why })
  const configured = state.configured || peers.length > 0
  const leaving = leavingRouters(state.told, configuration)
  if (leaving.length > 0) context.timers.set("leave", leaveWithinMs, { kind: "routers-left" })
  const told = { ...configuration, routers: [...configuration.routers, ...leaving] }
  state.host.desire(configured ? told : undefined)
  return noticed({ ...state, peers, told, leftOut, configured }, context)
}

function noticed(state: FrrState, context: Context<Message>): FrrState {
  const { peers = [], seen, leftOut, known: before } = state
  const known = sessionsAfter(before, peers, seen, leftOut, context.environment.clock.wallMs())
  for (const { name, session } of peers) {
    const [was, is] = [before.get(name)?.state, known.get(name)?.state]
    const fields = { peer: session.address, localASN: session.myASN, peerASN: session.peerASN }
    if (is === "established" && was !== is)
      context.log.info("BGP session established", { event: "sessionUp", ...fields })
    if (was === "established" && was !== is) {
      const error = known.get(name)?.lastError
      context.log.warn("BGP session down", omitUndefined({ event: "sessionDown", ...fields, error }))
    }
  }
  return reportSoon({ ...state, known }, context)
}

function reportSoon(state: FrrState, context: Context<Message>): FrrState {
  const waitMs = state.lastReportMs + reportEveryMs - context.environment.clock.monotonicMs()
  if (waitMs <= 0) return publish(state, context)
  context.timers.set("report", waitMs, { kind: "report-due" })
  return state
}

function publish(state: FrrState, context: Context<Message>): FrrState {
  const { subscriber, peers = [], known, seen, reported } = state
  if (subscriber === undefined) return state
  const report: BgpReport = {
    kind: "bgp-report",
    sessions: sessionReports(peers, known, seen),
    ...(seen.problem !== undefined && { problem: withoutPasswords(seen.problem, peers) }),
  }
  if (isDeepStrictEqual(report, reported)) return state
  context.send(subscriber, report)
  return { ...state, reported: report, lastReportMs: context.environment.clock.monotonicMs() }
}

/** Others wrote the text, and may have quoted what they were given. */
function withoutPasswords(text: string, peers: readonly DesiredPeer[]): string {
  const passwords = peers.flatMap(({ session: { password } }) => (password ? [password] : []))
  return passwords.reduce((all, password) => all.replaceAll(password, "<redacted>"), text)
}

/** FRR is not asked route by route: what it announces is sent while the session is established. */
function routesOf({ peers = [], known, seen }: FrrState, name: string): RoutesReport {
  const peer = peers.find((one) => one.name === name)
  const up = known.get(name)?.state === "established"
  const sent = peer === undefined || !up ? [] : announcedOf(peer, seen)
  return {
    kind: "routes-report",
    nextHops: {},
    groups: (peer?.routes ?? []).map(({ prefixes, ...attributes }, i) => {
      const there = new Set(sent[i]?.prefixes)
      return { ...attributes, sent: [...there], waiting: prefixes.filter((prefix) => !there.has(prefix)) }
    }),
    refused: [],
  }
}
