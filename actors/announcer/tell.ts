import { isDeepStrictEqual } from "node:util"
import type { Context } from "../../supervision/actor.ts"
import { takeAll } from "../../common/collections.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Layer2Table } from "../layer2/messages.ts"
import type { PrefixRoutes } from "../session/messages.ts"
import { isHandedOver, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { noteHandOver, preparedBy } from "./drain.ts"
import type { Facts } from "./facts.ts"
import { tableEntry, tableHeader, takenIn } from "./layer2-table.ts"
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

/** Publishes the addresses and prefixes that changed since the last flush. */
export function flush(state: AnnouncerState, context: Context<Message>): void {
  const { pending, facts, view } = state
  pending.flushing = false
  if (pending.undecided.size > 0 || !facts.synced || view === undefined) return
  publishTable(state, view, context)
  publishRoutes(state, view, context)
  pending.untold = !state.layer2.table.isPublished || !state.routes.isPublished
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

function publishTable(state: AnnouncerState, view: ClusterView, context: Context<Message>): void {
  const { config, facts, layer2, pending, drain, witness, members } = state
  const { table } = layer2
  if (!table.isPublished) {
    // The first table replaces that of the previous announcer, so it waits for elections that know who is alive.
    if (view.speakers === "unknown" || facts.records.values().some(({ decided }) => decided?.isProvisional === true))
      return
    for (const ip of table.entries.keys()) pending.addresses.add(ip)
  }
  const nowMs = context.environment.clock.monotonicMs()
  const from = {
    config,
    facts,
    yieldedToWitness: witness.yielded,
    taken: takenIn(layer2),
    handingOver: drain.handingOver,
  }
  for (const ip of takeAll(pending.addresses)) {
    const before = table.entries.get(ip)
    const after = tableEntry(ip, before, from)
    noteHandOver(drain, ip, before, after, nowMs)
    table.set(ip, after)
  }
  sendTable(config, table.commit(tableHeader(config, members.byName, view)), context)
}

function sendTable(
  { layer2, keeper }: AnnouncerConfig,
  update: Layer2Table["update"] | undefined,
  context: Context<Message>,
): void {
  if (update === undefined) return
  context.send(layer2, { kind: "table", update })
  context.send(keeper, { kind: "table", update })
}

function publishRoutes(state: AnnouncerState, view: ClusterView, context: Context<Message>): void {
  const { config, configuration, facts, routes, pending } = state
  // When the speaker stops, the BGP thread shuts its sessions down with the routes that it has.
  if (view.leaving === true) return
  for (const prefix of takeAll(pending.prefixes)) routes.set(prefix, routesFor(prefix, facts))
  const fault = nodeFault(view, view.nodeName)
  const update = routes.commit({
    peers: view.snapshot.peers,
    configured: configuration.peerNames,
    labels: view.nodes.get(view.nodeName)?.labels ?? {},
    drained: fault !== undefined && isHandedOver(fault),
  })
  if (update !== undefined) context.send(config.peers, { kind: "advertise", update })
}

function routesFor(prefix: string, { byPrefix, records }: Facts): PrefixRoutes | undefined {
  const routes = byPrefix.get(prefix).flatMap((key) => records.get(key)?.decided?.announcement?.bgp?.routes ?? [])
  const distinct = new Map(
    routes.filter((route) => route.prefix === prefix).map((route) => [JSON.stringify(route), route]),
  )
  return distinct.size === 0 ? undefined : [...distinct.values()]
}

/** The desired states that the announcer owns. */
export const topics = ["table", "routes", "services"] as const

/** Sends the full state or the version of a topic to its recipients. */
export function resend(
  state: AnnouncerState,
  topic: string,
  what: "fullUpdate" | "versionCheck",
  context: Context<Message>,
): void {
  const { config, layer2, routes, services } = state
  if (topic === "table") sendTable(config, layer2.table[what](), context)
  else if (topic === "routes") {
    const update = routes[what]()
    if (update !== undefined) context.send(config.peers, { kind: "advertise", update })
  } else {
    const update = services[what]()
    if (update !== undefined) context.send(config.reports, { kind: "services", update })
  }
}

/** Renews the claims of the policy `sticky`, and looks again when the next one is due. */
export function claimWhatIsHeld(state: AnnouncerState, context: Context<Message>): void {
  const { config, facts, members, layer2, witness, sticky, pending } = state
  // Nothing is answered for before the first table, and what was claimed by an announcer before this one goes on.
  if (!layer2.table.isPublished || pending.undecided.size > 0) return
  const nowMs = context.environment.clock.monotonicMs()
  const records: Facts["records"] = state.view?.election?.kind === "on" ? facts.records : new Map()
  const held = { nodeName: config.nodeName, records, members, layer2, yieldedToWitness: witness.yielded }
  const claiming = claimsOf(sticky.claiming, held, nowMs)
  state.sticky = { ...sticky, claiming }
  if (claiming.dueMs === Number.POSITIVE_INFINITY) context.timers.cancel("claims")
  else context.timers.set("claims", Math.max(1, claiming.dueMs - nowMs), { kind: "claims-due" })
}

/** Tells gossip what this node says of itself, if that has changed. */
export function introduceOurselves(state: AnnouncerState, context: Context<Message>): void {
  const { config, members, layer2, sticky, drain } = state
  const mark = markOfOurs(sticky, config, members, layer2.report, drain.marked, state.view)
  if (config.gossip === undefined || mark === undefined || isDeepStrictEqual(mark, sticky.mark)) return
  state.sticky = { ...sticky, mark }
  context.send(config.gossip, { kind: "mark", mark })
}

/** Behind everything else that is told: nobody waits for the witness. */
export function tellWitness(state: AnnouncerState, context: Context<Message>): void {
  const { config, witness, layer2 } = state
  const told = config.witness && announcedTo(witness, layer2)
  if (config.witness === undefined || told === undefined || isDeepStrictEqual(told, witness.told)) return
  state.witness = { ...witness, told }
  context.send(config.witness.ref, told)
}

/** Publishes the changed Services to `../reports`, once all Services have been decided. */
export function reportServices(state: AnnouncerState, context: Context<Message>): void {
  const { config, facts, view, pending, routes, services, layer2 } = state
  if (!routes.isPublished || view === undefined) return
  for (const [key, service] of knownServices(takeAll(pending.reports), facts, view)) services.set(key, service)
  const update = services.commit({ hasLayer2Table: layer2.table.isPublished })
  if (update !== undefined) context.send(config.reports, { kind: "services", update })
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
  const { drain, facts, layer2 } = state
  state.drain = { ...drain, waitingFor: undefined, marked: drain.drained, replyTo: undefined }
  if (drain.replyTo !== undefined) context.send(drain.replyTo, preparedBy(facts.records, layer2))
}

export function listenToLayer2({ layer2, wire }: AnnouncerConfig, context: Context<Message>): void {
  context.send(layer2, { kind: "subscribe", subscriber: context.self })
  if (wire !== undefined) context.send(layer2, { kind: "tell-happenings", to: context.self })
}

/** A layer 2 thread has started, and knows nothing. */
export function tellLayer2Again(state: AnnouncerState, context: Context<Message>): void {
  const { table } = state.layer2
  const update = table.fullUpdate()
  state.layer2 = { ...state.layer2, waits: update === undefined }
  // Gossip may not know yet that the leaders of these addresses have failed.
  const taken = new Set([...takenIn(state.layer2)].filter((ip) => table.entries.get(ip)?.role === "standby"))
  if (update !== undefined)
    context.send(state.config.layer2, { kind: "table", update, ...(taken.size > 0 && { taken }) })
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
