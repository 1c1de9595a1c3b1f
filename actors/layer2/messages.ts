import type { HeartbeatStatus } from "../../cluster/liveness/segment.ts"
import type { Happening, LivenessCounts, Member, NodesHeard } from "../../cluster/liveness/state.ts"
import type { MarkSubnets } from "../../cluster/speaker-mark.ts"
import type { SubscribeKeys } from "../../cluster/messages.ts"
import type { RequestCounters } from "../../diagnosis/observations.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { StateUpdate } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HeardAsker } from "./askers.ts"

/** What the layer 2 thread hears. */
export type Layer2Command =
  | Layer2Table
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<Layer2Report> }
  /** Who is told when something happens on the wire. Replaces the subscriber before. */
  | { readonly kind: "tell-happenings"; readonly to: ActorRef<Layer2Happened> }
  /** Who is told which nodes are heard on the wire: now, and whenever that changes. Replaces the one before. */
  | { readonly kind: "tell-nodes-heard"; readonly to: ActorRef<Layer2NodesHeard> }
  /** This speaker is about to stop. It keeps what it answers for, but contradicts nobody any more. */
  | { readonly kind: "leaving" }
  /** The answer comes when this node no longer answers for any address that the newest table took away. */
  | { readonly kind: "tell-when-handed-over"; readonly replyTo: ActorRef<HandedOver> }
  /** For people who look for a fault: what came for these addresses. */
  | { readonly kind: "requests-heard"; readonly addresses: readonly Ip[]; readonly replyTo: ActorRef<HeardRequests> }

/** Updates the addresses that this node answers or stands by for. An address that becomes its own is announced. */
export interface Layer2Table {
  readonly kind: "table"
  readonly update: StateUpdate<Layer2Header, Ip, Layer2Address>
  /** For a restarted thread: the standby addresses that its predecessor had taken over. */
  readonly taken?: ReadonlySet<Ip>
}

/** The part of the table that belongs to no address. */
export interface Layer2Header {
  readonly wire?: Layer2Wire
}

export interface HeardRequests {
  readonly kind: "heard-requests"
  readonly requests: readonly RequestCounters[]
  /** Hosts that have asked for these addresses. */
  readonly askers: readonly HeardAsker[]
}

export interface HandedOver {
  readonly kind: "handed-over"
}

/** What this node does for one address. */
export interface Layer2Address {
  /**
   * - `own`: this node is the leader and answers.
   * - `standby`: it takes over when all nodes of `ahead` have failed.
   * - `handing-over`: it was the leader, is no standby, and answers until the new leader announces the address.
   */
  readonly role: "own" | "standby" | "handing-over"
  readonly interfaces: "all" | readonly string[]
  /** The nodes that come before this one in the election. If one of them is heard on the wire, it keeps the address. */
  readonly ahead?: readonly string[]
  /** Nodes that outrank this one as long as gossip has not told them of its `sticky` claim, or of their own drain. */
  readonly aheadIfGossipIsLate?: readonly string[]
  /** For a standby: the interfaces of each node of `ahead` that does not announce on all of its interfaces. */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
}

/** How to watch the other speakers on the wire. Absent: this node ignores what others claim. */
export interface Layer2Wire {
  /** This node's name. */
  readonly self: string
  /** False: this node only notices the claims of strangers. */
  readonly liveness: boolean
  /** RFC 5227 §2.4: (c) defend for ever, or (b) give up at the second conflict. */
  readonly strangers: "defend" | "cease"
  readonly members: readonly Member[]
  /** The interfaces on which this node monitors other speakers, even if it has no address there. */
  readonly watchesNodesOn?: "all" | readonly string[]
  /** Absent: there is no gossip. Then this node listens only for the new leaders of addresses that it hands over. */
  readonly gossip?: ActorRef<SubscribeKeys>
}

/** The totals since the thread began. Sent after each change, at most once a second. */
export interface Layer2Report {
  readonly kind: "layer2-report"
  /** Names of the interfaces that are there, whether they can answer or not. */
  readonly interfaces: readonly string[]
  /** The master of each interface that is a port of a bridge, bond or VRF. */
  readonly masters?: ReadonlyMap<string, string>
  /** The MACs of the interfaces that can answer now. */
  readonly macs?: readonly string[]
  /** The subnets of those interfaces. Empty: there is none. */
  readonly subnets?: MarkSubnets
  /** The interfaces that are down, and the subnets that only they reach. Absent if all are up. */
  readonly down?: { readonly interfaces: readonly string[]; readonly subnets: MarkSubnets["list"] }
  /** The three totals list only the addresses that changed since the last report. A total of 0 removes the address. */
  readonly isPartial?: true
  readonly requestsReceived: Readonly<Record<string, number>>
  readonly responsesSent: Readonly<Record<string, number>>
  readonly gratuitousSent: Readonly<Record<string, number>>
  /** Frames that no honest host would have sent, by what was wrong with them. Absent: none. */
  readonly dropped?: Readonly<Record<string, number>>
  readonly wire?: Layer2WireReport
}

export interface Layer2WireReport {
  readonly counts: LivenessCounts
  /** By interface. Interfaces without other speakers are left out. */
  readonly heartbeats?: Readonly<Record<string, HeartbeatStatus>>
  /** Addresses that this node answers for without leading them, because their leader is silent. */
  readonly taken: readonly string[]
  /**
   * Addresses that this node does not answer for, although gossip says that it leads them: it hears a node that is
   * ahead.
   */
  readonly yielded: readonly string[]
  /** Addresses that another node leads, and that this node answers for until it hears that node. Absent: none. */
  readonly handingOver?: readonly string[]
  /**
   * Addresses for which this node hears no answer, though the node that should answer is there. Each with that node.
   * Absent: none.
   */
  readonly unheard?: Readonly<Record<string, string>>
}

/** Of the few nodes that this one watches: those that answer on some interface, and those that did and have fallen silent. */
export interface Layer2NodesHeard extends NodesHeard {
  readonly kind: "nodes-heard"
}

/** Something that happened on the wire and that people should know. */
export interface Layer2Happened {
  readonly kind: "layer2-happened"
  /** Unix milliseconds. */
  readonly atMs: number
  readonly interface: string
  /** The MAC of this node on that interface. */
  readonly mac: string
  readonly happening: Happening
}
