import { isDeepStrictEqual } from "node:util"
import type { EndpointFacts, ServiceKey } from "../../config/facts.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { versionCheckMs } from "../../supervision/desired-state.ts"
import { setOrDelete } from "../../common/collections.ts"
import { isLocal } from "../../decisions/announcement/endpoints.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { ApiMessage } from "../api.ts"
import type { Layer2Happened, Layer2Report } from "../layer2/messages.ts"
import { aboutService } from "./about-service.ts"
import { logVerdict, tryFacts, withFacts } from "./configuration.ts"
import { drainStatusOf } from "./drain-status.ts"
import { allToDecide, noteDecided, noteHandedOver } from "./drain.ts"
import { decideAll, decided, decideOne, evaluateDue, renewView, serviceChanged, serviceStarted } from "./evaluate.ts"
import { announcementsOf, noteEndpoints, withNode, withOnlyTold } from "./facts.ts"
import { missingToJoin } from "./joining.ts"
import { noteTakeover, withReport } from "./layer2-table.ts"
import { hear, type Membership, settle, withContested, withMembership } from "./members.ts"
import { type AnnouncerState, beginning } from "./state.ts"
import { metricsOf, statusOf } from "./status.ts"
import { claimTakenAfterMs } from "./sticky-claims.ts"
import {
  claimWhatIsHeld,
  flush,
  flushSoon,
  handOver,
  introduceOurselves,
  listenToLayer2,
  reportNeighbours,
  reportServices,
  resend,
  sourcesOf,
  tellLayer2Again,
  tellWitness,
  threadStarted,
  topics,
} from "./tell.ts"
import type { AnnouncerConfig, Message } from "./wiring.ts"
import { withYielded, logYielded } from "./witness.ts"
import { countEndpoints } from "./young-endpoints.ts"

/**
 *     API actor ── facts ──►┌───────────┐── evaluate ──►┌─────────┐ one per Service,
 *     gossip ── members ───►│ announcer │◄── decided ───│ service │ below this actor
 *     threads ── reports ──►└───────────┘               └─────────┘
 *                            │  addresses ────────► layer 2 thread
 *                            │  prefixes ─────────► ../peers
 *                            └─ Services ─────────► ../reports
 *
 * When facts change, Services have to be decided anew, and then the threads are told. The announcer asks itself for either
 * by a message of its own (`evaluate-due`, `flush`). So it first hears everything that waits in its mailbox, and decides
 * and tells once for all of it. Recipients get only the keys that changed (`supervision/desired-state.ts`).
 */
export const announcerActor: Actor<AnnouncerConfig, AnnouncerState, Message> = {
  kind: "announcer",
  supervision: {
    strategy: "one_for_one",
    // A Service whose actor dies again and again must not take the others' announcements with it.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 10, maxMs: 5_000, jitter: 0.2 },
  },
  start(config, context) {
    if (config.gossip !== undefined) {
      context.send(config.gossip, { kind: "subscribe", subscriber: context.self })
      context.timers.set("joining", sayWhyAfterMs, { kind: "joining-due" })
    }
    listenToLayer2(config, context)
    if (config.witness !== undefined) context.send(config.witness.ref, { kind: "subscribe", subscriber: context.self })
    context.timers.every("check-versions", versionCheckMs, { kind: "check-versions" })
    return beginning(config, context)
  },
  receive(state, message, context) {
    const before = { ...state }
    handle(state, message, context)
    notice(before, state, context)
    return state
  },
}

/**
 * The one place that notices change. A part of the state in which `handle` has changed something is another object than
 * before. Then whatever is made of the parts is made anew, and whoever needs it is told if it says anything else.
 */
