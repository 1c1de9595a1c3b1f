import type { ValidatedBgpPeer } from "../../config/snapshot.ts"
import type {
  VersionedMapResyncRequest,
  VersionedMapSnapshot,
  VersionedMapUpdate,
} from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BfdStatusReport, BfdSessionReport } from "../bfd/messages.ts"
import type {
  BgpBackendStatusReport,
  DesiredBgpPeersWithoutRoutes,
  AdvertisedRoutesForPrefix,
  BgpSessionReport,
} from "../session/messages.ts"

/*
 * The `peers` actor sends the desired sessions and routes to the BGP and BFD threads:
 *
 *   announcer ── advertise ──►┌───────┐── peers-update, bfd-states ──► BGP thread ── bgp-report ──► peers
 *                             │ peers │── sessions ──────────────────► BFD thread ── bfd-report ──► peers
 *                             └───────┘── bgp-needed ────────────────► /speaker, which starts and stops these threads
 *                                 └── sessions ──► reports
 */

/** The messages accepted by `/speaker/peers`, the actor that decides which BGP and BFD sessions run. */
export type BgpPeerManagerCommand =
  | AdvertisedRoutesUpdate
  | VersionedMapResyncRequest
  /** The BGP or BFD thread has started or restarted, so the complete desired state must be sent to it. */
  | { readonly kind: "thread-started"; readonly thread: BgpOrBfdThreadName }
  | { readonly kind: "thread-ended"; readonly thread: BgpOrBfdThreadName }
  /** Restores the desired peers and routes that this actor had before it restarted. They are used until new routes arrive. */
  | {
      readonly kind: "restore"
      readonly saved: VersionedMapSnapshot<DesiredBgpPeersWithoutRoutes, string, AdvertisedRoutesForPrefix>
    }
  | { readonly kind: "reports-started" }
  | { readonly kind: "status"; readonly replyTo: ActorRef<BgpPeeringStatus> }
  | BgpBackendStatusReport
  | BfdStatusReport

/** The name of a worker thread that the speaker starts only when BGP peers need it. */
export type BgpOrBfdThreadName = "bgp" | "bfd"

/** An update of the routes that this node advertises, by prefix. */
export interface AdvertisedRoutesUpdate {
  readonly kind: "advertise"
  readonly update: VersionedMapUpdate<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
}

/** The inputs from which this node's BGP sessions are derived. */
export interface BgpPeerSelectionInputs {
  /** The BGPPeers of the active configuration. */
  readonly peers: readonly ValidatedBgpPeer[]
  /** The names of all BGPPeer objects, including invalid ones. They are used to log why a session was removed. */
  readonly configured: ReadonlySet<string>
  /** The labels of this node. */
  readonly labels: Readonly<Record<string, string>>
  /** True if this node is drained, so that routes are withdrawn gracefully. */
  readonly isDrained: boolean
}

/** Asks the speaker to start or stop its BGP and BFD threads, depending on whether this node has peers that need them. */
export interface StartOrStopBgpAndBfdThreadsMessage {
  readonly kind: "bgp-needed"
  readonly hasPeers: boolean
  /** True if a peer uses BFD. Absent if that is not known yet. */
  readonly usesBfd?: boolean
}

/** The status of this node's BGP and BFD sessions, as last reported by the BGP and BFD threads. */
export interface BgpPeeringStatus extends Pick<BgpBackendStatusReport, "listeners" | "kernel" | "problem"> {
  readonly sessions: readonly BgpSessionReport[]
  /** The BFD sessions. BGP peers that differ only in their TCP port share one BFD session. */
  readonly bfd: readonly BfdSessionReport[]
  /** The number of packets to BFD's ports that belong to no session, by reason. */
  readonly bfdDropped?: BfdStatusReport["dropped"]
}
