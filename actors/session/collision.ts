import { resolveBgpConnectionCollision } from "../../protocols/bgp/collision.ts"
import { ceaseSubcode } from "../../protocols/bgp/iana.ts"
import { createCeaseNotification } from "../../protocols/bgp/notification.ts"
import {
  type BgpFsmEffect,
  type BgpFsmEvent,
  buildBgpTimerRestartEffects,
  type BgpSession,
  bgpUptimeToResetBackoffMs,
} from "../../protocols/bgp/session.ts"
import { type BgpConnection, adoptInboundBgpConnection } from "./connection.ts"
import type { InboundBgpConnection } from "./incoming.ts"
import {
  stepBgpSession,
  createConnectionHandlers,
  getBgpConnectionOptions,
  performBgpSessionEffect,
  withAddedBgpConnection,
} from "./peer-effects.ts"
import { getCurrentBgpConnection, type BgpPeerActorContext, type BgpPeerActorState } from "./peer-state.ts"
import { listCapabilities } from "./report.ts"
import {
  cancelTimersOfCollidingBgpSession,
  createCollidingBgpSession,
  type CollidingBgpSession,
  stepCollidingBgpSessionFsm,
} from "./colliding-session.ts"

/**
 * Passes an event to the peer's BGP state machine. If there are two connections to the peer, it then tries to resolve the
 * connection collision.
 */
export const dispatchBgpSessionEvent = (
  state: BgpPeerActorState,
  event: BgpFsmEvent,
  context: BgpPeerActorContext,
): BgpPeerActorState => settleCollision(stepBgpSession(state, event, context), context)

/**
 * Handles a connection that the peer has opened. A session in the Active state uses this connection. If the session already has
 * a connection, a second state machine may run on the new one until the collision is resolved (RFC 4271 §6.8).
 */
export function onInboundConnection(
  state: BgpPeerActorState,
  incoming: InboundBgpConnection,
  context: BgpPeerActorContext,
): BgpPeerActorState {
  const { session } = state
  if (session === undefined || state.isClosing || session.state === "idle") {
    incoming.refuse(createCeaseNotification(ceaseSubcode.connectionRejected))
    return state
  }
  if (session.state !== "established") return adopt(state, session, incoming, context)
  // Accept the connection of a restarted peer. Otherwise, the peer would lack routes until the hold timer expires.
  if (hasRestarted(state, session, context)) {
    const ended = dispatchBgpSessionEvent(
      state,
      { kind: "tcp-closed", error: "the peer has restarted and is reconnecting" },
      context,
    )
    return adopt(ended, ended.session ?? session, incoming, context)
  }
  // An established session wins a collision (RFC 4271 §6.8).
  incoming.refuse(createCeaseNotification(ceaseSubcode.collision))
  return state
}

/** Returns true if a new inbound connection means that the peer has restarted (graceful restart, RFC 4724 §5). */
const hasRestarted = (
  { sinceMs }: BgpPeerActorState,
  { negotiated }: BgpSession,
  { environment }: BgpPeerActorContext,
): boolean =>
  // If the BGP session is only seconds old, a second connection from the peer indicates a connection collision, not a
  // restart.
  negotiated?.gracefulRestart !== undefined && environment.clock.wallMs() - sinceMs >= bgpUptimeToResetBackoffMs

function adopt(
  state: BgpPeerActorState,
  session: BgpSession,
  incoming: InboundBgpConnection,
  context: BgpPeerActorContext,
): BgpPeerActorState {
  const { second } = state
  const id = state.connections + 1
  const { connection, opened } = adoptInboundBgpConnection(
    context.environment,
    incoming,
    getBgpConnectionOptions(state),
    createConnectionHandlers(id, context),
  )
  if (session.state === "active") {
    return dispatchBgpSessionEvent(
      { ...withAddedBgpConnection(state, id, connection), connection: id, isInbound: true },
      opened,
      context,
    )
  }
  const withoutSecond = second === undefined ? state : dropSecond(state, context)
  const next = {
    ...withAddedBgpConnection(withoutSecond, id, connection),
    second: createCollidingBgpSession(session.config, session.wasEstablished, id),
  }
  return dispatchEventToCollidingBgpSession(next, opened, context)
}

export function dispatchEventToCollidingBgpSession(
  state: BgpPeerActorState,
  event: BgpFsmEvent,
  context: BgpPeerActorContext,
): BgpPeerActorState {
  const { second: before, ...rest } = state
  if (before === undefined) return state
  const second = stepCollidingBgpSessionFsm(before, event, state.open.get(before.connectionId), context)
  if (second === undefined) return rest
  const opens = event.kind === "open" ? { ...state.opens, received: listCapabilities(event.open) } : state.opens
  return settleCollision({ ...rest, second, opens }, context)
}

function settleCollision(state: BgpPeerActorState, context: BgpPeerActorContext): BgpPeerActorState {
  const { session, second, isInbound = false } = state
  if (second === undefined || session === undefined) return state
  if (!session.isStarted) return dropSecond(state, context)
  switch (resolveBgpConnectionCollision(session, second.session, isInbound)) {
    case "both":
      return state
    case "first":
      return dropSecond(state, context)
    case "second":
      return replaceFirst(state, second, context)
  }
}

function dropSecond(state: BgpPeerActorState, context: BgpPeerActorContext): BgpPeerActorState {
  const { second, ...rest } = state
  if (second === undefined) return state
  cancelTimersOfCollidingBgpSession(context)
  closeCollided(state.open.get(second.connectionId))
  return rest
}

function closeCollided(connection: BgpConnection | undefined): void {
  connection?.send(createCeaseNotification(ceaseSubcode.collision))
  connection?.finish()
}

/** Resolves a BGP connection collision by closing the peer's current connection and continuing with the `second` one. */
function replaceFirst(
  state: BgpPeerActorState,
  second: CollidingBgpSession,
  context: BgpPeerActorContext,
): BgpPeerActorState {
  const { session: before, second: _, ...rest } = state
  if (before === undefined) return state
  const isConnecting = before.state === "connect"
  if (isConnecting) getCurrentBgpConnection(state)?.finish()
  else closeCollided(getCurrentBgpConnection(state))
  cancelTimersOfCollidingBgpSession(context)
  const { config, failures } = before
  const session: BgpSession = { ...second.session, config, failures }
  const effects: readonly BgpFsmEffect[] = [
    { kind: "cancel-timers" },
    ...buildBgpTimerRestartEffects(session, context.environment.random.u32()),
    { kind: "state-changed", from: before.state, to: session.state },
  ]
  const next: BgpPeerActorState = { ...rest, session, connection: second.connectionId, isInbound: true }
  return effects.reduce<BgpPeerActorState>((current, effect) => performBgpSessionEffect(current, effect, context), next)
}