function notice(before: AnnouncerState, state: AnnouncerState, context: Context<Message>): void {
  const isChanged = !isSame(before, state)
  if (isChanged) {
    renewView(state, context)
    joinWhenReady(state, context)
    if (!isSame(sourcesOf(before), sourcesOf(state))) {
      state.pending.untold = true
      // With another view the affected Services are decided first, and then the threads are told.
      if (state.view === before.view) flushSoon(state, context)
    }
  }
  if (state.drain.waitingFor?.size === 0) handOver(state, context)
  else if (!isChanged) return
  introduceOurselves(state, context)
  reportNeighbours(state, context)
}

const isSame = <Parts extends object>(a: Parts, b: Parts): boolean =>
  (Object.keys(a) as (keyof Parts)[]).every((part) => a[part] === b[part])

/** Stores the endpoints of a Service. New ones wait only if all speakers make them wait; see `young-endpoints.ts`. */
function hearEndpoints(state: AnnouncerState, key: ServiceKey, all: EndpointFacts, context: Context<Message>): void {
  const { facts, view } = state
  const { service } = facts.records.get(key) ?? {}
  const mayWait = facts.synced && view?.standings === true && service !== undefined && isLocal(service)
  const before = { counted: facts.endpoints.get(key), young: facts.young.get(key) }
  const nowMs = context.environment.clock.monotonicMs()
  const { counted, young } = mayWait ? countEndpoints(all, before, nowMs) : { counted: all, young: undefined }
  setOrDelete(facts.young, key, young)
  if (young !== undefined)
    context.timers.set(`endpoints:${key}`, Math.ceil(young.dueMs - nowMs), { kind: "endpoints-due", key })
  noteEndpoints(facts, key, counted)
  decideOne(state, key, context)
}

function handle(state: AnnouncerState, message: Message, context: Context<Message>): void {
  const { config, facts, drain } = state
  switch (message.kind) {
    case "service":
      facts.updates++
      return serviceChanged(state, message.key, message.service, context)
    case "endpoints":
      facts.updates++
      return hearEndpoints(state, message.key, message.endpoints, context)
    case "endpoints-due": {
      const young = facts.young.get(message.key)
      if (young !== undefined) hearEndpoints(state, message.key, young.all, context)
      return
    }
    case "node":
      facts.updates++
      state.facts = withNode(facts, message.name, message.node)
      return
    case "configuration":
      facts.updates++
      state.configuration = withFacts(state.configuration, message.facts)
      if (facts.synced) configure(state, context)
      return
    case "speaker-pods":
      return speakersChanged(
        state,
        message.pods.map(({ podIP }) => podIP),
        context,
      )
    case "service-reports":
    case "silent-nodes":
      return // for the controller
    case "synced":
      return synced(state, message, context)
    case "connection":
      state.facts = { ...facts, connection: { connected: message.connected, reason: message.reason } }
      return
    case "api-gone":
      state.facts = { ...facts, endpointsTold: new Set() }
      return
    case "members": {
      const { membership, speakerAddresses } = state.members
      return membershipChanged(state, hear(membership, message.members, speakerAddresses), context)
    }
    case "settle":
      return membershipChanged(state, settle(state.members.membership), context)
    case "joining-due":
      return sayWhyNotJoined(state, message.said, context)
    case "layer2-report":
      return layer2Reported(state, message, context)
    case "witness-report":
      state.witness = { ...state.witness, report: message }
      return yieldToWitness(state, context)
    case "layer2-happened":
      return happened(state, message, context)
    case "witness-due":
      return yieldToWitness(state, context)
    case "reports-due":
      state.pending.tellPeopleByMs = undefined
      return reportServices(state, context)
    case "claims-due":
      return claimWhatIsHeld(state, context)
    case "thread-started":
      return threadStarted(state, message.thread, context)
    case "peers-started":
      return resend(state, "routes", "fullUpdate", context)
    case "resync":
      return resend(state, message.topic, "fullUpdate", context)
    case "check-versions":
      for (const topic of topics) resend(state, topic, "versionCheck", context)
      return
    case "reports-started":
      if (state.neighbours !== undefined) context.send(config.reports, state.neighbours)
      return resend(state, "services", "fullUpdate", context)
    case "last-valid": {
      const { configuration } = state
      if (configuration.snapshot === undefined) state.configuration = { ...configuration, snapshot: message.snapshot }
      return
    }
    case "last-told":
      if (message.saved !== undefined && !state.layer2.table.isPublished) state.layer2.table.restore(message.saved)
      if (state.layer2.waits) tellLayer2Again(state, context)
      return
    case "service-started":
      if (serviceStarted(state, message.key, context)) flushSoon(state, context)
      return
    case "evaluate-due":
      // Otherwise the first decision flushes, behind all others that are already on their way.
      if (!evaluateDue(state, context)) flushSoon(state, context)
      return
    case "decided":
      decided(state, message, context)
      noteDecided(drain, message)
      return flushSoon(state, context)
    case "flush":
      flush(state, context)
      if (state.configuration.refusedFor !== undefined) configure(state, context)
      return
    case "drain":
      if (message.drained === drain.drained) return
      context.log.info(message.drained ? "draining: this node hands over its addresses" : "no longer drained", {
        event: message.drained ? "drain" : "undrain",
        node: config.nodeName,
      })
      state.drain = { ...drain, drained: message.drained, waitingFor: allToDecide(facts.records, canDecide(state)) }
      return
    case "drain-status":
      return context.send(message.replyTo, drainStatusOf(state, message.bgp, context.environment.clock.monotonicMs()))
    case "leave": {
      const { replyTo } = message
      const waitingFor = drain.leaving ? drain.waitingFor : allToDecide(facts.records, canDecide(state))
      state.drain = { ...drain, leaving: true, replyTo, waitingFor: waitingFor ?? new Set() }
      return
    }
    case "about-service":
      return context.send(message.replyTo, aboutService(facts, state.members.byName, message.key))
    case "status":
      return context.send(message.replyTo, statusOf(state, message.bgp, message.query))
    case "metrics":
      return context.send(message.replyTo, metricsOf(state, message.bgp))
  }
}

