import { omitUndefined } from "../../common/omit-undefined.ts"
import { type BgpEffect, type BgpEvent, stepBgp } from "../../protocols/bgp/session.ts"
import { describeDownReason, type SessionDownReason } from "../../protocols/bgp/down-reason.ts"
import { recordFailure } from "../../protocols/bgp/failure.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import { sessionEnded } from "../history/activity.ts"
import { setDesiredRoutes, type AdjRibOut, createAdjRibOut, sendUpdateBatch, markRefresh } from "./adj-rib-out.ts"
import { type BgpConnection, type BgpConnectionHandlers, openConnection } from "./connection.ts"
import { createImportState, buildMaxPrefixCease } from "./import-state.ts"
import { withdrawImportedRoutes, importPeerUpdate } from "./peer-imports.ts"
import { borrowRouterId, followDirectRoute, type LocalLink } from "./local-link.ts"
import { logStateChange, logRefusedRoutes, logUnsentRoutes } from "./log.ts"
import { getConnection, type PeerContext, type PeerState } from "./peer-state.ts"
import { listCapabilities, extractLastNotification } from "./report.ts"
import { needsInterfaceAddress, shouldReplaceNextHop } from "./next-hops.ts"
import { buildRibOutContext } from "./routes.ts"

/** Passes an event to the BGP state machine and performs its effects. Does not resolve connection collisions. */
export function stepSession(state: PeerState, event: BgpEvent, context: PeerContext): PeerState {
  if (state.session === undefined) return state
  const [session, effects] = stepBgp(state.session, event, context.environment.random.u32())
  const next = effects.reduce<PeerState>((current, effect) => performEffect(current, effect, context), {
    ...state,
    session,
  })
  if (event.kind === "open") return { ...next, opens: { ...next.opens, received: listCapabilities(event.open) } }
  const violation =
    event.kind === "update" && event.update !== undefined ? importPeerUpdate(next, event.update, context) : undefined
  return violation === undefined ? next : stopForPrefixLimit(violation.familyOverPrefixLimit, next, context)
}

/** Shuts the session down because the peer exceeded its prefix limit. */
function stopForPrefixLimit(family: IpFamily, state: PeerState, context: PeerContext): PeerState {
  const maximum = state.importing?.settings.maximum ?? 0
  const ended = stepSession(state, { kind: "stop", notification: buildMaxPrefixCease(family, maximum) }, context)
  const lastError = `the peer exceeded the import limit of ${maximum} routes, so the session stays down until its settings change`
  return { ...ended, lastError }
}

/** The longest back-off while BFD is Up. The router is alive then, and may only refuse connections for a while after an error. */
const bfdUpRetryMs = 3_000

export function performEffect(state: PeerState, effect: BgpEffect, context: PeerContext): PeerState {
  switch (effect.kind) {
    case "connect":
      return connect(state, effect.timeoutMs, context)
    case "send":
      getConnection(state)?.send(effect.message)
      return effect.message.kind === "open" ? { ...state, opens: { offered: listCapabilities(effect.message) } } : state
    case "close": {
      getConnection(state)?.finish()
      const { connection: _, ...rest } = state
      return rest
    }
    case "set-timer": {
      const { timer, afterMs } = effect
      const isPrompt =
        timer === "retry" && state.path?.isUp === true && state.desired?.session.connectSeconds === undefined
      context.timers.set(timer, isPrompt ? Math.min(afterMs, bfdUpRetryMs) : afterMs, { kind: "timer", timer })
      return state
    }
    case "cancel-timers":
      for (const timer of ["retry", "hold", "keepalive", "backoff-reset"] as const) context.timers.cancel(timer)
      return state
    case "state-changed":
      return onStateChanged(state, effect, context)
    case "refresh":
      return handleRouteRefresh(state, effect.family, context)
  }
}

function connect(state: PeerState, timeoutMs: number | undefined, context: PeerContext): PeerState {
  if (state.target === undefined) return state
  const id = state.connections + 1
  const connection = openConnection(
    context.environment,
    { ...state.target, timeoutMs: timeoutMs ?? state.target.timeoutMs },
    getConnectionOptions(state),
    createConnectionHandlers(id, context),
  )
  return { ...withConnection(state, id, connection), connection: id, isInbound: false }
}

