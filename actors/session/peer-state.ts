import type { SessionFailure } from "../../protocols/bgp/failure.ts"
import type { BgpNotification } from "../../protocols/bgp/notification.ts"
import type { RejectionCounts } from "../../protocols/bgp/rib-in.ts"
import type { BgpEvent, BgpSession, BgpTimer } from "../../protocols/bgp/session.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { TcpTarget } from "../../supervision/environment.ts"
import type { GroupChange } from "../history/grouped-sets.ts"
import type { AdjRibOut } from "./adj-rib-out.ts"
import type { BgpConnection } from "./connection.ts"
import type { MessageCounters } from "./counters.ts"
import type { RouteImportState } from "./import-state.ts"
import type { InboundConnection } from "./incoming.ts"
import type { PeerImports } from "./kernel-plan.ts"
import type {
  DesiredBgpPeer,
  LastBgpNotification,
  BgpPeerBfdState,
  RouteGroup,
  RoutesReport,
  BgpSessionReport,
} from "./messages.ts"
import type { CollidingBgpSession, CollisionTimer } from "./colliding-session.ts"
import type { ConnectBackoff } from "./settings.ts"

export interface PeerConfig {
  readonly name: string
  readonly parent: ActorRef<PeerEvent>
  readonly retry: ConnectBackoff
  /** How long a drained node advertises its routes with GRACEFUL_SHUTDOWN before it withdraws them. */
  readonly drainMs: number
  /** Whether to report each change of the sent prefixes. */
  readonly isRecorded?: boolean
}

/** Messages from a peer actor to its parent. */
export type PeerEvent =
  | { readonly kind: "session"; readonly report: BgpSessionReport }
  /** The session has sent these prefixes or their withdrawals. */
  | { readonly kind: "sent"; readonly change: GroupChange }
  /** The reply to `close`, sent when all connections are closed. */
  | { readonly kind: "closed"; readonly name: string }
  /** All routes imported from the peer. `imports` is absent if there are none. */
  | { readonly kind: "imports"; readonly name: string; readonly imports?: PeerImports }

type PeerCommand =
  /** Replaces the BGP peer's desired settings and routes. If `close` has ended the session, the session starts again. */
  | { readonly kind: "desired"; readonly peer: DesiredBgpPeer }
  /** Closes the connection without a NOTIFICATION, so that the peer keeps the routes (RFC 4724 §4.2). */
  | { readonly kind: "close-for-restart" }
  /** Advertises the routes with GRACEFUL_SHUTDOWN for `drainMs` (RFC 8326), then sends the NOTIFICATION. */
  | { readonly kind: "close"; readonly notification: BgpNotification; readonly drainMs: number }
  /** Notifies the peer actor of the current state of its BFD session. */
  | { readonly kind: "path"; readonly path: BgpPeerBfdState }
  | { readonly kind: "routes"; readonly replyTo: ActorRef<RoutesReport> }

export type PeerMessage =
  | PeerCommand
  | CollisionTimer
  /** The peer has opened a connection to this node. */
  | { readonly kind: "incoming"; readonly incoming: InboundConnection }
  /** The status of the socket that accepts this peer's connections. `error` is set if the peer cannot connect. */
  | { readonly kind: "listening"; readonly error?: string }
  | { readonly kind: "timer"; readonly timer: BgpTimer }
  | { readonly kind: "received"; readonly connection: number; readonly events: readonly BgpEvent[] }
  | { readonly kind: "gone"; readonly connection: number }
  | { readonly kind: "drained"; readonly connection: number }
  /** Sends the next batch of UPDATEs. */
  | { readonly kind: "pump" }
  /** Rechecks the next hops, because the addresses of the interface may have changed. */
  | { readonly kind: "next-hops" }
  /** Performs a route refresh that the rate limit delayed. */
  | { readonly kind: "route-refresh"; readonly family: IpFamily }
  /** The GRACEFUL_SHUTDOWN period has ended, so the session can now be closed. */
  | { readonly kind: "drained-out"; readonly notification: BgpNotification }
  | { readonly kind: "graceful-shutdown-over" }
  /** The routes imported from the peer have changed, and must now be sent to the parent actor. */
  | { readonly kind: "publish-imports" }
  /** Asks the peer to resend its routes, because routes that were dropped at the prefix limit may now be within the limit. */
  | { readonly kind: "request-refresh" }

export interface PeerState {
  readonly config: PeerConfig
  readonly desired?: DesiredBgpPeer
  readonly target?: TcpTarget
  readonly path?: BgpPeerBfdState
  /** The BGP state machine. Absent until the actor has received the peer's settings, or if they are invalid. */
  readonly session?: BgpSession
  /** The ID of the session's current connection, which is a key of the `open` map. */
  readonly connection?: number
  /** True if the peer opened the session's connection. */
  readonly isInbound?: boolean
  /** The session on a colliding inbound connection, until the collision is resolved. */
  readonly second?: CollidingBgpSession
  /** All open connections, including those that are only flushing their last message. */
  readonly open: ReadonlyMap<number, BgpConnection>
  readonly connections: number
  readonly ribOut?: AdjRibOut
  readonly importing?: RouteImportState
  /** The number of received routes that were rejected, by reason, across all sessions with this peer. Mutated in place. */
  readonly rejected: RejectionCounts
  /** Routes that are advertised with GRACEFUL_SHUTDOWN before they are withdrawn (RFC 8326 §4). */
  readonly gracefulShutdownRoutes?: readonly RouteGroup[]
  readonly isClosing: boolean
  readonly sinceMs: number
  readonly lostMs?: number
  readonly passwordChangedMs?: number
  readonly lastError?: string
  readonly failure?: SessionFailure
  /** Why this speaker cannot listen for the peer's connections. It is reported only while the session is not established. */
  readonly listenError?: string
  /** The text of the NOTIFICATION in `failure`. It often explains why the peer then refuses connections. */
  readonly cause?: string
  readonly updatesSent: number
  /** The numbers of sent and received messages. Mutated in place. */
  readonly counters: MessageCounters
  readonly ups: number
  readonly downs: number
  /** The capabilities in the last sent and received OPEN messages, already formatted for the session's report. */
  readonly opens: Pick<BgpSessionReport, "offered" | "received">
  readonly lastNotification?: LastBgpNotification
  readonly reported?: BgpSessionReport
}

export type PeerContext = ActorContext<PeerMessage>

export const getConnection = (state: PeerState): BgpConnection | undefined =>
  state.connection === undefined ? undefined : state.open.get(state.connection)
