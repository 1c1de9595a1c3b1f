import { isDeepStrictEqual } from "node:util"
import type { ServiceEndpoints, ServiceKey, SpeakerPodNameAndIp } from "../../config/objects.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { versionedMapSyncCheckIntervalMs } from "../../supervision/desired-state.ts"
import { setOrDelete } from "../../common/collections.ts"
import { hasLocalTrafficPolicy } from "../../decisions/announcement/endpoints.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { KubernetesWatchMessage } from "../api.ts"
import type { IpFailoverOrConflictMessage, Layer2StatusReport } from "../layer2/messages.ts"
import { collectServiceDiagnosisDetails } from "./service-details.ts"
import { logConfigurationReload, tryReloadSpeakerConfiguration, storePendingConfiguration } from "./configuration.ts"
import { computeNodeDrainStatus } from "./drain-status.ts"
import { listServicesBlockingNodeDrain, recordNodeDrainProgress, recordIpHandoverEnded } from "./drain.ts"
import {
  queueAllServicesForReevaluation,
  storeAnnouncementDecision,
  queueServiceForAnnouncementReconcile,
  reconcileQueuedServices,
  rebuildClusterStateSeenBySpeaker,
  storeServiceAndQueueReconcile,
  detectServiceActorCrashLoop,
} from "./evaluate.ts"
import {
  iterateAnnouncedServices,
  cacheServiceEndpoints,
  updateNodeInSpeakerCache,
  pruneDeletedNodesAndEndpoints,
} from "./cache.ts"
import { explainWhyGossipIsNotJoined } from "./joining.ts"
import { recordIpFailoverEvent, applyLayer2StatusReport } from "./layer2-table.ts"
import {
  withLatestGossipMembers,
  type GossipMembersForLayer2Election,
  stopWaitingForMissingGossipMembers,
  planGossipSyncOnAddressConflict,
  updateKnownGossipMembers,
} from "./members.ts"
import { type AnnouncerActorState, createAnnouncerActorState } from "./state.ts"
import { collectSpeakerMetrics, buildSpeakerStatus } from "./status.ts"
import { gossipUpdateDebounceMs } from "./sticky-claims.ts"
import {
  recomputeIpsProtectedFromFailback,
  publishLayer2AddressesAndBgpRoutes,
  scheduleLayer2AndBgpUpdate,
  publishNodeDrainState,
  publishGossipMetadata,
  subscribeToLayer2ThreadReports,
  sendLayer2StateToStatusReporter,
  publishServicesToStatusReporter,
  resendAllBgpRoutes,
  resendAllServicesToStatusReporter,
  resendAnnouncementsAfterMissedUpdate,
  getClusterStateAffectingAnnouncements,
  resendAllServiceIpsToLayer2Thread,
  sendAnnouncedIpsToSplitBrainDetector,
  initializeStartedWorkerThread,
  sendVersionsToDetectMissedUpdates,
} from "./publish.ts"
import type { AnnouncerActorConfig, AnnouncerMessage } from "./wiring.ts"
import { planIpWithdrawalsDuringSplitBrain, logIpsWithdrawnDuringSplitBrain } from "./witness.ts"
import { delayNewEndpointsForKubeProxySync } from "./stabilizing-endpoints.ts"

/**
 * Decides which Services this node announces. Passes their addresses to the ARP and NDP responder, and their routes to
 * BGP.
 *
 *     API actor ─ objects ─►┌───────────┐── evaluate ──►┌─────────┐ one per Service,
 *     gossip ── members ───►│ announcer │◄── decided ───│ service │ below this actor
 *     threads ── reports ──►└───────────┘               └─────────┘
 *                            │  addresses ────────► layer 2 thread
 *                            │  prefixes ─────────► ../peers
 *                            └─ Services ─────────► ../reports
 */
