import { type Effect, type Event, step } from "../../protocols/bgp/session.ts"
import { describeWhy, type Why } from "../../protocols/bgp/why.ts"
import type { Family } from "../../protocols/ip.ts"
import { aim, type Announcing, beginAnnouncing, pump, refresh } from "./announcing.ts"
import { type Connection, type ConnectionHandlers, openConnection } from "./connection.ts"
import { beginImporting, tooManyPrefixes } from "./importing.ts"
import { endImports, hear } from "./peer-imports.ts"
import { logChange, logRefused, logUnsent } from "./log.ts"
import { connectionOf, type PeerContext, type PeerState } from "./peer-state.ts"
import { capabilitiesIn, notificationIn } from "./report.ts"
import { needsInterface, replaces } from "./next-hops.ts"
import { contextFor } from "./routes.ts"

/** Hands one event to the session, and does what the session asks for. */
export function advanceAlone(state: PeerState, event: Event, context: PeerContext): PeerState {
  if (state.session === undefined) return state
  const [session, effects] = step(state.session, event, context.environment.random.u32())
  const opens = event.kind === "open" ? { ...state.opens, received: capabilitiesIn(event.open) } : state.opens
  const next = effects.reduce<PeerState>((so, effect) => perform(so, effect, context), { ...state, session, opens })
  const surplus = event.kind === "update" && event.update !== undefined ? hear(next, event.update, context) : undefined
  return surplus === undefined ? next : endFor(surplus, next, context)
}

/** The peer announces more prefixes than are allowed, and its settings say that the session ends then. */
function endFor(family: Family, state: PeerState, context: PeerContext): PeerState {
  const maximum = state.importing?.settings.maximum ?? 0
  const ended = advanceAlone(state, { kind: "stop", notification: tooManyPrefixes(family, maximum) }, context)
  const lastError = `the peer announces more than the ${maximum} routes to be imported; the session stays down until its settings change`
  return { ...ended, lastError }
}

export function perform(state: PeerState, effect: Effect, context: PeerContext): PeerState {
  switch (effect.kind) {
    case "connect":
      return connect(state, context)
    case "send":
      connectionOf(state)?.send(effect.message)
      return effect.message.kind === "open" ? { ...state, opens: { offered: capabilitiesIn(effect.message) } } : state
    case "close": {
      connectionOf(state)?.finish()
      const { connection: _, ...rest } = state
      return rest
    }
    case "set-timer":
      context.timers.set(effect.timer, effect.afterMs, { kind: "timer", timer: effect.timer })
      return state
    case "cancel-timers":
      for (const timer of ["retry", "hold", "keepalive", "stable"] as const) context.timers.cancel(timer)
      return state
    case "state-changed":
      return changed(state, effect, context)
    case "refresh":
      return sayAgain(state, effect.family, context)
  }
}

function connect(state: PeerState, context: PeerContext): PeerState {
  if (state.target === undefined) return state
  const id = state.connections + 1
  const connection = openConnection(context.environment, state.target, optionsOf(state), handlersFor(id, context))
  return { ...withConnection(state, id, connection), connection: id, byPeer: false }
}

export const optionsOf = ({ counters, desired }: PeerState) => ({
  counters,
  keepUpdates: desired?.session.import !== undefined,
})

export const handlersFor = (id: number, context: PeerContext): ConnectionHandlers => ({
  events: (events) => context.send(context.self, { kind: "heard", connection: id, events }),
  drained: () => context.send(context.self, { kind: "drained", connection: id }),
  gone: () => context.send(context.self, { kind: "gone", connection: id }),
})

export const withConnection = (state: PeerState, id: number, connection: Connection): PeerState => ({
  ...state,
  connections: id,
  open: new Map(state.open).set(id, connection),
})

function changed(
  state: PeerState,
  effect: Extract<Effect, { kind: "state-changed" }>,
  context: PeerContext,
): PeerState {
  if (state.desired !== undefined) logChange(context.log, state.desired, effect)
  const sinceMs = context.environment.clock.wallMs()
  const ups = state.ups + Number(effect.to === "established")
  const downs = state.downs + Number(effect.from === "established")
  const lost = effect.from === "established" ? { lostMs: sinceMs } : {}
  const next = explained({ ...state, sinceMs, ups, downs, ...lost, ...notificationIn(effect.why, sinceMs) }, effect.why)
  if (effect.to === "established") return establish(next, context)
  if (effect.from !== "established") return next
  if (state.desired !== undefined && state.announcing?.pending !== undefined) {
    logUnsent(context.log, state.desired, next.lastError ?? "session ended")
  }
  for (const timer of ["pump", "next-hops", "say-again ipv4", "say-again ipv6"]) context.timers.cancel(timer)
  const { announcing: _, ...rest } = next
  return endImports(rest, context)
}

