import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PeersStatus } from "../peers/messages.ts"
import { decideBgp } from "../../decisions/announcement/bgp.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isOnlyDrained } from "../../decisions/announcement/layer2.ts"
import { isOurOwn, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { decideService, poolOf, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { DrainedService, DrainStatus } from "./drain-messages.ts"
import { drainsIn, isHandingOver } from "./drain.ts"
import type { Facts, ServiceRecord } from "./facts.ts"
import type { AnnouncerState } from "./state.ts"

/** Computed when asked: what is, and what a drain would do, by the same decisions. */
export function drainStatusOf(state: AnnouncerState, { sessions }: PeersStatus, nowMs: number): DrainStatus {
  const { config, drain, view, facts } = state
  const node = config.nodeName
  const services =
    view === undefined ? [] : [...facts.records.values()].flatMap((record) => statusesOf(state, record, view, nowMs))
  const routes = Object.fromEntries(
    sessions.flatMap(({ name, prefixesSent }) => (prefixesSent > 0 ? [[name, prefixesSent]] : [])),
  )
  const isEmpty = !services.some(({ state }) => state === "announced" || state === "handing-over")
  return omitUndefined({
    node,
    command: drain.drained,
    fault: view && nodeFault(view, node),
    services: services.sort((a, b) => (`${a.service} ${a.protocol}` < `${b.service} ${b.protocol}` ? -1 : 1)),
    routes,
    done: isEmpty && drain.waitingFor === undefined && Object.keys(routes).length === 0,
  })
}

function statusesOf(state: AnnouncerState, record: ServiceRecord, view: ClusterView, nowMs: number): DrainedService[] {
  const { decided, service } = record
  if (decided === undefined || service === undefined) return []
  const { facts, drain, members, layer2 } = state
  const endpoints = facts.endpoints.get(decided.key)
  const me = view.nodeName
  // Who would not know of a drain is asked anew: while nobody is drained it plays no part in what was decided.
  const { drained: others = [], unaware } = drainsIn(drain, members, me)
  const drained: ClusterView = {
    ...view,
    drained: new Set([...others, me]),
    unaware: unaware ?? new Set(),
  }
  const then = decideService(service, endpoints, drained)
  const isHandedOver = (ip: string) => !isHandingOver(drain, layer2, ip, nowMs)
  return [
    layer2Status(record, then, drained, new Set(layer2.table?.wire?.handingOver?.map(({ ip }) => ip)), isHandedOver),
    bgpStatus(facts, record, view),
  ].filter((status) => status !== undefined)
}

function layer2Status(
  { decided }: ServiceRecord,
  { decision: then }: ServiceVerdict,
  { nodeName }: ClusterView,
  former: ReadonlySet<string>,
  isHandedOver: (ip: string) => boolean,
): DrainedService | undefined {
  const now = decided?.verdict.decision
  if (decided === undefined || now?.kind !== "considered" || then.kind !== "considered") return undefined
  const { ips } = now
  const isHere = decided.announcement?.layer2 !== undefined
  const isDone = ips.every(isHandedOver)
  const isDrained = nodeFault(decided.on.view, nodeName) !== undefined
  const leader = then.layer2.because.find((reason) => reason.rule === "election")?.candidates[0]?.node
  const to = leader === nodeName ? undefined : leader
  const wasHere = ips.some((ip) => former.has(ip)) && (isDrained || !isDone)
  const nobody = to === undefined && !isHere && isOnlyDrained(now.layer2, nodeName)
  if (!isHere && !wasHere && !nobody) return undefined
  const here = isDrained ? "stays" : "announced"
  const state = isHere ? here : nobody ? "nobody" : isDone ? "gone" : "handing-over"
  return { service: decided.key, protocol: "layer2", ips, state, ...(to && { to }), alone: to === undefined }
}

function bgpStatus(
  { endpoints }: Facts,
  { decided, service }: ServiceRecord,
  view: ClusterView,
): DrainedService | undefined {
  const now = decided?.verdict.decision
  if (decided === undefined || service === undefined || now?.kind !== "considered") return undefined
  const isHere = decided.announcement?.bgp !== undefined
  const dropped = now.bgp.because.some((reason) => reason.rule === "node-fault" && isOurOwn(reason.fault))
  if (!isHere && !dropped) return undefined
  const pool = poolOf(now.ips, view.snapshot)
  const { speakers, nodes, nodeName } = view
  const others = [...(speakers === "off" || speakers === "unknown" ? nodes.keys() : speakers)]
  const alone = !others.some(
    (other) =>
      other !== nodeName &&
      pool !== undefined &&
      decideBgp(service, now.ips, pool, endpoints.get(decided.key), { ...view, nodeName: other }).decision.kind ===
        "announce",
  )
  const state = isHere ? "announced" : alone ? "nobody" : "gone"
  return { service: decided.key, protocol: "bgp", ips: now.ips, state, alone }
}
