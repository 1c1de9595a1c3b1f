import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ResyncRequest } from "../../supervision/desired-state.ts"
import { takeSetValues } from "../../common/collections.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Layer2Table } from "../layer2/messages.ts"
import type { PrefixRoutes } from "../session/messages.ts"
import { allowsHandover, findIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"
import { recordHandoverStart, planShutdown } from "./drain.ts"
import type { AnnouncerCache } from "./cache.ts"
import { buildLayer2TableEntry, buildLayer2Settings, listTakenOverAddresses } from "./layer2-table.ts"
import { startDiscovery } from "./members.ts"
import type { PendingDecisions } from "./pending.ts"
import { listReportedServices, collectNetworkState } from "./report.ts"
import type { AnnouncerState } from "./state.ts"
import { computeStickyClaims, buildOwnNodeMeta } from "./sticky-claims.ts"
import type { AnnouncerConfig, AnnouncerMessage } from "./wiring.ts"
import { buildWitnessCommand } from "./witness.ts"

/** Messages that are already in the mailbox are handled before the flush. */
export function scheduleFlush({ pending }: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  if (pending.isFlushScheduled || !pending.isDirty || pending.undecided.size > 0) return
  pending.isFlushScheduled = true
  context.send(context.self, { kind: "flush" })
}

/** Sends changed addresses to the layer 2 thread, and changed BGP routes to the `peers` actor. */
export function flushPublications(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { pending, cache, view } = state
  pending.isFlushScheduled = false
  if (pending.undecided.size > 0 || !cache.isSynced || view === undefined) return
  publishTable(state, view, context)
  publishRoutes(state, view, context)
  pending.isDirty = !state.layer2.table.isPublished || !state.routes.isPublished
  updateStickyClaims(state, context)
  publishToWitness(state, context)
  scheduleReports(pending, context)
}

function scheduleReports(pending: PendingDecisions, { timers, environment }: ActorContext<AnnouncerMessage>): void {
  const nowMs = environment.clock.monotonicMs()
  pending.reportDeadlineMs ??= nowMs + reportAtLatestMs
  if (nowMs + reportWithinMs <= pending.reportDeadlineMs) timers.set("reports", reportWithinMs, { kind: "reports-due" })
}

const reportWithinMs = 200
const reportAtLatestMs = 2_000

/** A change to any of these fields triggers a flush. */
export const getPublishInputs = (state: AnnouncerState) => ({
  view: state.view,
  byName: state.members.byName,
  peerNames: state.configuration.peerNames,
})

function publishTable(state: AnnouncerState, view: ClusterView, context: ActorContext<AnnouncerMessage>): void {
  const { config, cache, layer2, pending, drain, members } = state
  const { table } = layer2
  if (!table.isPublished) {
    // At startup, wait until the layer 2 elections know which speakers are alive.
    // Announcing earlier could move addresses needlessly.
    if (view.speakers === "unknown" || cache.records.values().some(({ decided }) => decided?.isProvisional === true))
      return
    for (const ip of table.entries.keys()) pending.addresses.add(ip)
  }
  const nowMs = context.environment.clock.monotonicMs()
  const tableInputs = {
    config,
    cache,
    taken: listTakenOverAddresses(layer2),
    handingOver: drain.handingOver,
  }
  for (const ip of takeSetValues(pending.addresses)) {
    const before = table.entries.get(ip)
    const after = buildLayer2TableEntry(ip, before, tableInputs)
    recordHandoverStart(drain, ip, before, after, nowMs)
    table.set(ip, after)
  }
  sendTable(config, table.commit(buildLayer2Settings(config, members.byName, view)), context)
}

function sendTable(
  { layer2, stateHolder }: AnnouncerConfig,
  update: Layer2Table["update"] | undefined,
  context: ActorContext<AnnouncerMessage>,
): void {
  if (update === undefined) return
  context.send(layer2, { kind: "table", update })
  context.send(stateHolder, { kind: "table", update })
}

function publishRoutes(state: AnnouncerState, view: ClusterView, context: ActorContext<AnnouncerMessage>): void {
  const { config, configuration, cache, routes, pending } = state
  // During a shutdown, leave the BGP routes unchanged. The BGP thread closes its sessions itself.
  if (view.leaving === true) return
  for (const prefix of takeSetValues(pending.prefixes)) routes.set(prefix, collectRoutes(prefix, cache))
  const ineligibleReason = findIneligibleReason(view, view.nodeName)
  const update = routes.commit({
    peers: view.snapshot.peers,
    configured: configuration.peerNames,
    labels: view.nodes.get(view.nodeName)?.labels ?? {},
    // A node that shuts down will not forward during a graceful restart, so its routes must end with its sessions.
    isDrained:
      (ineligibleReason !== undefined && allowsHandover(ineligibleReason)) ||
      view.nodes.get(view.nodeName)?.departure === "shutting-down",
  })
  if (update !== undefined) context.send(config.peers, { kind: "advertise", update })
}

function collectRoutes(prefix: string, { byPrefix, records }: AnnouncerCache): PrefixRoutes | undefined {
  const routes = byPrefix.get(prefix).flatMap((key) => records.get(key)?.decided?.announcement?.bgp?.routes ?? [])
  const distinct = new Map(
    routes.filter((route) => route.prefix === prefix).map((route) => [JSON.stringify(route), route]),
  )
  return distinct.size === 0 ? undefined : [...distinct.values()]
}

export function resendAllBgpRoutes(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const update = state.routes.fullUpdate()
  if (update !== undefined) context.send(state.config.peers, { kind: "advertise", update })
}

/** Resends all Services to `reports`. */
export function resendToReports(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const update = state.services.fullUpdate()
  if (update !== undefined) context.send(state.config.reports, { kind: "services", update })
}

export function onResyncRequest(
  state: AnnouncerState,
  request: ResyncRequest,
  context: ActorContext<AnnouncerMessage>,
): void {
  if (request.topic === "layer2-addresses") sendTable(state.config, state.layer2.table.fullUpdate(), context)
  else if (request.topic === "bgp-routes") resendAllBgpRoutes(state, context)
  else resendToReports(state, context)
}

/** Lets the replicas detect a missed update. */
export function sendVersions(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { config } = state
  sendTable(config, state.layer2.table.versionCheck(), context)
  const routes = state.routes.versionCheck()
  if (routes !== undefined) context.send(config.peers, { kind: "advertise", update: routes })
  const services = state.services.versionCheck()
  if (services !== undefined) context.send(config.reports, { kind: "services", update: services })
}

export function updateStickyClaims(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { config, cache, members, layer2, sticky, pending } = state
  // After a restart, change nothing until all Services have been evaluated. Before that, this node does not know which addresses
  // it announces.
  if (!layer2.table.isPublished || pending.undecided.size > 0) return
  const nowMs = context.environment.clock.monotonicMs()
  const records: AnnouncerCache["records"] = state.view?.election?.kind === "on" ? cache.records : new Map()
  const held = { nodeName: config.nodeName, records, members, layer2 }
  const protectedIps = computeStickyClaims(sticky.protectedIps, held, nowMs)
  state.sticky = { ...sticky, protectedIps }
  if (protectedIps.dueMs === Number.POSITIVE_INFINITY) context.timers.cancel("claims")
  else context.timers.set("claims", Math.max(1, protectedIps.dueMs - nowMs), { kind: "claims-due" })
}

export function publishNodeMeta(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { config, members, layer2, sticky, drain } = state
  const nodeMeta = buildOwnNodeMeta(sticky.protectedIps, config, members, layer2.report, drain.isPublished, state.view)
  if (config.gossip === undefined || nodeMeta === undefined || isDeepStrictEqual(nodeMeta, sticky.sentMeta)) return
  state.sticky = { ...sticky, sentMeta: nodeMeta }
  context.send(config.gossip, { kind: "node-meta", nodeMeta })
}

export function publishToWitness(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { config, splitBrain, layer2 } = state
  const command = config.witness && buildWitnessCommand(layer2)
  if (config.witness === undefined || command === undefined || isDeepStrictEqual(command, splitBrain.lastSent)) return
  state.splitBrain = { ...splitBrain, lastSent: command }
  context.send(config.witness, command)
}

export function reportServices(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { config, cache, view, pending, routes, services, layer2 } = state
  // Report no status until this node has computed its announcements for the first time.
  if (!routes.isPublished || view === undefined) return
  for (const [key, service] of listReportedServices(takeSetValues(pending.reports), cache, view))
    services.set(key, service)
  const update = services.commit({ hasLayer2Table: layer2.table.isPublished })
  if (update !== undefined) context.send(config.reports, { kind: "services", update })
}

export function publishNetworkState(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const next = collectNetworkState(state.members, state.layer2, state.splitBrain, state.view)
  if (isDeepStrictEqual(next, state.networkState)) return
  state.networkState = next
  context.send(state.config.reports, next)
}

/**
 * Applies a node drain, undrain or shutdown to this node's layer 2 and BGP announcements. Call it only after every
 * Service has been re-evaluated.
 */
export function publishDrainState(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  flushPublications(state, context)
  const { drain, cache, layer2 } = state
  // Allow gossip to notify other speakers of this node's drain or undrain.
  // This must follow the update of this node's own announcements.
  state.drain = { ...drain, waitingFor: undefined, isPublished: drain.isDrained, replyTo: undefined }
  if (drain.replyTo !== undefined) context.send(drain.replyTo, planShutdown(cache.records, layer2))
}

export function subscribeToLayer2(
  { layer2, livenessConfig }: AnnouncerConfig,
  context: ActorContext<AnnouncerMessage>,
): void {
  context.send(layer2, { kind: "subscribe", subscriber: context.self })
  if (livenessConfig !== undefined) context.send(layer2, { kind: "subscribe-events", to: context.self })
}

export function resendLayer2Table(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const { table } = state.layer2
  const update = table.fullUpdate()
  state.layer2 = { ...state.layer2, isWaiting: update === undefined }
  // Find the addresses that this node took over from failed nodes, so that it keeps answering ARP and NDP for them.
  // Gossip may not report those nodes as dead yet.
  const taken = new Set(
    [...listTakenOverAddresses(state.layer2)].filter((ip) => table.entries.get(ip)?.role === "standby"),
  )
  if (update !== undefined)
    context.send(
      state.config.layer2,
      omitUndefined({ kind: "table", update, taken: taken.size > 0 ? taken : undefined }),
    )
}

/** Subscribes to a child that has started, and resends the state that it needs. */
export function onChildStarted(
  state: AnnouncerState,
  component: "gossip" | "layer2" | "witness",
  context: ActorContext<AnnouncerMessage>,
): void {
  const { config, members } = state
  const subscribe = { kind: "subscribe", subscriber: context.self } as const
  switch (component) {
    case "gossip":
      if (config.gossip === undefined) return
      state.members = { ...members, membership: startDiscovery(members.membership), joined: undefined }
      state.sticky = { ...state.sticky, sentMeta: undefined }
      context.send(config.gossip, subscribe)
      return
    case "layer2":
      subscribeToLayer2(config, context)
      return resendLayer2Table(state, context)
    case "witness":
      if (config.witness === undefined) return
      state.splitBrain = { ...state.splitBrain, lastSent: undefined }
      context.send(config.witness, subscribe)
      return publishToWitness(state, context)
  }
}