/**
 * Many routers refuse connections for a while after a NOTIFICATION. The error then still names that NOTIFICATION, which
 * is the cause.
 */
function explained(state: PeerState, why: Why | undefined): PeerState {
  if (why === undefined) return state
  const text = describeWhy(why)
  if (why.kind !== "connect-failed" && why.kind !== "connection-lost") return { ...state, lastError: text, cause: text }
  return { ...state, lastError: state.cause === undefined ? text : `${text}; before that: ${state.cause}` }
}

function establish(state: PeerState, context: PeerContext): PeerState {
  const { desired, session } = state
  const connection = connectionOf(state)
  const local = connection?.local
  const negotiated = session?.negotiated
  if (local === undefined || negotiated === undefined || desired === undefined) return state
  const { cause: _, ...sound } = state
  const { interfaceAddresses = [] } = connection ?? {}
  const routeContext = contextFor(desired.session, { local, interfaceAddresses }, negotiated)
  if (needsInterface(desired.session, local)) context.timers.set("next-hops", lookAgainMs, { kind: "next-hops" })
  const announcing = beginAnnouncing(routeContext, negotiated.endOfRib ? negotiated.families : [])
  const importing = beginImporting(desired.session, local, negotiated, state.rejected)
  return announce({ ...sound, announcing, ...(importing === undefined ? {} : { importing }) }, context)
}

/** How often the next hop is compared with the addresses of the interface, if it is not an end of the connection. */
const lookAgainMs = 5_000

/**
 * The interface may get an address of the other family only after the session is up, or another one than before. Then the
 * routes of that family go out with it.
 */
export function lookForNextHops(state: PeerState, context: PeerContext): PeerState {
  const { announcing, desired, session } = state
  const connection = connectionOf(state)
  const negotiated = session?.negotiated
  if (announcing === undefined || desired === undefined || connection === undefined) return state
  const { local, interfaceAddresses } = connection
  if (local === undefined || negotiated === undefined) return state
  context.timers.set("next-hops", lookAgainMs, { kind: "next-hops" })
  const next = contextFor(desired.session, { local, interfaceAddresses }, negotiated)
  const { nextHops } = announcing.context
  const better = negotiated.families.filter((family) =>
    replaces(next.nextHops[family], nextHops[family], interfaceAddresses),
  )
  if (better.length === 0) return state
  const hops = Object.fromEntries(better.map((family) => [family, next.nextHops[family]]))
  const moved: Announcing = { ...announcing, context: { ...announcing.context, nextHops: { ...nextHops, ...hops } } }
  const anew = better.reduce<Announcing>((so, family) => refresh(so, family, false, connection), moved)
  return announce({ ...state, announcing: anew }, context)
}

/**
 * A request has 23 octets, and the answer is all routes of the family. So the answer is sent at most once in this time.
 */
const sayAgainMs = 1_000

export function sayAgain(state: PeerState, family: Family, context: PeerContext): PeerState {
  const { announcing, session } = state
  const connection = connectionOf(state)
  if (announcing === undefined || connection === undefined) return state
  const nowMs = context.environment.clock.monotonicMs()
  const before = announcing.saidAgain.get(family)
  if (before !== undefined && nowMs < before.atMs + sayAgainMs) {
    if (!before.due) {
      const leftMs = before.atMs + sayAgainMs - nowMs
      context.timers.set(`say-again ${family}`, leftMs, { kind: "say-again", family })
    }
    before.due = true
    return state
  }
  announcing.saidAgain.set(family, { atMs: nowMs, due: false })
  const enhanced = session?.negotiated?.routeRefresh === "enhanced"
  return announce({ ...state, announcing: refresh(announcing, family, enhanced, connection) }, context)
}

/** Sends the change in this turn. */
export function announce(state: PeerState, context: PeerContext): PeerState {
  const { announcing, desired } = state
  if (announcing === undefined || desired === undefined) return state
  const aimed = aim(announcing, [...desired.routes, ...(state.gracefulShutdownRoutes ?? [])])
  logRefused(context.log, desired, announcing.refused, aimed.refused)
  return write({ ...state, announcing: aimed }, context)
}

export function write(state: PeerState, context: PeerContext): PeerState {
  const connection = connectionOf(state)
  if (state.announcing === undefined || connection === undefined) return state
  const { announcing, updatesSent, again } = pump(state.announcing, connection)
  if (again) context.timers.set("pump", 0, { kind: "pump" })
  return { ...state, announcing, updatesSent: state.updatesSent + updatesSent }
}
