import type { HeartbeatStatus } from "../../cluster/liveness/segment.ts"
import type { LivenessEvent, LivenessCounts, SegmentMember, MonitoredNodes } from "../../cluster/liveness/state.ts"
import type { NodeMetaSubnets } from "../../cluster/node-meta.ts"
import type { SubscribeKeys } from "../../cluster/messages.ts"
import type { RequestCounters } from "../../diagnosis/observations.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { StateUpdate } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { RecentRequester } from "./requesters.ts"

/** Commands for the layer 2 thread. */
export type Layer2Command =
  | Layer2Table
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<Layer2Report> }
  /** Subscribes to liveness events. Replaces the previous subscriber. */
  | { readonly kind: "subscribe-events"; readonly to: ActorRef<Layer2Event> }
  /** Subscribes to the state of the monitored nodes. Replaces the previous subscriber. */
  | { readonly kind: "subscribe-nodes"; readonly to: ActorRef<MonitoredNodesReport> }
  /** This speaker is about to stop. It keeps answering, but no longer defends its addresses. */
  | { readonly kind: "leaving" }
  /** Requests `handed-over` once this node has stopped answering for all addresses that it has lost. */
  | { readonly kind: "await-hand-over"; readonly replyTo: ActorRef<HandOverReply> }
  /** Queries the requests received for these addresses, for `troupe diagnose`. */
  | {
      readonly kind: "get-request-counts"
      readonly addresses: readonly Ip[]
      readonly replyTo: ActorRef<RequestCountsReply>
    }

/** Updates the addresses that this node answers or stands by for. An address that becomes its own is announced. */
export interface Layer2Table {
  readonly kind: "table"
  readonly update: StateUpdate<Layer2TableHeader, Ip, Layer2Address>
  /** For a restarted thread: the standby addresses that its predecessor had taken over. */
  readonly taken?: ReadonlySet<Ip>
}

/** The part of the table that applies to all addresses. */
export interface Layer2TableHeader {
  readonly livenessConfig?: LivenessConfig
}

/** The reply to `get-request-counts`. */
export interface RequestCountsReply {
  readonly kind: "request-counts"
  readonly requests: readonly RequestCounters[]
  /** Hosts that have recently requested these addresses. */
  readonly requesters: readonly RecentRequester[]
}

/** The reply to `await-hand-over`. */
export interface HandOverReply {
  readonly kind: "handed-over"
}

/** This node's role for one address. */
export interface Layer2Address {
  /**
   * - `own`: this node is the leader and answers.
   * - `standby`: it takes over when all nodes of `ahead` have failed.
   * - `handing-over`: it was the leader, is no standby, and answers until the new leader announces the address.
   */
  readonly role: "own" | "standby" | "handing-over"
  readonly interfaces: "all" | readonly string[]
  /** Nodes that outrank this one in the election, best first, alive or not. */
  readonly ahead?: readonly string[]
  /** Nodes that outrank this one unless a `sticky` claim or a drain, which travel by gossip, is counted. */
  readonly aheadWithStaleGossip?: readonly string[]
  /** For a standby: the interfaces of each node of `ahead` that does not announce on all of its interfaces. */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
}

/** Configuration of heartbeats and conflict detection. Without it, claims by other hosts are ignored. */
export interface LivenessConfig {
  /** This node's name. */
  readonly self: string
  /** If false, gossip alone decides. Conflicts are still detected. */
  readonly liveness: boolean
  /** RFC 5227 §2.4: (c) defend for ever, or (b) give up at the second conflict. */
  readonly conflictPolicy: "defend" | "cease"
  readonly members: readonly SegmentMember[]
  /** The interfaces on which this node monitors other speakers, even if it has no address there. */
  readonly watchesNodesOn?: "all" | readonly string[]
  /** The source of the heartbeat keys. Absent without gossip; then only hand-overs are tracked. */
  readonly gossip?: ActorRef<SubscribeKeys>
}

/** Interface state and totals since the thread started. Changed totals are sent at most once a second. */
export interface Layer2Report {
  readonly kind: "layer2-report"
  /** Names of all interfaces that are not excluded, whether they can answer or not. */
  readonly interfaces: readonly string[]
  /** The master of each interface that is a port of a bridge, bond or VRF. */
  readonly masters?: ReadonlyMap<string, string>
  /** The MACs of the interfaces that can answer now. */
  readonly macs?: readonly string[]
  /** The subnets of those interfaces. */
  readonly subnets?: NodeMetaSubnets
  /** The interfaces that are down, and the subnets that only they reach. Absent if all are up. */
  readonly down?: { readonly interfaces: readonly string[]; readonly subnets: NodeMetaSubnets["list"] }
  /** The three totals list only the addresses that changed since the last report. A total of 0 removes the address. */
  readonly isPartial?: true
  readonly requestsReceived: Readonly<Record<string, number>>
  readonly responsesSent: Readonly<Record<string, number>>
  readonly gratuitousSent: Readonly<Record<string, number>>
  /** Dropped frames by reason. Absent if there are none. */
  readonly dropped?: Readonly<Record<string, number>>
  readonly liveness?: LivenessReport
}

/** The state of failure detection on all interfaces. */
export interface LivenessReport {
  readonly counts: LivenessCounts
  /** By interface. Interfaces without other speakers are left out. */
  readonly heartbeats?: Readonly<Record<string, HeartbeatStatus>>
  /** Addresses that this node has taken over from a failed leader. */
  readonly taken: readonly string[]
  /** Addresses that this node is elected for, but leaves to another host. */
  readonly yielded: readonly string[]
  /** Addresses that this node answers for until their new leader has started. Absent if there are none. */
  readonly handingOver?: readonly string[]
  /**
   * Addresses whose leader answers heartbeats but not ARP or NDP, each with the leader's name. Absent if there are
   * none.
   */
  readonly silentLeaders?: Readonly<Record<string, string>>
}

/** The monitored nodes that answer heartbeats on any interface, and those that have stopped. */
export interface MonitoredNodesReport extends MonitoredNodes {
  readonly kind: "monitored-nodes"
}

/** A take-over, yield, hand-over or conflict on one interface. */
export interface Layer2Event {
  readonly kind: "layer2-event"
  /** Unix milliseconds. */
  readonly atMs: number
  readonly interface: string
  /** The MAC of this node on that interface. */
  readonly mac: string
  readonly event: LivenessEvent
}
