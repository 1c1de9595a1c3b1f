import {
  type BgpEffect,
  type BgpEvent,
  createBgpSession,
  type BgpSession,
  stepBgp,
} from "../../protocols/bgp/session.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { BgpConnection } from "./connection.ts"

/**
 * The session on an inbound connection that arrived while this node was also connecting. It exists until the collision is
 * resolved (RFC 4271 §6.8, `protocols/bgp/collision.ts`).
 */
export interface CollidingBgpSession {
  readonly session: BgpSession
  /** The ID of this session's TCP connection. It is a key of the map `PeerState.open`. */
  readonly connectionId: number
}

type CollidingSessionTimer = "hold" | "keepalive"

const timerNames: Readonly<Record<CollidingSessionTimer, string>> = {
  hold: "second-hold",
  keepalive: "second-keepalive",
}

/** A timer message: the hold or keepalive timer of the second connection in a BGP connection collision has expired. */
export interface CollisionTimer {
  readonly kind: "second-timer"
  readonly timer: CollidingSessionTimer
}

/** Creates the session for a colliding inbound connection, in the Active state. */
export const createCollidingSession = (
  { config, wasEstablished, refusesShortHold }: BgpSession,
  inboundConnectionId: number,
): CollidingBgpSession => ({
  session: {
    ...createBgpSession({ ...config, passive: true }),
    isStarted: true,
    wasEstablished,
    state: "active",
    ...(refusesShortHold && { refusesShortHold }),
  },
  connectionId: inboundConnectionId,
})

/**
 * Passes an event to the state machine of the second connection in a connection collision. Returns the updated session, or
 * undefined if the event has closed it.
 */
export function stepCollidingSession(
  colliding: CollidingBgpSession,
  event: BgpEvent,
  connection: BgpConnection | undefined,
  context: ActorContext<CollisionTimer>,
): CollidingBgpSession | undefined {
  const [session, effects] = stepBgp(colliding.session, event, context.environment.random.u32())
  let isClosed = false
  for (const effect of effects) isClosed = perform(effect, connection, context) || isClosed
  return isClosed ? undefined : { ...colliding, session }
}

/**
 * Performs one action of the BGP state machine on the second connection of a collision.
 * Returns true if the action closes that connection.
 */
function perform(
  effect: BgpEffect,
  connection: BgpConnection | undefined,
  context: ActorContext<CollisionTimer>,
): boolean {
  switch (effect.kind) {
    case "send":
      connection?.send(effect.message)
      return false
    case "close":
      connection?.finish()
      return true
    case "set-timer": {
      const { timer, afterMs } = effect
      if (timer === "hold" || timer === "keepalive") {
        context.timers.set(timerNames[timer], afterMs, { kind: "second-timer", timer })
      }
      return false
    }
    case "cancel-timers":
      cancelCollidingTimers(context)
      return false
    case "connect":
    case "refresh":
    case "state-changed":
      return false
  }
}

export function cancelCollidingTimers({ timers }: ActorContext<CollisionTimer>): void {
  for (const name of Object.values(timerNames)) timers.cancel(name)
}