export const announcerActor: Actor<AnnouncerActorConfig, AnnouncerActorState, AnnouncerMessage> = {
  kind: "announcer",
  supervision: {
    strategy: "one_for_one",
    // Allow unlimited restarts. Otherwise one Service's crashing actor would stop the announcements of all Services.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 10, maxMs: 5_000, jitter: 0.2 },
  },
  start(config, context) {
    if (config.gossip !== undefined) {
      context.send(config.gossip, { kind: "subscribe", subscriber: context.self })
      context.timers.set("joining", joinWarningDelayMs, { kind: "joining-due" })
    }
    subscribeToLayer2ThreadReports(config, context)
    if (config.witness !== undefined) context.send(config.witness.ref, { kind: "subscribe", subscriber: context.self })
    context.timers.every("check-versions", versionedMapSyncCheckIntervalMs, { kind: "check-versions" })
    return createAnnouncerActorState(config, context)
  },
  receive(state, message, context) {
    const before = { ...state }
    handle(state, message, context)
    propagateChanges(before, state, context)
    return state
  },
}

/** Updates this node's layer 2 and BGP announcements, gossip metadata and status after the announcer handles a message. */
function propagateChanges(
  before: AnnouncerActorState,
  state: AnnouncerActorState,
  context: ActorContext<AnnouncerMessage>,
): void {
  const hasChanged = !isSame(before, state)
  if (hasChanged) {
    rebuildClusterStateSeenBySpeaker(state, context)
    joinWhenReady(state, context)
    if (!isSame(getClusterStateAffectingAnnouncements(before), getClusterStateAffectingAnnouncements(state))) {
      state.pending.isDirty = true
      // Schedule an update of this node's announcements, unless a change to the cluster state has already scheduled
      // one.
      if (state.view === before.view) scheduleLayer2AndBgpUpdate(state, context)
    }
  }
  if (state.drain.waitingFor?.size === 0) publishNodeDrainState(state, context)
  else if (!hasChanged) return
  publishGossipMetadata(state, context)
  sendLayer2StateToStatusReporter(state, context)
}

const isSame = <Parts extends object>(a: Parts, b: Parts): boolean =>
  (Object.keys(a) as (keyof Parts)[]).every((part) => a[part] === b[part])

/** Stores the endpoints of a Service, and queues a new decision whether this node announces the Service. */
function onEndpoints(
  state: AnnouncerActorState,
  key: ServiceKey,
  allEndpoints: ServiceEndpoints,
  context: ActorContext<AnnouncerMessage>,
): void {
  const { cache, view } = state
  const { service } = cache.records.get(key) ?? {}
  // With `externalTrafficPolicy: Local` and heartbeat-based failover, a node that gains its first endpoint may have to
  // wait for kube-proxy to sync before it announces the Service.
  const mayWait =
    cache.isSynced && view?.hasFailoverRanks === true && service !== undefined && hasLocalTrafficPolicy(service)
  const before = { counted: cache.endpoints.get(key), stabilizing: cache.stabilizing.get(key) }
  const nowMs = context.environment.clock.monotonicMs()
  const { counted, stabilizing } = mayWait
    ? delayNewEndpointsForKubeProxySync(allEndpoints, before, nowMs)
    : { counted: allEndpoints, stabilizing: undefined }
  setOrDelete(cache.stabilizing, key, stabilizing)
  if (stabilizing !== undefined)
    context.timers.set(`endpoints:${key}`, Math.ceil(stabilizing.dueMs - nowMs), { kind: "endpoints-due", key })
  cacheServiceEndpoints(cache, key, counted)
  queueServiceForAnnouncementReconcile(state, key, context)
}

