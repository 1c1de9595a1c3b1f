// Queues the Services that need a new decision, and stores the results. Both fill the collections of `state.pending`, which
// `actors/announcer/pending.ts` explains.
import { apiGroup } from "../../common/api-group.ts"
import { isDeepStrictEqual } from "node:util"
import { getRequestedIps, parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import type { ConfigResources, ParsedService, ServiceKey } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { memoize, setOrDelete, takeSetValues } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { hasDrainingTaint, isDeparting } from "../../decisions/announcement/fitness.ts"
import type { ElectionMeta } from "../../decisions/announcement/policies.ts"
import { listForeignSpeakers } from "../../decisions/announcement/ring-rules.ts"
import { findSharingParts, buildSharedAddress } from "../../decisions/announcement/shared-address.ts"
import { compareViews, isAffected } from "../../decisions/announcement/view-change.ts"
import type { Ip } from "../../protocols/ip.ts"
import { summarizeService } from "../node-health/stale-rules.ts"
import { findDrainedNodes } from "./drain.ts"
import { collectElectionMeta, updateSpreadAssignment } from "./election-inputs.ts"
import {
  buildDecisionInputs,
  type CachedService,
  listDecidedInputs,
  isManagedService,
  listAdvertisedPrefixes,
  updateCachedService,
} from "./cache.ts"
import { compileUsable } from "../../config/compile.ts"
import { limitToKeepers } from "./keepers.ts"
import { collectLastResort } from "./last-resort.ts"
import { collectDownLinks, collectPassGroups, decideLiveness, listOtherSpeakers } from "./members.ts"
import { type DecisionResult, serviceAnnouncerActor } from "./service.ts"
import type { AnnouncerState } from "./state.ts"
import type { AnnouncerMessage } from "./wiring.ts"
import { collectApiInputs, isUnconfigured } from "../api-address/inputs.ts"
import { admitDrained } from "../../decisions/api-address/service.ts"
import { apiKey } from "../../decisions/api-address/settings.ts"

/** Collects the nodes, speakers and configuration that announcement decisions use. Undefined while one is unknown. */
function buildView(state: AnnouncerState): ClusterView | undefined {
  const { config, configuration, cache, members, layer2, drain, health, spreadPolicy } = state
  const active = isUnconfigured(state) ? emptySnapshot : configuration.snapshot
  const snapshot = active && limitToKeepers(active, members.byName)
  if (snapshot === undefined || health === undefined || health.phase === "unknown") return undefined
  // A speaker that joined without its offer would lose the API server's address for a moment.
  if (config.apiAddress !== undefined && state.apiOffer === undefined) return undefined

  const { drained, withoutDrainSupport } = findDrainedNodes(drain, members, config.nodeName)
  // True if any node is being drained. Otherwise it does not matter which speakers support `troupe drain`.
  const isRelevant = drained !== undefined || cache.nodes.values().some(hasDrainingTaint)
  const isLivenessOn = decideLiveness(config, members) === "on"

  const view = omitUndefined<ClusterView>({
    nodeName: config.nodeName,
    snapshot,
    nodes: cache.nodes,
    speakers: config.gossip === undefined ? "off" : members.membership.speakers,
    speakerNodes: config.gossip && new Set(members.byName.keys()),
    isMixedRing: listForeignSpeakers(listOtherSpeakers(members, config.nodeName)).length > 0 || undefined,
    nodesWithoutPeer: findNodesWithoutPeer(state),
    interfaces: layer2.report && listNamedInterfaces(snapshot).intersection(new Set(layer2.report.interfaces)),
    masters: findNamedPorts(snapshot, layer2.report?.masters),
    gateways: health.gateways,
    loadBalancerClass: config.loadBalancerClass,
    ignoreExcludeLoadBalancer: config.ignoreExcludeLoadBalancer ?? false,
    hasFailoverRanks: isLivenessOn || undefined,
    election: collectElectionMeta(config, snapshot, members, spreadPolicy),
    downLinks: isLivenessOn ? collectDownLinks(members) : undefined,
    ...collectLastResort(state, snapshot),
    passGroups: collectPassGroups(members, config.nodeName, state.passGroup),
    drained,
    withoutDrainSupport: isRelevant ? withoutDrainSupport : undefined,
    leaving: drain.isLeaving || undefined,
    api: collectApiInputs(state),
  })
  const { resources } = configuration
  const clusterWide = resources && isDeparting(view, config.nodeName) && compileClusterWide(resources)
  return admitDrained(clusterWide ? { ...view, clusterWide } : view)
}

const emptySnapshot: ConfigSnapshot = { pools: new Map(), peers: [] }

const compileClusterWide = memoize((resources: ConfigResources) => compileUsable(resources, {}).snapshot)

function findNamedPorts(snapshot: ConfigSnapshot, masters: ClusterView["masters"]): ClusterView["masters"] {
  if (masters === undefined) return undefined
  const names = listNamedInterfaces(snapshot).intersection(masters)
  return names.size === 0 ? undefined : new Map(masters.entries().filter(([name]) => names.has(name)))
}

const listNamedInterfaces = ({ pools }: ConfigSnapshot): ReadonlySet<string> =>
  new Set(
    pools
      .values()
      .flatMap(({ l2Advertisements }) =>
        l2Advertisements.flatMap(({ interfaces }) => (interfaces === "all" ? [] : interfaces)),
      ),
  )

/**
 * Returns the nodes that no BGPPeer selects. Returns undefined if there are no BGPPeers, or if a BGPPeer has no node selector.
 * Reads the BGPPeer resources directly, because this speaker's compiled configuration omits the BGPPeers of other nodes.
 */
function findNodesWithoutPeer({ configuration, cache }: AnnouncerState): ReadonlySet<string> | undefined {
  const selectors = configuration.resources?.peers.map(({ spec }) => spec.nodeSelectors ?? []) ?? []
  if (selectors.length === 0 || selectors.some((selector) => selector.length === 0)) return undefined
  const all = selectors.flat()
  return new Set(cache.nodes.values().flatMap(({ name, labels }) => (selectorsAllow(all, labels) ? [] : [name])))
}

/** Rebuilds the view, and queues the Services that the change affects. */
export function refreshClusterView(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  const before = state.view
  const view = buildView(state)
  if (isDeepStrictEqual(before, view)) return
  state.view = view
  logElection(before?.election, view?.election, context)
  if (before === undefined || view === undefined) return decideAllServices(state, context)
  if (scheduleEvaluation(state, context)) queueAffected(state, before, view)
}

function queueAffected(state: AnnouncerState, before: ClusterView, view: ClusterView): void {
  const { cache, pending } = state
  const change = compareViews(before, view)
  // It has a view of its own, and goes first.
  if (cache.records.has(apiKey)) queue(state, apiKey)
  if (change === "all") return queueAll(state)
  // A change to the BGPPeers or to the nodes that they select can change how many nodes advertise a Service.
  // The Service's status report includes that number, so refresh the report even if the announcement stays the same.
  const { peers } = view.snapshot
  const hasSamePeers =
    peers.every(({ nodeSelectors }) => nodeSelectors.length === 0) && isDeepStrictEqual(peers, before.snapshot.peers)
  if (change === undefined && hasSamePeers) return
  for (const [key, record] of cache.records) {
    const { decided, requested } = record
    for (const { key: partKey, ips, announcement, leader } of decided) {
      if (announcement?.bgp === undefined) continue
      if (leader === undefined) pending.reports.add(partKey)
      // Other nodes may have begun or stopped to announce by BGP, which changes no decision of this one.
      if (state.announcers !== undefined) for (const ip of ips) pending.addresses.add(ip)
    }
    if (change === undefined || pending.due.has(key)) continue
    // A decision in progress uses the old view, so it is repeated.
    if (
      decided.length === 0 ||
      requested !== undefined ||
      listDecidedInputs(cache, key, record, view).some(([outcome, input]) => isAffected(change, outcome, input))
    )
      queue(state, key)
  }
}

function logElection(
  before: ElectionMeta | undefined,
  now: ElectionMeta | undefined,
  { log }: ActorContext<AnnouncerMessage>,
): void {
  if (now === undefined || (before?.kind === now.kind && (now.kind === "on" || isDeepStrictEqual(before, now)))) return
  if (now.kind === "on")
    return log.info(
      `all speakers now support the L2Advertisement annotation ${apiGroup}/election-policy, so it takes effect`,
      { event: "electionPolicies" },
    )
  log.warn(
    "the election-policy annotations of L2Advertisements are ignored, so announcing nodes are chosen by hash, as in MetalLB",
    {
      event: "electionPolicies",
      reason: now.reason,
    },
  )
}

export function decideAllServices(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): void {
  state.pending.isDirty = true
  if (scheduleEvaluation(state, context)) queueAll(state)
}

export function decideOneService(
  state: AnnouncerState,
  key: ServiceKey,
  context: ActorContext<AnnouncerMessage>,
): void {
  const record = state.cache.records.get(key)
  if (record === undefined || !scheduleEvaluation(state, context)) return
  queue(state, key)
  for (const ip of record.ips) state.pending.sharing.add(ip)
}

function queueAll(state: AnnouncerState): void {
  for (const [key, { ips }] of state.cache.records) {
    queue(state, key)
    for (const ip of ips) if (state.cache.byAddress.get(ip).length > 1) state.pending.sharing.add(ip)
  }
}

function queue({ pending }: AnnouncerState, key: ServiceKey): void {
  pending.due.add(key)
  pending.deciding.add(key)
}

/**
 * Schedules `decideQueued`, unless it is due already, and returns true: the caller may queue Services for it. Until the watches
 * have synced and the view is known, it schedules nothing and returns false. All Services are queued once that is the case.
 */
function scheduleEvaluation(
  { cache, view, pending }: AnnouncerState,
  context: ActorContext<AnnouncerMessage>,
): boolean {
  if (!cache.isSynced || view === undefined) return false
  // Recompute this node's announcements even if no Service has changed. The layer 2 or BGP settings may have changed.
  if (!pending.isEvaluating) context.send(context.self, { kind: "evaluate-due" })
  pending.isEvaluating = true
  return true
}

/** Returns true if at least one decision was started. */
export function decideQueued(state: AnnouncerState, context: ActorContext<AnnouncerMessage>): boolean {
  const { pending } = state
  pending.isEvaluating = false
  renewSharing(state)
  renewSpread(state)
  let requestCount = 0
  for (const key of takeSetValues(pending.due)) if (requestDecision(state, key, context)) requestCount++
  return requestCount > 0
}

/** Reruns the layer 2 election for each group of Services that share an address. Requeues each Service whose result changed. */
function renewSharing(state: AnnouncerState): void {
  const { cache, pending, view } = state
  if (view === undefined) return
  const getServices = (ip: Ip) => cache.byAddress.get(ip).flatMap((key) => cache.records.get(key)?.service ?? [])
  for (const ip of takeSetValues(pending.sharing)) {
    const parts = [...findSharingParts([ip], getServices)]
    const group = parts.map((service) => ({ service, endpoints: cache.endpoints.get(service.key) }))
    const shared = buildSharedAddress(group, view)
    const addresses = [ip, ...parts.flatMap(parseCurrentAddresses)]
    if (addresses.every((address) => isDeepStrictEqual(cache.shared.get(address), shared))) continue
    for (const { key } of parts) queue(state, key)
    for (const address of addresses) setOrDelete(cache.shared, address, shared)
  }
}

/** Queues the Services that `spread` moves. */
function renewSpread(state: AnnouncerState): void {
  const { view, spreadPolicy, cache } = state
  if (view?.election?.kind !== "on") return
  state.spreadPolicy = updateSpreadAssignment(spreadPolicy, cache, view)
  const spread = state.spreadPolicy.assignment
  if (spread === spreadPolicy.assignment) return
  state.view = { ...view, election: { ...view.election, spread } }
  queueAffected(state, view, state.view)
}

/** Returns false if the request cannot be sent yet, for example because the Service's actor has not started. */
function requestDecision(
  { cache, view, pending }: AnnouncerState,
  key: ServiceKey,
  context: ActorContext<AnnouncerMessage>,
): boolean {
  const record = cache.records.get(key)
  if (record === undefined || record.starts === 0 || !cache.isSynced || view === undefined) return false
  pending.deciding.begin(key)
  record.requested = buildDecisionInputs(cache, key, record.service, view)
  const announcements = record.decided.map(({ announcement }) => announcement)
  context.send(record.actor, { kind: "evaluate", inputs: record.requested, announcements })
  return true
}

/** Without kube-proxy, the Service's clients fail from now on, so the check of the faults must not wait. */
export function markChanged(
  { cache, own, health }: AnnouncerState,
  record: CachedService,
  { environment, timers }: ActorContext<AnnouncerMessage>,
): void {
  if (!cache.isSynced) return
  const wasServed = record.changedMs < (health?.proxyAnsweredMs ?? -Infinity)
  if (wasServed && own.faults.some(({ cause }) => cause === "no-kube-proxy"))
    timers.set("faults", 0, { kind: "faults-due" })
  record.changedMs = environment.clock.monotonicMs()
}

/** Stores a changed Service and queues the decision whether to announce it. Starts an actor for a new managed Service. */
export function onServiceChanged(
  state: AnnouncerState,
  key: ServiceKey,
  service: ParsedService | undefined,
  context: ActorContext<AnnouncerMessage>,
): void {
  const { cache, config, pending } = state
  let record = cache.records.get(key)
  const isNew = record === undefined
  if (record === undefined) {
    if (!isManagedService(service, config.loadBalancerClass)) return
    const actor = context.spawn({
      id: key.replace("/", "~"),
      actor: serviceAnnouncerActor,
      config: { key, api: config.api, announcer: context.self },
      started: () => ({ kind: "service-started", key }),
    })
    record = { service, actor, starts: 0, decided: [], requested: undefined, ips: [], changedMs: -Infinity }
    cache.records.set(key, record)
    pending.undecided.add(key)
  }
  if (isNew || summarizeService(record.service) !== summarizeService(service)) markChanged(state, record, context)
  for (const ip of record.ips) pending.sharing.add(ip)
  const ips = service ? parseCurrentAddresses(service) : []
  if (service !== undefined && cache.isSynced && cache.connection?.connected !== false)
    for (const ip of ips)
      if (cache.byAddress.get(ip).length === 0 && !getRequestedIps(service).includes(ip)) cache.unannounced.add(ip)
  updateCachedService(cache, key, record, { service, ips })
  decideOneService(state, key, context)
}

/**
 * How many times a Service's actor may crash before a starting speaker stops waiting for it and announces the other
 * Services.
 */
const maxBlockingStarts = 3

/**
 * Records that the actor for one Service has started or restarted.
 * A speaker that is starting announces nothing until every Service's actor has made its announcement decision.
 * Returns true if this actor has now crashed so often that the speaker stops waiting for it.
 */
export function onServiceStarted(
  state: AnnouncerState,
  key: ServiceKey,
  context: ActorContext<AnnouncerMessage>,
): boolean {
  const record = state.cache.records.get(key)
  if (record === undefined) return false
  record.starts++
  // The decision waits for `spread`, which must first see all addresses.
  decideOneService(state, key, context)
  return record.starts > maxBlockingStarts && state.pending.undecided.delete(key)
}

/** Stores a Service's announcement decision, and marks the affected layer 2 addresses and BGP prefixes as needing an update. */
export function onServiceDecided(
  { config, cache, pending, metrics }: AnnouncerState,
  message: DecisionResult,
  context: ActorContext<AnnouncerMessage>,
): void {
  const { key, outcomes, changes, inputs } = message
  const [input] = inputs
  const { records } = cache

  pending.deciding.end(key, "success")
  const record = records.get(key)
  if (record === undefined) return
  if (record.requested === inputs) record.requested = undefined

  for (const decided of [...record.decided, ...outcomes]) {
    for (const ip of decided.ips) pending.addresses.add(ip)
    pending.reports.add(decided.key)
  }
  if (
    outcomes.some(({ announcement }, index) => announcement !== record.decided[index]?.announcement) ||
    changes.length > 0
  )
    for (const prefix of [...record.decided, ...outcomes].flatMap(listAdvertisedPrefixes)) pending.prefixes.add(prefix)
  pending.isDirty = true

  if (config.history !== undefined)
    for (const change of changes) {
      const changed = { atMs: context.environment.clock.wallMs(), service: key, nodeName: input.view.nodeName }
      context.send(config.history, { kind: "announcement-changed", ...changed, ...change })
    }

  updateCachedService(cache, key, record, { decided: outcomes })
  pending.undecided.delete(key)

  const { loadBalancerClass } = config
  if (
    outcomes.every(({ announcement }) => announcement === undefined) &&
    !isManagedService(input.service, loadBalancerClass) &&
    !isManagedService(record.service, loadBalancerClass)
  ) {
    updateCachedService(cache, key, record, { ips: [], decided: [] })
    records.delete(key)
    pending.deciding.drop(key)
    context.stop(record.actor)
  }
  metrics.update(key, record, config.nodeName)
}