const canDecide = ({ facts, view }: AnnouncerState): boolean => facts.synced && view !== undefined

/** Everything was told: what is known beyond it is gone. */
function synced(state: AnnouncerState, told: ApiMessage & { kind: "synced" }, context: Context<Message>): void {
  for (const key of state.facts.records.keys())
    if (!told.services.has(key)) serviceChanged(state, key, undefined, context)
  state.facts = withOnlyTold(state.facts, told)
  // Nobody looks for speaker Pods here.
  if (state.members.speakerAddresses === undefined) speakersChanged(state, [], context)
  configure(state, context)
  decideAll(state, context)
}

/** Brings the newest resources into force, if they may; called again when what stood against it may have gone. */
function configure(state: AnnouncerState, context: Context<Message>): void {
  const { config, configuration, facts } = state
  if (configuration.facts === undefined) return
  const { nodeName } = config
  const { next, verdict } = tryFacts(configuration, configuration.facts, config, announcementsOf(facts.records))
  state.configuration = next
  logVerdict(verdict, configuration, context.log)
  if (verdict.kind === "accepted") context.send(config.keeper, verdict)
  const { reported: condition } = next
  if (condition === undefined) return
  const isNews = condition !== configuration.reported
  if (config.history !== undefined && (isNews || verdict.kind === "accepted"))
    context.send(config.history, { kind: "configuration-judged", atMs: context.environment.clock.wallMs(), condition })
  if (!isNews) return
  config.api.reportConfiguration({ component: "speaker", nodeName, condition })
}

function speakersChanged(state: AnnouncerState, podIPs: readonly string[], context: Context<Message>): void {
  const addresses = [...new Set(podIPs)].filter((address) => address !== "").sort()
  if (isDeepStrictEqual(addresses, state.members.speakerAddresses)) return
  state.members = { ...state.members, speakerAddresses: addresses }
  const { membership } = state.members
  if (membership.heard !== undefined) membershipChanged(state, hear(membership, membership.heard, addresses), context)
}

