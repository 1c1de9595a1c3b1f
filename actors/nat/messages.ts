import type { ServedAddress } from "../../decisions/nat/address.ts"
import type { NatStatus } from "../../decisions/nat/status.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { MapTopic, StateUpdate } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Topic } from "../../supervision/topics.ts"

export const servedTopic: MapTopic<ServedUpdate> = { name: "served", isMap: true, isDurable: true }
export const natTopic: Topic<NatReport> = { name: "nat-report" }

export interface ServedHeader {
  /** This Node's label `topology.kubernetes.io/zone`. */
  readonly zone: string | undefined
  /** The addresses of all Nodes. */
  readonly nodeIps: readonly Ip[]
}

/** The addresses of the Services that Troupe serves. */
export interface ServedUpdate {
  readonly kind: "served"
  readonly update: StateUpdate<ServedHeader, Ip, ServedAddress>
}

export interface NatReport {
  readonly kind: "nat-report"
  readonly status: NatStatus
}

/** Deletes the tables for good. */
export interface RemoveNatTables {
  readonly kind: "remove-nat-tables"
  readonly replyTo: ActorRef<{ readonly kind: "done" }>
}