function handle(state: AnnouncerActorState, message: AnnouncerMessage, context: ActorContext<AnnouncerMessage>): void {
  const { config, cache, drain } = state
  switch (message.kind) {
    case "service":
      cache.updates++
      return storeServiceAndQueueReconcile(state, message.key, message.service, context)
    case "endpoints":
      cache.updates++
      return onEndpoints(state, message.key, message.endpoints, context)
    case "endpoints-due": {
      const stabilizing = cache.stabilizing.get(message.key)
      if (stabilizing !== undefined) onEndpoints(state, message.key, stabilizing.all, context)
      return
    }
    case "node":
      cache.updates++
      state.cache = updateNodeInSpeakerCache(cache, message.name, message.node)
      return
    case "configuration":
      cache.updates++
      state.configuration = storePendingConfiguration(state.configuration, message.resources)
      if (cache.isSynced) configure(state, context)
      return
    case "speaker-pods":
      return onSpeakerPods(state, message.pods, context)
    case "service-reports":
    case "silent-nodes":
      // Ignore these messages. Only the controller watches the speakers' reports about Services and unresponsive nodes.
      return
    case "synced":
      return onSynced(state, message, context)
    case "connection":
      state.cache = { ...cache, connection: { connected: message.connected, reason: message.reason } }
      return
    case "kubernetes-watcher-exited":
      state.cache = { ...cache, listedEndpoints: new Set() }
      return
    case "members": {
      const { membership, speakerAddresses } = state.members
      return onMembership(state, withLatestGossipMembers(membership, message.members, speakerAddresses), context)
    }
    case "settle":
      return onMembership(state, stopWaitingForMissingGossipMembers(state.members.membership), context)
    case "joining-due":
      return logJoinBlocker(state, message.lastLogged, context)
    case "layer2-report":
      return onLayer2Report(state, message, context)
    case "witness-report":
      state.splitBrain = { ...state.splitBrain, report: message }
      return yieldToWitness(state, context)
    case "layer2-event":
      return onLayer2Event(state, message, context)
    case "witness-due":
      return yieldToWitness(state, context)
    case "reports-due":
      state.pending.reportDeadlineMs = undefined
      return publishServicesToStatusReporter(state, context)
    case "claims-due":
      return recomputeIpsProtectedFromFailback(state, context)
    case "thread-started":
      return initializeStartedWorkerThread(state, message.thread, context)
    case "peers-started":
      return resendAllBgpRoutes(state, context)
    case "resync":
      return resendAnnouncementsAfterMissedUpdate(state, message, context)
    case "check-versions":
      return sendVersionsToDetectMissedUpdates(state, context)
    case "reports-started":
      if (state.networkState !== undefined) context.send(config.reports, state.networkState)
      return resendAllServicesToStatusReporter(state, context)
    case "last-valid": {
      const { configuration } = state
      if (configuration.snapshot === undefined) state.configuration = { ...configuration, snapshot: message.snapshot }
      return
    }
    case "restore":
      if (message.saved !== undefined && !state.layer2.table.isPublished) state.layer2.table.restore(message.saved)
      if (state.layer2.isWaiting) resendAllServiceIpsToLayer2Thread(state, context)
      return
    case "service-started":
      if (detectServiceActorCrashLoop(state, message.key, context)) scheduleLayer2AndBgpUpdate(state, context)
      return
    case "evaluate-due":
      // Decide whether to announce each queued Service.
      // If no Service needs a decision, go straight to updating layer 2 and BGP.
      if (!reconcileQueuedServices(state, context)) scheduleLayer2AndBgpUpdate(state, context)
      return
    case "decided":
      storeAnnouncementDecision(state, message, context)
      recordNodeDrainProgress(drain, message)
      return scheduleLayer2AndBgpUpdate(state, context)
    case "flush":
      publishLayer2AddressesAndBgpRoutes(state, context)
      if (state.configuration.refusedFor !== undefined) configure(state, context)
      return
    case "drain":
      if (message.isDrained === drain.isDrained) return
      context.log.info(message.isDrained ? "this node is being drained" : "the manual drain of this node has ended", {
        event: message.isDrained ? "drain" : "undrain",
        node: config.nodeName,
      })
      state.drain = {
        ...drain,
        isDrained: message.isDrained,
        waitingFor: listServicesBlockingNodeDrain(cache.records, canDecide(state)),
      }
      return
    case "drain-status": {
      const nowMs = context.environment.clock.monotonicMs()
      return context.send(message.replyTo, computeNodeDrainStatus(state, message.bgp, nowMs))
    }
    case "leave": {
      const { replyTo } = message
      const waitingFor = drain.isLeaving
        ? drain.waitingFor
        : listServicesBlockingNodeDrain(cache.records, canDecide(state))
      state.drain = { ...drain, isLeaving: true, replyTo, waitingFor: waitingFor ?? new Set() }
      return
    }
    case "get-service-details":
      return context.send(message.replyTo, collectServiceDiagnosisDetails(cache, state.members.byName, message.key))
    case "status":
      return context.send(message.replyTo, buildSpeakerStatus(state, message.bgp, message.query))
    case "metrics":
      return context.send(message.replyTo, collectSpeakerMetrics(state, message.bgp))
  }
}

