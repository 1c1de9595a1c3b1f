import { omitUndefined } from "../../common/omit-undefined.ts"
import { isDeepStrictEqual } from "node:util"
import { ceaseSubcode } from "../../protocols/bgp/iana.ts"
import { createCease, type BgpNotification } from "../../protocols/bgp/notification.ts"
import { emptyRejectionCounts } from "../../protocols/bgp/rib-in.ts"
import {
  type BgpEvent,
  type BgpSession,
  type BgpTimer,
  createBgpSession,
  type SessionConfig,
} from "../../protocols/bgp/session.ts"
import type { Actor } from "../../supervision/actor.ts"
import { createMessageCounters } from "./counters.ts"
import type { DesiredBgpPeer } from "./messages.ts"
import { selectCapabilities } from "./offer.ts"
import { bfdChangeToBgpEvents } from "./path.ts"
import { advertiseRoutes, recheckNextHops, handleRouteRefresh, flushUpdates } from "./peer-effects.ts"
import { requestRouteRefresh, publishImportedRoutes } from "./peer-imports.ts"
import { getConnection, type PeerConfig, type PeerContext, type PeerMessage, type PeerState } from "./peer-state.ts"
import { buildSessionReport } from "./report.ts"
import { buildRoutesReport } from "./routes-report.ts"
import { tagGracefulShutdown, findDrainingRoutes } from "./routes.ts"
import { resolveBgpSession, isSameRouter } from "./settings.ts"
import { dispatchEvent, dispatchCollidingEvent, onInboundConnection } from "./collision.ts"

/*
 * A peer actor runs the BGP session with one peer. Its parent sends it the desired settings and routes, and can ask it
 * to close. The actor exchanges BGP messages over a TCP connection, and reports the session's state to the parent.
 *
 *           desired, close                       events of the session
 *   parent ───────────────► peer ◄──────────────────────────────────── connection ◄──► TCP
 *          ◄───────────────      ───────────────────────────────────►
 *           session, closed                      messages
 */

export const peerActor: Actor<PeerConfig, PeerState, PeerMessage> = {
  kind: "bgp-session",
  start: (config, context) => ({
    config,
    open: new Map(),
    connections: 0,
    isClosing: false,
    sinceMs: context.environment.clock.wallMs(),
    updatesSent: 0,
    counters: createMessageCounters(),
    ups: 0,
    downs: 0,
    opens: {},
    rejected: emptyRejectionCounts(),
  }),
  receive: (state, message, context) => report(handle(state, message, context), context),
  /** Drops all connections without a NOTIFICATION, as for a restart. For a clean shutdown, first send `close` to this actor. */
  stop(state) {
    for (const connection of state.open.values()) connection.destroy()
  },
}

function handle(state: PeerState, message: PeerMessage, context: PeerContext): PeerState {
  switch (message.kind) {
    case "desired":
      return configure(state, message.peer, context)
    case "close":
      return close({ ...state, isClosing: true }, message.notification, message.drainMs, context)
    case "close-for-restart":
      return notifyIfClosed(dispatchEvent({ ...state, isClosing: true }, { kind: "stop" }, context), context)
    case "path":
      return bfdChangeToBgpEvents(state.path, message.path, state.session).reduce<PeerState>(
        (next, event) => dispatchEvent(next, event, context),
        { ...state, path: message.path },
      )
    case "routes":
      context.send(message.replyTo, buildRoutesReport(state.desired, state.ribOut))
      return state
    case "drained-out":
      return state.isClosing ? notifyIfClosed(stopSession(state, message.notification, context), context) : state
    case "graceful-shutdown-over": {
      const { gracefulShutdownRoutes: _, ...rest } = state
      return advertiseRoutes(rest, context)
    }
    case "publish-imports":
      return publishImportedRoutes(state, context)
    case "route-refresh":
      return handleRouteRefresh(state, message.family, context)
    case "next-hops":
      return recheckNextHops(state, context)
    case "request-refresh":
      return requestRouteRefresh(state)
    case "incoming":
      return onInboundConnection(state, message.incoming, context)
    case "listening":
      return omitUndefined({ ...state, listenError: message.error })
    case "second-timer":
      return dispatchCollidingEvent(state, { kind: `${message.timer}-timer` }, context)
    case "timer":
      return dispatchEvent(state, toTimerEvent(message.timer, state), context)
    case "received":
      state.open.get(message.connection)?.acknowledge()
      return message.events.reduce((next, event) => dispatchReceived(next, message.connection, event, context), state)
    case "gone": {
      const open = new Map(state.open)
      open.delete(message.connection)
      return notifyIfClosed({ ...state, open }, context)
    }
    case "drained":
      if (state.ribOut === undefined || state.connection !== message.connection) return state
      return flushUpdates({ ...state, ribOut: { ...state.ribOut, isBlocked: false } }, context)
    case "pump":
      return flushUpdates(state, context)
  }
}

const toTimerEvent = (timer: BgpTimer, state: PeerState): BgpEvent =>
  timer === "keepalive"
    ? { kind: "keepalive-timer", unackedMs: getConnection(state)?.retransmits?.readUnackedMs() ?? 0 }
    : { kind: `${timer}-timer` }

/** Passes a received BGP event to its connection's state machine. Drops the event if that connection has closed. */
function dispatchReceived(state: PeerState, connection: number, event: BgpEvent, context: PeerContext): PeerState {
  if (state.connection === connection) return dispatchEvent(state, event, context)
  if (state.second?.connectionId === connection) return dispatchCollidingEvent(state, event, context)
  return state
}

