import type { Peer } from "../../config/snapshot.ts"
import type { Resync, SavedState, StateUpdate } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BfdReport, BfdSessionReport } from "../bfd/messages.ts"
import type { BgpReport, PeerList, PrefixRoutes, SessionReport } from "../session/messages.ts"

/*
 *   announcer ── advertise ──►┌───────┐── peers, paths ──► BGP thread ── bgp-report ──► peers
 *                             │ peers │── sessions ──────► BFD thread ── bfd-report ──► peers
 *                             └───────┘── needed ────────► /speaker, which starts and ends these threads
 *                                 └── peers ──► reports
 */

/** What the actor of BGP peers hears. */
export type PeersCommand =
  | Advertise
  | Resync
  /** A new incarnation of a thread, which knows nothing. */
  | { readonly kind: "thread-started"; readonly thread: BgpThread }
  | { readonly kind: "thread-ended"; readonly thread: BgpThread }
  /** What the BGP thread was told before this actor began: holds until the announcer says more. */
  | { readonly kind: "last-told"; readonly saved: SavedState<PeerList, string, PrefixRoutes> }
  | { readonly kind: "reports-started" }
  | { readonly kind: "status"; readonly replyTo: ActorRef<PeersStatus> }
  | BgpReport
  | BfdReport

export type BgpThread = "bgp" | "bfd"

/** Updates the routes of this node, by prefix. */
export interface Advertise {
  readonly kind: "advertise"
  readonly update: StateUpdate<BgpSettings, string, PrefixRoutes>
}

/** The facts that the sessions of this node are made from. */
export interface BgpSettings {
  /** The BGPPeers in force, for this node or not. */
  readonly peers: readonly Peer[]
  /** Names of all BGPPeers there are, valid or not: for the reason why a session ends. */
  readonly configured: ReadonlySet<string>
  /** Of this node. */
  readonly labels: Readonly<Record<string, string>>
  /** This node hands over what it announces. */
  readonly drained: boolean
}

/** To `/speaker`: which threads are needed. */
export interface Needed {
  readonly kind: "bgp-needed"
  readonly hasPeers: boolean
  /** BFD watches the path to some peer. Absent: not known yet. */
  readonly bfd?: boolean
}

/** What the threads have reported last. */
export interface PeersStatus extends Pick<BgpReport, "listeners" | "kernel" | "problem"> {
  readonly sessions: readonly SessionReport[]
  /** Of the peers whose path is watched; peers that differ in their port alone share one. */
  readonly bfd: readonly BfdSessionReport[]
  /** Packets to BFD's ports that belong to no session, by reason. */
  readonly bfdDropped?: BfdReport["dropped"]
}