const canDecide = ({ cache, view }: AnnouncerActorState): boolean => cache.isSynced && view !== undefined

/** Runs when the Kubernetes watches have synced. Removes cached objects that no longer exist in the API server. */
function onSynced(
  state: AnnouncerActorState,
  listed: KubernetesWatchMessage & { kind: "synced" },
  context: ActorContext<AnnouncerMessage>,
): void {
  for (const key of state.cache.records.keys())
    if (!listed.services.has(key)) storeServiceAndQueueReconcile(state, key, undefined, context)
  state.cache = pruneDeletedNodesAndEndpoints(state.cache, listed)
  // If the speaker Pods are not watched, this actor never receives their IP addresses. Continue with an empty list.
  if (state.members.speakerAddresses === undefined) onSpeakerPods(state, [], context)
  configure(state, context)
  queueAllServicesForReevaluation(state, context)
}

/** Activates the newest configuration, unless it is invalid or would leave an announced Service without a pool. */
function configure(state: AnnouncerActorState, context: ActorContext<AnnouncerMessage>): void {
  const { config, configuration, cache } = state
  if (configuration.resources === undefined) return
  const announcements = iterateAnnouncedServices(cache.records)
  const { next, verdict } = tryReloadSpeakerConfiguration(configuration, configuration.resources, config, announcements)
  state.configuration = next
  logConfigurationReload(verdict, configuration, context.log)
  if (verdict.kind === "accepted") context.send(config.stateHolder, verdict)
  const { reported: condition } = next
  if (condition === undefined) return
  const hasChanged = condition !== configuration.reported
  if (config.history !== undefined && (hasChanged || verdict.kind === "accepted"))
    context.send(config.history, { kind: "configuration-checked", atMs: context.environment.clock.wallMs(), condition })
  if (hasChanged) config.api.reportConfiguration({ component: "speaker", nodeName: config.nodeName, condition })
}

function onSpeakerPods(
  state: AnnouncerActorState,
  pods: readonly SpeakerPodNameAndIp[],
  context: ActorContext<AnnouncerMessage>,
): void {
  const addresses = [...new Set(pods.map(({ podIP }) => podIP))].filter((address) => address !== "").sort()
  if (isDeepStrictEqual(addresses, state.members.speakerAddresses)) return
  state.members = { ...state.members, speakerAddresses: addresses }
  const { membership } = state.members
  if (membership.received !== undefined)
    onMembership(state, withLatestGossipMembers(membership, membership.received, addresses), context)
}

/**
 * Joins the gossip cluster once this speaker has listed all Services and has a valid configuration. Joining earlier would drop
 * traffic: as soon as this node joins, other speakers stop announcing the addresses for which it wins the election.
 */
function joinWhenReady(state: AnnouncerActorState, context: ActorContext<AnnouncerMessage>): void {
  const { config, members } = state
  const { speakerAddresses, joined, membership } = members
  if (config.gossip === undefined || speakerAddresses === undefined || speakerAddresses === joined) return
  if (joined === undefined && !canDecide(state)) return
  state.members = { ...members, joined: speakerAddresses }
  context.send(config.gossip, { kind: "peers", addresses: speakerAddresses })
  if (membership.received !== undefined && !membership.hasDiscoveryEnded) scheduleAcceptMembers(state, context)
}

/** The delay before the speaker logs why it has not joined gossip. A node that is short of CPU needs seconds to start. */
const joinWarningDelayMs = 10_000