function configure(state: PeerState, peer: DesiredBgpPeer, context: PeerContext): PeerState {
  context.timers.cancel("drain")
  const before = state.isClosing ? undefined : state.desired
  const isRekeyed = before !== undefined && before.session.password !== peer.session.password
  const passwordChangedMs = isRekeyed ? context.environment.clock.wallMs() : state.passwordChangedMs
  const next = omitUndefined<PeerState>({ ...state, desired: peer, isClosing: false, passwordChangedMs })
  if (before !== undefined && isDeepStrictEqual(before.session, peer.session)) {
    const informed = { ...next, ...(next.session && { session: prepareOpen(next.session, peer) }) }
    return advertiseRoutes(withGracefulShutdown(informed, before, context), context)
  }
  const plan = resolveBgpSession(peer.session, state.config.retry, context.environment.network)
  const {
    session,
    target: _target,
    failure: _failure,
    cause: _cause,
    ...stopped
  } = keepsRoutes(before, peer, state)
    ? dispatchEvent(next, { kind: "stop" }, context)
    : stopSession(next, createCease(selectCeaseSubcode(before, peer)), context)
  if (!plan.ok) return { ...stopped, lastError: plan.error }
  const fresh: PeerState = {
    ...stopped,
    session: prepareOpen(
      {
        ...createBgpSession({ ...plan.value.session, offer: selectCapabilities(peer.session) }),
        wasEstablished: session?.wasEstablished ?? false,
      },
      peer,
    ),
    target: plan.value.target,
  }
  return dispatchEvent(fresh, { kind: "start" }, context)
}

/** Tells the session what its next OPEN depends on. */
function prepareOpen(session: BgpSession, { prefersShortHold, hasBfd }: DesiredBgpPeer): BgpSession {
  return { ...session, config: omitUndefined<SessionConfig>({ ...session.config, prefersShortHold, hasBfd }) }
}

/**
 * Returns true if the router will take the new session for a graceful restart of the old one, as after a change of the password.
 * A NOTIFICATION would make it drop the routes (RFC 4724 §4.2).
 */
const keepsRoutes = (
  before: DesiredBgpPeer | undefined,
  { session, isDrained }: DesiredBgpPeer,
  state: PeerState,
): boolean =>
  before !== undefined &&
  isDrained !== true &&
  session.gracefulRestart !== undefined &&
  state.session?.negotiated?.gracefulRestart !== undefined &&
  isSameRouter(before.session, session) &&
  before.session.sourceAddress === session.sourceAddress

/**
 * Selects the Cease subcode for a session whose settings have changed. If the peer address, interface or VRF has changed, the
 * subcode is "Peer De-configured", so that the old router drops the routes instead of waiting for a graceful restart.
 */
const selectCeaseSubcode = (before: DesiredBgpPeer | undefined, { session }: DesiredBgpPeer): number =>
  before === undefined || isSameRouter(before.session, session)
    ? ceaseSubcode.otherConfigurationChange
    : ceaseSubcode.peerDeconfigured

/**
 * On a drained node, delays the withdrawal of routes by `drainMs`. In the meantime, the routes are advertised with the
 * GRACEFUL_SHUTDOWN community. Further route changes do not extend the delay.
 */
function withGracefulShutdown(state: PeerState, before: DesiredBgpPeer, context: PeerContext): PeerState {
  const { gracefulShutdownRoutes: known, ...rest } = state
  const { desired, ribOut, config } = state
  const removed =
    desired?.isDrained === true && ribOut !== undefined && config.drainMs > 0
      ? findDrainingRoutes([...before.routes, ...(known ?? [])], desired.routes)
      : []
  if (removed.length === 0) {
    context.timers.cancel("graceful-shutdown")
    return rest
  }
  if (known === undefined) context.timers.set("graceful-shutdown", config.drainMs, { kind: "graceful-shutdown-over" })
  return { ...rest, gracefulShutdownRoutes: removed }
}

/**
 * Closes the session. The routes are first advertised with GRACEFUL_SHUTDOWN for `drainMs`, so that the peer can switch to
 * other routes (RFC 8326 §4).
 */
function close(state: PeerState, notification: BgpNotification, drainMs: number, context: PeerContext): PeerState {
  const { ribOut, desired } = state
  if (drainMs === 0 || desired === undefined || ribOut === undefined || ribOut.sent.size === 0) {
    return notifyIfClosed(stopSession(state, notification, context), context)
  }
  context.timers.set("drain", drainMs, { kind: "drained-out", notification })
  return advertiseRoutes(
    { ...state, desired: { ...desired, routes: desired.routes.map(tagGracefulShutdown) } },
    context,
  )
}

const stopSession = (state: PeerState, notification: BgpNotification, context: PeerContext): PeerState =>
  dispatchEvent(state, { kind: "stop", notification }, context)

function notifyIfClosed(state: PeerState, context: PeerContext): PeerState {
  if (state.isClosing && state.open.size === 0) {
    context.send(state.config.parent, { kind: "closed", name: state.config.name })
  }
  return state
}

/** Sends the status of this BGP session to the root actor of the BGP thread, if the status has changed. */
function report(state: PeerState, context: PeerContext): PeerState {
  const { desired, reported, config } = state
  if (desired === undefined) return state
  const next = buildSessionReport(state, desired)
  if (isDeepStrictEqual(next, reported)) return state
  context.send(config.parent, { kind: "session", report: next })
  return { ...state, reported: next }
}
