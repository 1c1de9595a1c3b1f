import type { Notification } from "../../protocols/bgp/notification.ts"
import type { Rejected } from "../../protocols/bgp/rib-in.ts"
import type { Event, Session, Timer } from "../../protocols/bgp/session.ts"
import type { Family } from "../../protocols/ip.ts"
import type { Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { TcpTarget } from "../../supervision/environment.ts"
import type { Announcing } from "./announcing.ts"
import type { Connection } from "./connection.ts"
import type { Counters } from "./counters.ts"
import type { Importing } from "./importing.ts"
import type { Incoming } from "./incoming.ts"
import type { PeerImports } from "./kernel-plan.ts"
import type { DesiredPeer, LastNotification, PathReport, RouteGroup, RoutesReport, SessionReport } from "./messages.ts"
import type { Opens } from "./report.ts"
import type { SecondSession, SecondTimerMessage } from "./second-session.ts"
import type { RetryWaits } from "./settings.ts"

export interface PeerConfig {
  readonly name: string
  readonly parent: ActorRef<PeerNews>
  readonly retry: RetryWaits
  /** When a node is drained, its routes are sent with GRACEFUL_SHUTDOWN for this time before they are withdrawn. */
  readonly drainMs: number
}

/** What a peer tells its parent. */
export type PeerNews =
  | { readonly kind: "session"; readonly report: SessionReport }
  /** After `close`: nothing is open any more. */
  | { readonly kind: "closed"; readonly name: string }
  /** All routes taken from the peer. Absent: none. */
  | { readonly kind: "imports"; readonly name: string; readonly imports?: PeerImports }

export type PeerCommand =
  /** Everything that this peer should be told. Also sent after `close` if the peer is wanted again. */
  | { readonly kind: "desired"; readonly peer: DesiredPeer }
  /** Closes the connection without a NOTIFICATION, so that the peer keeps the routes (RFC 4724 §4.2). */
  | { readonly kind: "close-for-restart" }
  /** `drainMs`: an established peer is told to use other routes first, and has this time for it (RFC 8326). */
  | { readonly kind: "close"; readonly notification: Notification; readonly drainMs: number }
  /** What BFD says about the path to the peer. */
  | { readonly kind: "path"; readonly path: PathReport }
  | { readonly kind: "routes"; readonly replyTo: ActorRef<RoutesReport> }

export type PeerMessage =
  | PeerCommand
  | SecondTimerMessage
  /** The peer has connected to us. */
  | { readonly kind: "incoming"; readonly incoming: Incoming }
  /** Whether the peer can connect to this node. `error`: why it cannot. */
  | { readonly kind: "listening"; readonly error?: string }
  | { readonly kind: "timer"; readonly timer: Timer }
  | { readonly kind: "heard"; readonly connection: number; readonly events: readonly Event[] }
  | { readonly kind: "gone"; readonly connection: number }
  | { readonly kind: "drained"; readonly connection: number }
  /** There is room for more routes in the socket's buffer. */
  | { readonly kind: "pump" }
  /** The addresses of the interface may have changed. */
  | { readonly kind: "next-hops" }
  /** The peer has asked for its routes too often, and gets them now. */
  | { readonly kind: "say-again"; readonly family: Family }
  /** The time for `close` with `drainMs` is over. */
  | { readonly kind: "drained-out"; readonly notification: Notification }
  | { readonly kind: "graceful-shutdown-over" }
  /** What was taken from the peer has changed. */
  | { readonly kind: "tell-imports" }
  /** Routes of the peer that were left out may fit now. */
  | { readonly kind: "ask-again" }

export interface PeerState {
  readonly config: PeerConfig
  readonly desired?: DesiredPeer
  readonly target?: TcpTarget
  readonly path?: PathReport
  /** Absent: no session is wanted yet, or its settings cannot work. */
  readonly session?: Session
  /** The connection of the session, by its number in `open`. */
  readonly connection?: number
  /** The peer has opened that connection. */
  readonly byPeer?: boolean
  /** A second connection, until it is clear which one stays. */
  readonly second?: SecondSession
  /** All open connections, including those that only wait for their last message to leave. */
  readonly open: ReadonlyMap<number, Connection>
  readonly connections: number
  readonly announcing?: Announcing
  readonly importing?: Importing
  /** Counts routes that were refused, over all sessions with this peer. Changed in place. */
  readonly rejected: Rejected
  /** Withdrawn soon; sent with GRACEFUL_SHUTDOWN first (RFC 8326 §4). */
  readonly gracefulShutdownRoutes?: readonly RouteGroup[]
  readonly closing: boolean
  readonly sinceMs: number
  readonly lostMs?: number
  readonly passwordChangedMs?: number
  readonly lastError?: string
  /** Why the peer cannot connect to us. */
  readonly listenError?: string
  /**
   * The last NOTIFICATION since the session was up, in either direction. It explains the refused connections that
   * follow.
   */
  readonly cause?: string
  readonly updatesSent: number
  /** Changed in place. */
  readonly counters: Counters
  readonly ups: number
  readonly downs: number
  readonly opens: Opens
  readonly lastNotification?: LastNotification
  readonly reported?: SessionReport
}

export type PeerContext = Context<PeerMessage>

export const connectionOf = (state: PeerState): Connection | undefined =>
  state.connection === undefined ? undefined : state.open.get(state.connection)
