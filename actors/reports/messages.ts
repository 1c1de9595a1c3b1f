import type { WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { StateUpdate } from "../../supervision/desired-state.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import type { PeersUpdate, SessionReport } from "../session/messages.ts"

/** Messages to the actor that tells people what this node does. It never answers, so no sender waits for it. */
export type ReportsCommand =
  | ServicesUpdate
  | PeersUpdate
  /** The state of the sessions with these peers. */
  | { readonly kind: "sessions"; readonly sessions: readonly SessionReport[] }
  | Neighbours
  /** As the layer 2 thread has told it. */
  | Layer2Happened

/** Updates the Services that this node may announce. */
export interface ServicesUpdate {
  readonly kind: "services"
  readonly update: StateUpdate<ServicesHeader, ServiceKey, KnownService>
}

export interface ServicesHeader {
  /** Until the layer 2 thread has its table, no ServiceL2Status is changed: the thread may still use an older table. */
  readonly hasLayer2Table: boolean
}

export interface KnownService extends Pick<ServiceFacts, "uid" | "conditions"> {
  readonly ips: readonly string[]
  /** Absent: this node does not announce it by layer 2. */
  readonly layer2?: {
    readonly interfaces: "all" | readonly string[]
    /** None of the selected interfaces is here: nothing is answered. */
    readonly interfacesMissing: boolean
  }
  readonly bgp?: {
    readonly routes: readonly { readonly prefix: string }[]
    /** How many nodes announce the Service, if only BGP does. Absent: a node also answers ARP or NDP for it. */
    readonly aloneOn?: number
  }
}

/** What is known of other nodes that may announce the same addresses. */
export interface Neighbours {
  readonly kind: "neighbours"
  /** Members that gossip does not call dead. */
  readonly living: ReadonlySet<string>
  /** Addresses that this node has left to another one, against the word of gossip. */
  readonly yielded: readonly string[]
  /** Addresses for which no answer is heard, each with the node that should answer. */
  readonly unheard: ReadonlyMap<string, string>
  /** How many requests for each address this node got, and how many it answered, since its layer 2 thread began. */
  readonly asked: {
    readonly requests: Readonly<Record<string, number>>
    readonly replies: Readonly<Record<string, number>>
  }
  /** Of this node's interfaces. */
  readonly macs: readonly string[]
  /** What the witness says. */
  readonly conflicts: readonly WitnessConflict[]
  /** Why this node hands over its addresses, in words. Absent: it does not, or its speaker ends. */
  readonly handsOverBecause?: string
}
