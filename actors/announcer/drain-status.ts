import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Announcement } from "../../decisions/announcement/transition.ts"
import type { Ip } from "../../protocols/ip.ts"
import { decideBgp } from "../../decisions/announcement/bgp.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isOnlyDrained, findLayer2Leader } from "../../decisions/announcement/layer2.ts"
import { isDrainReason, findIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"
import { decideService, type ProtocolDecisions } from "../../decisions/announcement/service.ts"
import type { DrainedService, DrainStatus } from "./drain-messages.ts"
import { findDrainedNodes, isHandingOver } from "./drain.ts"
import type { AnnouncerCache, CachedService } from "./cache.ts"
import type { AnnouncerState } from "./state.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"

/** Computes the progress of a drain. On a node that is not drained, it predicts the effect of a drain. */
export function computeDrainStatus(state: AnnouncerState, nowMs: number): DrainStatus {
  const { config, drain, view, cache } = state
  const { sessions, sessionsUnknown } = state.bgp
  const node = config.nodeName
  // Count this node as drained even if it is not, to predict where its Services would move.
  const drains = findDrainedNodes({ ...drain, isDrained: true }, state.members, node)
  const services =
    view === undefined
      ? []
      : [...cache.records.values()].flatMap((record) =>
          listDrainedServices(state, record, view, { ...view, ...drains }, nowMs),
        )
  const routes = Object.fromEntries(
    sessions.flatMap(({ name, prefixesSent }) => (prefixesSent > 0 ? [[name, prefixesSent]] : [])),
  )
  const isEmpty = services.every(({ state }) => state === "moved" || state === "unannounced")
  return omitUndefined({
    node,
    command: drain.isDrained,
    ineligibleReason: view && findIneligibleReason(view, node),
    services: services.sort((a, b) => (`${a.service} ${a.protocol}` < `${b.service} ${b.protocol}` ? -1 : 1)),
    routes,
    done: isEmpty && drain.waitingFor === undefined && Object.keys(routes).length === 0 && !sessionsUnknown,
  })
}

function listDrainedServices(
  state: AnnouncerState,
  record: CachedService,
  view: ClusterView,
  drainedView: ClusterView,
  nowMs: number,
): DrainedService[] {
  const { decided, service, shared } = record
  if (decided === undefined || service === undefined) return []
  const { cache, drain, layer2 } = state
  const endpoints = cache.endpoints.get(service.key)
  const scope = { shared, shortlist: drainedView.withoutDrainSupport === undefined ? decided.shortlist : undefined }
  const { decision: now } = decideService(service, endpoints, view, scope)
  const { decision: afterDrain } = decideService(service, endpoints, drainedView, scope)
  if (now.kind !== "considered" || afterDrain.kind !== "considered") return []
  const current = { service, announcement: decided.announcement, now }
  const wasOwn = (ip: Ip) => layer2.table.entries.get(ip)?.role === "handing-over" || drain.handingOver.has(ip)
  const isHandedOver = (ip: string) => !isHandingOver(drain, layer2, ip, nowMs)
  return [
    buildLayer2Status(current, afterDrain, view, wasOwn, isHandedOver),
    buildBgpStatus(cache, current, view),
  ].filter((status) => status !== undefined)
}

interface CurrentDecision {
  readonly service: ParsedService
  readonly announcement: Announcement | undefined
  readonly now: ProtocolDecisions
}

function buildLayer2Status(
  { service, announcement, now }: CurrentDecision,
  afterDrain: ProtocolDecisions,
  view: ClusterView,
  wasOwn: (ip: Ip) => boolean,
  isHandedOver: (ip: string) => boolean,
): DrainedService | undefined {
  const { nodeName } = view
  const ips = now.layer2Ips ?? now.ips
  const isAnnouncedLocally = announcement?.layer2 !== undefined
  const isDone = ips.every(isHandedOver)
  const isDrained = findIneligibleReason(view, nodeName) !== undefined
  const leader = findLayer2Leader(afterDrain.layer2)
  const to = leader === nodeName ? undefined : leader
  const wasAnnouncedLocally = ips.some(wasOwn) && (isDrained || !isDone)
  const isUnannounced = to === undefined && !isAnnouncedLocally && isOnlyDrained(now.layer2, nodeName)
  if (!isAnnouncedLocally && !wasAnnouncedLocally && !isUnannounced) return undefined
  // Just after the drain, the Service's actor has not decided again yet.
  const localState = !isDrained ? "announced" : now.layer2.decision.kind === "announce" ? "retained" : "handing-over"
  const state = isAnnouncedLocally ? localState : isUnannounced ? "unannounced" : isDone ? "moved" : "handing-over"
  return omitUndefined({
    service: service.key,
    protocol: "layer2",
    ips,
    state,
    to: to || undefined,
    isOnlyCandidate: to === undefined,
  })
}

function buildBgpStatus(
  { endpoints }: AnnouncerCache,
  { service, announcement, now }: CurrentDecision,
  view: ClusterView,
): DrainedService | undefined {
  const isAnnouncedLocally = announcement?.bgp !== undefined
  const isWithdrawnByDrain = now.bgp.reasons.some(
    (reason) => reason.rule === "node-ineligible" && isDrainReason(reason.reason),
  )
  if (!isAnnouncedLocally && !isWithdrawnByDrain) return undefined
  const pool = findServicePool(now.ips, view.snapshot, service)
  const { speakers, nodes, nodeName } = view
  const others = [...(speakers === "off" || speakers === "unknown" ? nodes.keys() : speakers)]
  const isOnlyCandidate = !others.some(
    (other) =>
      other !== nodeName &&
      pool !== undefined &&
      decideBgp(service, now.ips, pool, endpoints.get(service.key), { ...view, nodeName: other }).decision.kind ===
        "announce",
  )
  const state = isAnnouncedLocally ? "announced" : isOnlyCandidate ? "unannounced" : "moved"
  return { service: service.key, protocol: "bgp", ips: now.ips, state, isOnlyCandidate }
}
