import { resolveCollision } from "../../protocols/bgp/collision.ts"
import { ceaseSubcode } from "../../protocols/bgp/iana.ts"
import { createCease } from "../../protocols/bgp/notification.ts"
import {
  type BgpEffect,
  type BgpEvent,
  restartSessionTimers,
  type BgpSession,
  stableSessionMs,
} from "../../protocols/bgp/session.ts"
import { type BgpConnection, adoptConnection } from "./connection.ts"
import type { InboundConnection } from "./incoming.ts"
import {
  stepSession,
  createConnectionHandlers,
  getConnectionOptions,
  performEffect,
  withConnection,
} from "./peer-effects.ts"
import { getConnection, type PeerContext, type PeerState } from "./peer-state.ts"
import { listCapabilities } from "./report.ts"
import {
  cancelCollidingTimers,
  createCollidingSession,
  type CollidingBgpSession,
  stepCollidingSession,
} from "./colliding-session.ts"

/**
 * Passes an event to the peer's BGP state machine. If there are two connections to the peer, it then tries to resolve the
 * connection collision.
 */
export const dispatchEvent = (state: PeerState, event: BgpEvent, context: PeerContext): PeerState =>
  settleCollision(stepSession(state, event, context), context)

/**
 * Handles a connection that the peer has opened. A session in the Active state uses this connection. If the session already has
 * a connection, a second state machine may run on the new one until the collision is resolved (RFC 4271 §6.8).
 */
export function onInboundConnection(state: PeerState, incoming: InboundConnection, context: PeerContext): PeerState {
  const { session } = state
  if (session === undefined || state.isClosing || session.state === "idle") {
    incoming.refuse(createCease(ceaseSubcode.connectionRejected))
    return state
  }
  if (session.state !== "established") return adopt(state, session, incoming, context)
  // Accept the connection of a restarted peer. Otherwise, the peer would lack routes until the hold timer expires.
  if (hasRestarted(state, session, context)) {
    const ended = dispatchEvent(
      state,
      { kind: "tcp-closed", error: "the peer has restarted and is reconnecting" },
      context,
    )
    return adopt(ended, ended.session ?? session, incoming, context)
  }
  // An established session wins a collision (RFC 4271 §6.8).
  incoming.refuse(createCease(ceaseSubcode.collision))
  return state
}

/** Returns true if a new inbound connection means that the peer has restarted (graceful restart, RFC 4724 §5). */
const hasRestarted = ({ sinceMs }: PeerState, { negotiated }: BgpSession, { environment }: PeerContext): boolean =>
  // If the BGP session is only seconds old, a second connection from the peer indicates a connection collision, not a
  // restart.
  negotiated?.gracefulRestart !== undefined && environment.clock.wallMs() - sinceMs >= stableSessionMs

function adopt(state: PeerState, session: BgpSession, incoming: InboundConnection, context: PeerContext): PeerState {
  const { second } = state
  const id = state.connections + 1
  const { connection, opened } = adoptConnection(
    context.environment,
    incoming,
    getConnectionOptions(state),
    createConnectionHandlers(id, context),
  )
  if (session.state === "active") {
    return dispatchEvent({ ...withConnection(state, id, connection), connection: id, isInbound: true }, opened, context)
  }
  const withoutSecond = second === undefined ? state : dropSecond(state, context)
  const next = {
    ...withConnection(withoutSecond, id, connection),
    second: createCollidingSession(session, id),
  }
  return dispatchCollidingEvent(next, opened, context)
}

export function dispatchCollidingEvent(state: PeerState, event: BgpEvent, context: PeerContext): PeerState {
  const { second: before, ...rest } = state
  if (before === undefined) return state
  const second = stepCollidingSession(before, event, state.open.get(before.connectionId), context)
  if (second === undefined) return rest
  const opens = event.kind === "open" ? { ...state.opens, received: listCapabilities(event.open) } : state.opens
  return settleCollision({ ...rest, second, opens }, context)
}

function settleCollision(state: PeerState, context: PeerContext): PeerState {
  const { session, second, isInbound = false } = state
  if (second === undefined || session === undefined) return state
  if (!session.isStarted) return dropSecond(state, context)
  switch (resolveCollision(session, second.session, isInbound)) {
    case "both":
      return state
    case "first":
      return dropSecond(state, context)
    case "second":
      return replaceFirst(state, second, context)
  }
}

function dropSecond(state: PeerState, context: PeerContext): PeerState {
  const { second, ...rest } = state
  if (second === undefined) return state
  cancelCollidingTimers(context)
  closeCollided(state.open.get(second.connectionId))
  return rest
}

function closeCollided(connection: BgpConnection | undefined): void {
  connection?.send(createCease(ceaseSubcode.collision))
  connection?.finish()
}

/** Resolves a BGP connection collision by closing the peer's current connection and continuing with the `second` one. */
function replaceFirst(state: PeerState, second: CollidingBgpSession, context: PeerContext): PeerState {
  const { session: before, second: _, ...rest } = state
  if (before === undefined) return state
  const isConnecting = before.state === "connect"
  if (isConnecting) getConnection(state)?.finish()
  else closeCollided(getConnection(state))
  cancelCollidingTimers(context)
  const { config, failures } = before
  const session: BgpSession = { ...second.session, config, failures }
  const effects: readonly BgpEffect[] = [
    { kind: "cancel-timers" },
    ...restartSessionTimers(session, context.environment.random.u32()),
    { kind: "state-changed", from: before.state, to: session.state },
  ]
  const next: PeerState = { ...rest, session, connection: second.connectionId, isInbound: true }
  return effects.reduce<PeerState>((current, effect) => performEffect(current, effect, context), next)
}