export const getConnectionOptions = ({ counters, desired }: PeerState) => ({
  counters,
  shouldKeepUpdates: desired?.session.import !== undefined,
})

export const createConnectionHandlers = (id: number, context: PeerContext): BgpConnectionHandlers => ({
  events: (events) => context.send(context.self, { kind: "received", connection: id, events }),
  drained: () => context.send(context.self, { kind: "drained", connection: id }),
  onClosed: () => context.send(context.self, { kind: "gone", connection: id }),
})

export const withConnection = (state: PeerState, id: number, connection: BgpConnection): PeerState => ({
  ...state,
  connections: id,
  open: new Map(state.open).set(id, connection),
})

function onStateChanged(
  state: PeerState,
  effect: Extract<BgpEffect, { kind: "state-changed" }>,
  context: PeerContext,
): PeerState {
  const sinceMs = context.environment.clock.wallMs()
  const ups = state.ups + Number(effect.to === "established")
  const downs = state.downs + Number(effect.from === "established")
  const lostMs = effect.from === "established" ? sinceMs : state.lostMs
  const lastNotification = extractLastNotification(effect.reason, sinceMs) ?? state.lastNotification
  const next = withLastError(omitUndefined({ ...state, sinceMs, ups, downs, lostMs, lastNotification }), effect.reason)
  // A minute of quick attempts would fill the log with one line.
  const isRepeat =
    state.session?.quickTries !== undefined &&
    effect.reason !== undefined &&
    effect.from !== "established" &&
    next.lastError === state.lastError
  if (state.desired !== undefined && !isRepeat) logStateChange(context.log, state.desired, effect)
  if (effect.to === "established") return establish(next, context)
  if (effect.from !== "established") return next
  if (state.desired !== undefined && state.ribOut?.pending !== undefined && next.failure !== undefined) {
    logUnsentRoutes(context.log, state.desired, next.lastError ?? "session ended")
  }
  for (const timer of ["pump", "next-hops", "route-refresh ipv4", "route-refresh ipv6"]) context.timers.cancel(timer)
  const { ribOut, ...rest } = next
  const { isRecorded, name: group, parent } = state.config
  if (isRecorded) {
    const change = { group, added: [], removed: [...(ribOut?.sent.keys() ?? [])], reason: sessionEnded }
    context.send(parent, { kind: "sent", change })
  }
  return withdrawImportedRoutes(rest, context)
}

/** Records why the BGP session went down. */
function withLastError(state: PeerState, reason: SessionDownReason | undefined): PeerState {
  if (reason === undefined) return state
  const text = describeDownReason(reason)
  const failure = recordFailure(state.failure, reason, state.sinceMs)
  if (failure === undefined || failure.kind === "notification")
    return omitUndefined({ ...state, failure, lastError: text, cause: failure && text })
  // Add the original cause to a TCP error, because many routers refuse connections for a while after a NOTIFICATION.
  return { ...state, failure, lastError: state.cause === undefined ? text : `${text}; before that: ${state.cause}` }
}

/** Linux ends a connection after this many vain attempts to send without a route (`tcp_retries2`). They must fill the hold time. */
const kernelRetries = 15

function establish(state: PeerState, context: PeerContext): PeerState {
  const { desired, session } = state
  const local = getConnection(state)?.local
  const negotiated = session?.negotiated
  if (local === undefined || negotiated === undefined || desired === undefined) return state
  // With TCP's doubling pauses, the router's hold timer would expire long after a fault has ended.
  if (negotiated.holdSeconds > 0)
    getConnection(state)?.retransmits?.hasten((negotiated.holdSeconds * 1000) / kernelRetries)
  const routeContext = buildRibOutContext(desired.session, { local, link: readLink(state, context) }, negotiated)
  if (needsInterfaceAddress(desired.session, local))
    context.timers.set("next-hops", nextHopCheckMs, { kind: "next-hops" })
  const ribOut = createAdjRibOut(routeContext, negotiated.endOfRib ? negotiated.families : [])
  const importing = createImportState(desired.session, local, negotiated, state.rejected)
  return advertiseRoutes(omitUndefined({ ...state, cause: undefined, failure: undefined, ribOut, importing }), context)
}

