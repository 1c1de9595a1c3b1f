import { isDeepStrictEqual } from "node:util"
import type { Context } from "../../supervision/actor.ts"
import type { Advertise } from "../peers/messages.ts"
import { isHandedOver, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { noteHandOvers, preparedBy } from "./drain.ts"
import { type Announcements, announcementsOf, type ServiceRecord } from "./facts.ts"
import { type Table, tableAgain, tableOf } from "./layer2-table.ts"
import { unsettled } from "./members.ts"
import type { Pending } from "./pending.ts"
import { knownServices, neighboursOf } from "./report.ts"
import type { AnnouncerState } from "./state.ts"
import { claimsOf, markOfOurs } from "./sticky-claims.ts"
import type { AnnouncerConfig, Message } from "./wiring.ts"
import { announcedTo } from "./witness.ts"

/** Behind whatever is in the mailbox already. */
export function flushSoon({ pending }: AnnouncerState, context: Context<Message>): void {
  if (pending.flushing || !pending.untold || pending.undecided.size > 0) return
  pending.flushing = true
  context.send(context.self, { kind: "flush" })
}

/** Tells the threads what was decided: each the whole, and only if the whole differs from what it was told before. */
export function flush(state: AnnouncerState, context: Context<Message>): void {
  const { pending, config } = state
  pending.flushing = false
  if (pending.undecided.size > 0) return
  const sources = sourcesOf(state)
  const announcements = announcementsOf(state.facts.records)
  const table = wantedTable(state, sources, announcements)
  if (table !== undefined && !isDeepStrictEqual(table, state.layer2.table)) {
    noteHandOvers(state.drain, state.layer2.table, table, context.environment.clock.monotonicMs())
    state.layer2 = { ...state.layer2, table }
    context.send(config.layer2, { kind: "table", ...table })
    context.send(config.keeper, { kind: "told", table })
  }
  const routes = wantedRoutes(state, sources, announcements)
  if (routes !== undefined) {
    state.advertised = routes
    context.send(config.peers, routes)
  }
  pending.untold = table === undefined || state.advertised === undefined
  claimWhatIsHeld(state, context)
  tellWitness(state, context)
  tellPeopleSoon(pending, context)
}

/** People may hear of a change late, so that a burst of changes is told once. In a large cluster a burst may last for hours. */
export function tellPeopleSoon(pending: Pending, { timers, environment }: Context<Message>): void {
  const nowMs = environment.clock.monotonicMs()
  pending.tellPeopleByMs ??= nowMs + reportAtLatestMs
  // After this time the timer is not put off any more.
  if (nowMs + reportWithinMs <= pending.tellPeopleByMs) timers.set("reports", reportWithinMs, { kind: "reports-due" })
}

const reportWithinMs = 200
const reportAtLatestMs = 2_000

/**
 * Everything that the threads' desired state is made of, besides what was decided for each Service. Who changes one of these
 * need not think of the threads: `notice` sees it, and the threads are told.
 */
export const sourcesOf = ({ view, members, witness, configuration }: AnnouncerState) => ({
  view,
  byName: members.byName,
  yieldedToWitness: witness.yielded,
  peerNames: configuration.peerNames,
})
type Sources = ReturnType<typeof sourcesOf>

/** Undefined: not to be told yet. The first table also waits until everything was decided knowing who is alive. */
function wantedTable(
  { config, facts, layer2 }: AnnouncerState,
  sources: Sources,
  announcements: Announcements,
): Table | undefined {
  const { records, synced } = facts
  const { view } = sources
  if (!synced || view === undefined) return undefined
  const known = ({ decided }: ServiceRecord) => decided?.on.view.speakers !== "unknown"
  if (layer2.table === undefined && !(view.speakers !== "unknown" && records.values().every(known))) return undefined
  return tableOf(layer2, { config, records, announcements, ...sources })
}

/** What `../peers` is to be told. Undefined: nothing new, or not yet. */
function wantedRoutes(
  { facts, advertised }: AnnouncerState,
  { view, peerNames }: Sources,
  announcements: Announcements,
): Advertise | undefined {
  // When the speaker ends, the BGP thread says good-bye with the routes that it has.
  if (!facts.synced || view === undefined || view.leaving === true) return undefined
  const fault = nodeFault(view, view.nodeName)
  const next: Advertise = {
    kind: "advertise",
    peers: view.snapshot.peers,
    configured: peerNames,
    labels: view.nodes.get(view.nodeName)?.labels ?? {},
    routes: [...announcements.values()].flatMap(({ bgp }) => bgp?.routes ?? []),
    drained: fault !== undefined && isHandedOver(fault),
  }
  return advertised !== undefined && isSame(advertised, next) ? undefined : next
}

/** A route that did not change is the same object: ten thousand are compared in no time. */
const isSame = (a: Advertise, b: Advertise): boolean =>
  a.peers === b.peers &&
  a.drained === b.drained &&
  a.routes.length === b.routes.length &&
  a.routes.every((route, i) => route === b.routes[i]) &&
  isDeepStrictEqual([a.labels, a.configured], [b.labels, b.configured])

/** Renews the claims of the policy `sticky`, and looks again when the next one is due. */
export function claimWhatIsHeld(state: AnnouncerState, context: Context<Message>): void {
  const { config, facts, members, layer2, witness, sticky, pending } = state
  // Nothing is answered for before the first table, and what was claimed by an announcer before this one goes on.
  if (layer2.table === undefined || pending.undecided.size > 0) return
  const nowMs = context.environment.clock.monotonicMs()
  const held = { nodeName: config.nodeName, records: facts.records, members, layer2, yieldedToWitness: witness.yielded }
  const claiming = claimsOf(sticky.claiming, held, nowMs)
  state.sticky = { ...sticky, claiming }
  if (claiming.dueMs === Number.POSITIVE_INFINITY) context.timers.cancel("claims")
  else context.timers.set("claims", Math.max(1, claiming.dueMs - nowMs), { kind: "claims-due" })
}

/** Tells gossip what this node says of itself, if that has changed. */
export function introduceOurselves(state: AnnouncerState, context: Context<Message>): void {
  const { config, members, layer2, sticky, drain } = state
  const mark = markOfOurs(sticky, config, members, layer2.report, drain.marked)
  if (config.gossip === undefined || mark === undefined || isDeepStrictEqual(mark, sticky.mark)) return
  state.sticky = { ...sticky, mark }
  context.send(config.gossip, { kind: "mark", mark })
}

/** Behind everything else that is told: nobody waits for the witness. */
export function tellWitness(state: AnnouncerState, context: Context<Message>): void {
  const { config, witness, layer2 } = state
  const told = announcedTo(witness, layer2)
  if (config.witness === undefined || told === undefined || isDeepStrictEqual(told, witness.told)) return
  state.witness = { ...witness, told }
  context.send(config.witness.ref, told)
}

/** Tells people of all Services; not before this announcer knows everything. */
export function reportServices(state: AnnouncerState, context: Context<Message>): void {
  if (state.advertised === undefined) return
  const services = knownServices(state.facts, state.view)
  context.send(state.config.reports, { kind: "services", services, layer2Told: state.layer2.table !== undefined })
}

/** Tells people what is known of other nodes, if that has changed. */
export function reportNeighbours(state: AnnouncerState, context: Context<Message>): void {
  const next = neighboursOf(state.members, state.layer2, state.witness, state.view)
  if (isDeepStrictEqual(next, state.neighbours)) return
  state.neighbours = next
  context.send(state.config.reports, next)
}

/** All Services are decided with the drain. First the layer 2 thread hears what it hands over, then the others hear of it. */
export function handOver(state: AnnouncerState, context: Context<Message>): void {
  flush(state, context)
  const { drain, facts, layer2, config } = state
  state.drain = { ...drain, waitingFor: undefined, marked: drain.drained, replyTo: undefined }
  if (drain.replyTo !== undefined) context.send(drain.replyTo, preparedBy(facts.records, layer2, config.nodeName))
}

export function listenToLayer2({ layer2, wire }: AnnouncerConfig, context: Context<Message>): void {
  context.send(layer2, { kind: "subscribe", subscriber: context.self })
  if (wire !== undefined) context.send(layer2, { kind: "tell-happenings", to: context.self })
}

/** A layer 2 thread has started, and knows nothing. */
export function tellLayer2Again(state: AnnouncerState, context: Context<Message>): void {
  const table = tableAgain(state.layer2)
  state.layer2 = { ...state.layer2, waits: table === undefined }
  if (table !== undefined) context.send(state.config.layer2, { kind: "table", ...table })
}

export function threadStarted(
  state: AnnouncerState,
  thread: "gossip" | "layer2" | "witness",
  context: Context<Message>,
): void {
  const { config, members } = state
  const subscribe = { kind: "subscribe", subscriber: context.self } as const
  switch (thread) {
    case "gossip":
      if (config.gossip === undefined) return
      state.members = { ...members, membership: unsettled(members.membership), joined: undefined }
      state.sticky = { ...state.sticky, mark: undefined }
      context.send(config.gossip, subscribe)
      return
    case "layer2":
      listenToLayer2(config, context)
      return tellLayer2Again(state, context)
    case "witness":
      if (config.witness === undefined) return
      state.witness = { ...state.witness, told: undefined }
      context.send(config.witness.ref, subscribe)
      return tellWitness(state, context)
  }
}