/** Logs why this node has not joined the other speakers in gossip, once per reason. */
function logJoinBlocker(
  state: AnnouncerActorState,
  lastLogged: string | undefined,
  { log, timers }: ActorContext<AnnouncerMessage>,
): void {
  const missing = explainWhyGossipIsNotJoined(state)
  if (missing === undefined) return
  if (missing !== lastLogged)
    log.warn(`this speaker has not fully joined the gossip cluster because ${missing}`, {
      op: "memberDiscovery",
    })
  timers.set("joining", joinWarningDelayMs, { kind: "joining-due", lastLogged: missing })
}

/** How long elections wait for a complete member list after gossip starts. */
const memberListTimeoutMs = 2_000

/** Starts the timer after which layer 2 leader elections proceed even if gossip has not discovered all speakers. */
function scheduleAcceptMembers({ members }: AnnouncerActorState, context: ActorContext<AnnouncerMessage>): void {
  if (members.joined !== undefined) context.timers.set("settle", memberListTimeoutMs, { kind: "settle" })
}

function onMembership(
  state: AnnouncerActorState,
  membership: GossipMembersForLayer2Election,
  context: ActorContext<AnnouncerMessage>,
): void {
  const { members, cache, config } = state
  state.members = updateKnownGossipMembers(members, membership, cache.nodes, config.nodeName)
  if (membership.hasDiscoveryEnded) context.timers.cancel("settle")
  else if (members.membership.received === undefined) scheduleAcceptMembers(state, context)
  yieldToWitness(state, context)
}

/**
 * Recomputes which addresses this node must give up because the Redis server (`--witness`) shows that another node also
 * announces them.
 */
function yieldToWitness(
  state: AnnouncerActorState,
  { environment, timers, log }: ActorContext<AnnouncerMessage>,
): void {
  const { config, members, splitBrain } = state
  if (config.witness === undefined || splitBrain.report === undefined) return
  const nowMs = environment.clock.monotonicMs()
  const yieldInput = { self: config.nodeName, onSplit: config.witness.onSplit, members: members.byName }
  const { next, dueMs } = planIpWithdrawalsDuringSplitBrain(splitBrain, yieldInput, nowMs)
  state.splitBrain = next
  for (const text of next.yielded.symmetricDifference(splitBrain.yielded)) {
    const ip = parseIp(text)
    if (ip !== undefined) state.pending.addresses.add(ip)
  }
  if (dueMs === Number.POSITIVE_INFINITY) timers.cancel("witness")
  else timers.set("witness", dueMs - nowMs, { kind: "witness-due" })
  logIpsWithdrawnDuringSplitBrain(splitBrain, next, log)
}

function onLayer2Report(
  state: AnnouncerActorState,
  report: Layer2StatusReport,
  context: ActorContext<AnnouncerMessage>,
): void {
  const known = state.layer2.report
  state.layer2 = applyLayer2StatusReport(state.layer2, report, context.environment.clock.monotonicMs())
  if (!isDeepStrictEqual(known?.liveness, report.liveness)) recomputeIpsProtectedFromFailback(state, context)
  sendAnnouncedIpsToSplitBrainDetector(state, context)
}

function onLayer2Event(
  state: AnnouncerActorState,
  message: IpFailoverOrConflictMessage,
  context: ActorContext<AnnouncerMessage>,
): void {
  const { config, drain, layer2, members } = state
  const nowMs = context.environment.clock.monotonicMs()
  context.send(config.reports, message)
  if (config.history !== undefined) context.send(config.history, message)
  recordIpHandoverEnded(drain, message)
  recordIpFailoverEvent(layer2, message, nowMs)
  const { kind } = message.event
  if (kind === "taken-over" || kind === "yielded") {
    context.timers.set("claims", gossipUpdateDebounceMs, { kind: "claims-due" })
  }
  if (config.gossip === undefined) return
  const { updatedMembers, peerToSyncWith } = planGossipSyncOnAddressConflict(members, message, nowMs)
  state.members = updatedMembers
  if (peerToSyncWith !== undefined) context.send(config.gossip, { kind: "sync", name: peerToSyncWith })
}
