import type { ServiceKey } from "../../config/objects.ts"
import type { IneligibleReason } from "../../decisions/announcement/fitness.ts"

/** The reply to a shutdown request. */
export interface ShutdownPlan {
  readonly kind: "prepared"
  /** The number of Services that other nodes take over. */
  readonly handoverCount: number
  /** The layer 2 Services that no node can take over from the speaker that is shutting down. */
  readonly withoutSuccessor: readonly ServiceKey[]
}

export interface DrainStatus {
  readonly node: string
  /** True if `troupe drain` drained this node. */
  readonly command: boolean
  /** The reason why this node may not announce. Absent if it is eligible. */
  readonly ineligibleReason?: IneligibleReason
  readonly services: readonly DrainedService[]
  /** The number of prefixes that this node currently advertises, by BGP peer. */
  readonly routes: Readonly<Record<string, number>>
  /** True if this node no longer announces anything. */
  readonly done: boolean
  /**
   * The clients' TCP connections that only this node can forward. The debug port adds it. Absent without connection
   * draining, and `unknown` if they could not be counted.
   */
  readonly connections?: number | "unknown"
  /** The same, in its place, if nobody has asked for connection draining. They delay a drain, but do not make it fail. */
  readonly autoConnections?: number | "unknown"
  /** Why connection draining has no effect, as a clause. A move then resets connections, which are not counted. */
  readonly resetReason?: string
}

export type ConnectionStatus = Pick<DrainStatus, "connections" | "autoConnections" | "resetReason">

export interface DrainedService {
  readonly service: ServiceKey
  readonly protocol: "layer2" | "bgp"
  readonly ips: readonly string[]
  /** BGP only: the addresses whose routes an established session of this node carries, or would without the drain. */
  readonly routed?: readonly string[]
  /** Whether this node still announces the Service, or other nodes have taken over. */
  readonly state:
    | "announced" // This node still announces the Service.
    | "handing-over" // This node answers ARP and NDP until another node takes over.
    | "moved" // This node has stopped, and other nodes are configured to announce the Service.
    | "retained" // This drained node still announces. The nodes that would take over do not support `troupe drain`.
    | "unannounced" // This drained node has stopped announcing, and no other node can take over.
  /** The node that answers ARP and NDP for the Service once this node is drained. Absent if no node does. */
  readonly to?: string
  /**
   * Whether another speaker has said that it announces a Service that has moved. `to` then names it, also for BGP. The command
   * adds this. Absent if it has asked no other speaker.
   */
  readonly confirmed?: boolean
  /** True if no other node can announce the Service. */
  readonly isOnlyCandidate: boolean
}