/**
 * This node joins the other speakers last: when it knows all Services and has a valid configuration, so that it can announce
 * at once. The others leave an address to a member that comes before them, whether that one announces it or not.
 */
function joinWhenReady(state: AnnouncerState, context: Context<Message>): void {
  const { config, members } = state
  const { speakerAddresses, joined, membership } = members
  if (config.gossip === undefined || speakerAddresses === undefined || speakerAddresses === joined) return
  if (joined === undefined && !canDecide(state)) return
  state.members = { ...members, joined: speakerAddresses }
  context.send(config.gossip, { kind: "peers", addresses: speakerAddresses })
  if (membership.heard !== undefined && !membership.settled) settleLater(state, context)
}

/** A node with little CPU time needs some seconds to start. */
const sayWhyAfterMs = 10_000

/** Tells the log what this node waits for, once for each reason, until it has joined all other speakers. */
function sayWhyNotJoined(state: AnnouncerState, said: string | undefined, { log, timers }: Context<Message>): void {
  const missing = missingToJoin(state)
  if (missing === undefined) return
  if (missing !== said) log.warn(`not all speakers are joined yet: waiting for ${missing}`, { op: "memberDiscovery" })
  timers.set("joining", sayWhyAfterMs, { kind: "joining-due", said: missing })
}

/** Before it has joined its peers gossip cannot know who is alive. */
function settleLater({ members, config }: AnnouncerState, context: Context<Message>): void {
  if (members.joined !== undefined) context.timers.set("settle", config.settleMs, { kind: "settle" })
}

function membershipChanged(state: AnnouncerState, membership: Membership, context: Context<Message>): void {
  const { members, facts, config } = state
  state.members = withMembership(members, membership, facts.nodes, config.nodeName)
  if (membership.settled) context.timers.cancel("settle")
  else if (members.membership.heard === undefined) settleLater(state, context)
  yieldToWitness(state, context)
}

/** Whenever the witness or gossip has news. */
function yieldToWitness(state: AnnouncerState, { environment, timers, log }: Context<Message>): void {
  const { config, members, witness } = state
  if (config.witness === undefined || witness.report === undefined) return
  const nowMs = environment.clock.monotonicMs()
  const by = { self: config.nodeName, onSplit: config.witness.onSplit, members: members.byName }
  const { next, dueMs } = withYielded(witness, by, nowMs)
  state.witness = next
  for (const text of next.yielded.symmetricDifference(witness.yielded)) {
    const ip = parseIp(text)
    if (ip !== undefined) state.pending.addresses.add(ip)
  }
  if (dueMs === Number.POSITIVE_INFINITY) timers.cancel("witness")
  else timers.set("witness", dueMs - nowMs, { kind: "witness-due" })
  logYielded(witness, next, log)
}

function layer2Reported(state: AnnouncerState, report: Layer2Report, context: Context<Message>): void {
  const known = state.layer2.report
  state.layer2 = withReport(state.layer2, report, context.environment.clock.monotonicMs())
  if (!isDeepStrictEqual(known?.wire, report.wire)) claimWhatIsHeld(state, context)
  tellWitness(state, context)
}

function happened(state: AnnouncerState, message: Layer2Happened, context: Context<Message>): void {
  const { config, drain, layer2, members } = state
  const nowMs = context.environment.clock.monotonicMs()
  context.send(config.reports, message)
  if (config.history !== undefined) context.send(config.history, message)
  noteHandedOver(drain, message)
  noteTakeover(layer2, message, nowMs)
  const { what } = message.happening
  if (what === "taken-over" || what === "yielded") {
    context.timers.set("claims", claimTakenAfterMs, { kind: "claims-due" })
  }
  if (config.gossip === undefined) return
  const { next, askFor } = withContested(members, message, nowMs)
  state.members = next
  if (askFor !== undefined) context.send(config.gossip, { kind: "sync", name: askFor })
}
