import type { WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { StateUpdate } from "../../supervision/desired-state.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import type { PeersUpdate, SessionReport } from "../session/messages.ts"

/** The messages of `/speaker/reports`. None has a reply. */
export type ReportsCommand =
  | ServicesUpdate
  | PeersUpdate
  /** The state of this node's BGP sessions. */
  | { readonly kind: "sessions"; readonly sessions: readonly SessionReport[] }
  | Layer2NetworkState
  /** A take-over, yield, hand-over or conflict, forwarded from the layer 2 thread. */
  | Layer2Event

/** An update of the Services that this node may announce. */
export interface ServicesUpdate {
  readonly kind: "services"
  readonly update: StateUpdate<ServicesUpdateHeader, ServiceKey, ReportedService>
}

/** The part of a `ServicesUpdate` that belongs to no Service. */
export interface ServicesUpdateHeader {
  /**
   * True once the announcer has published its layer 2 table. Until then no ServiceL2Status is changed, because the
   * layer 2 thread may still use an older table.
   */
  readonly hasLayer2Table: boolean
}

/** A Service, and how this node announces it. */
export interface ReportedService extends Pick<ServiceFacts, "uid" | "conditions"> {
  readonly ips: readonly string[]
  /** The layer 2 announcement of the Service. Absent if this node does not announce it by layer 2. */
  readonly layer2?: {
    readonly interfaces: "all" | readonly string[]
    /** True if none of the selected interfaces exists on this node, so that it answers no request. */
    readonly interfacesMissing: boolean
  }
  readonly bgp?: {
    readonly routes: readonly { readonly prefix: string }[]
    /** The number of nodes that advertise the Service by BGP. Absent if a node also answers ARP or NDP for it. */
    readonly bgpOnlyNodeCount?: number
  }
}

/** The state of gossip, layer 2 and the witness, from which the `reports` actor derives the problems of Services. */
export interface Layer2NetworkState {
  readonly kind: "network-state"
  /** The members that are not dead in gossip. */
  readonly liveMembers: ReadonlySet<string>
  /** The addresses that this node leads according to gossip, but leaves to another host. */
  readonly yielded: readonly string[]
  /** The addresses whose probes get no reply, each with its leader. */
  readonly silentLeaders: ReadonlyMap<string, string>
  /**
   * The requests and replies per address since the layer 2 thread started. The announcer updates these records in
   * place.
   */
  readonly counters: {
    readonly requests: Readonly<Record<string, number>>
    readonly replies: Readonly<Record<string, number>>
  }
  /** The MACs of this node's interfaces. */
  readonly macs: readonly string[]
  /** The conflicts that the witness reports. */
  readonly conflicts: readonly WitnessConflict[]
  /** The reason why this node hands its addresses over. Absent if it does not, and during a shutdown. */
  readonly handOverReason?: string
}