/** Reads the interface of the established connection, with the last resorts for a family that has no next hop there. */
function readLink(state: PeerState, { environment }: PeerContext): LocalLink | undefined {
  const connection = getConnection(state)
  const link = connection?.readLink()
  const negotiated = state.session?.negotiated
  if (connection === undefined || link === undefined || negotiated === undefined) return undefined
  const settings = state.desired?.session
  const routed = followDirectRoute(environment, link, connection.remoteEnd.address, settings?.vrf)
  const needsIpv4 = negotiated.families.includes("ipv4") && !negotiated.extendedNextHop
  return needsIpv4 ? borrowRouterId(environment, routed, settings?.routerId) : routed
}

/** The interval at which the interface's addresses are read again, if one of them has to serve as a BGP next hop. */
const nextHopCheckMs = 5_000

/** Selects the BGP next hops again, as the interface's addresses may have changed. Readvertises routes whose next hop changed. */
export function recheckNextHops(state: PeerState, context: PeerContext): PeerState {
  const { ribOut, desired, session } = state
  const connection = getConnection(state)
  const negotiated = session?.negotiated
  if (ribOut === undefined || desired === undefined || connection === undefined) return state
  const { local } = connection
  if (local === undefined || negotiated === undefined) return state
  context.timers.set("next-hops", nextHopCheckMs, { kind: "next-hops" })
  const link = readLink(state, context)
  if (link === undefined) return state
  const next = buildRibOutContext(desired.session, { local, link }, negotiated)
  const { nextHops } = ribOut.context
  const changedFamilies = negotiated.families.filter((family) =>
    shouldReplaceNextHop(next.nextHops[family], nextHops[family], link.addresses),
  )
  if (changedFamilies.length === 0) return state
  const hops = Object.fromEntries(changedFamilies.map((family) => [family, next.nextHops[family]]))
  const moved: AdjRibOut = { ...ribOut, context: { ...ribOut.context, nextHops: { ...nextHops, ...hops } } }
  const refreshed = changedFamilies.reduce<AdjRibOut>(
    (current, family) => markRefresh(current, family, false, connection),
    moved,
  )
  return advertiseRoutes({ ...state, ribOut: refreshed }, context)
}

/**
 * The minimum interval between two route refreshes for a peer. It limits the load, because each ROUTE-REFRESH makes this node
 * resend all routes of an address family.
 */
const minRefreshIntervalMs = 1_000

export function handleRouteRefresh(state: PeerState, family: IpFamily, context: PeerContext): PeerState {
  const { ribOut, session } = state
  const connection = getConnection(state)
  if (ribOut === undefined || connection === undefined) return state
  const retry = { kind: "route-refresh", family } as const
  if (!context.timers.throttle(`route-refresh ${family}`, minRefreshIntervalMs, retry)) return state
  const isEnhanced = session?.negotiated?.routeRefresh === "enhanced"
  return advertiseRoutes({ ...state, ribOut: markRefresh(ribOut, family, isEnhanced, connection) }, context)
}

/** Computes the UPDATEs for the desired routes, and sends the first batch. */
export function advertiseRoutes(state: PeerState, context: PeerContext): PeerState {
  const { ribOut, desired } = state
  if (ribOut === undefined || desired === undefined) return state
  const updated = setDesiredRoutes(ribOut, [...desired.routes, ...(state.gracefulShutdownRoutes ?? [])])
  logRefusedRoutes(context.log, desired, ribOut.refused, updated.refused)
  return flushUpdates({ ...state, ribOut: updated }, context)
}

export function flushUpdates(state: PeerState, context: PeerContext): PeerState {
  const connection = getConnection(state)
  if (state.ribOut === undefined || connection === undefined) return state
  const { ribOut, updatesSent, hasMore, prefixes } = sendUpdateBatch(state.ribOut, connection)
  const { isRecorded, name: group, parent } = state.config
  if (isRecorded && prefixes.length > 0) {
    const { added = [], removed = [] } = Object.groupBy(prefixes, (one) => (ribOut.sent.has(one) ? "added" : "removed"))
    context.send(parent, { kind: "sent", change: { group, added, removed } })
  }
  if (hasMore) context.timers.set("pump", 0, { kind: "pump" })
  return { ...state, ribOut, updatesSent: state.updatesSent + updatesSent }
}
