import type { FailureCause, Heartbeat } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The inputs of failure detection on one layer 2 segment: its settings, the gossip members and the election results. */
export interface SegmentConfig {
  readonly self: string
  /** The MAC of this node's interface on the monitored layer 2 segment. */
  readonly mac: string
  /** The other speakers. Reuse the same array while they are unchanged, because a new array causes extra work. */
  readonly members: readonly SegmentMember[]
  readonly addresses: readonly RankedAddress[]
  /**
   * Enables failure detection by heartbeats. If false, only gossip detects failed speakers. Address hand-overs and conflict
   * detection still work.
   */
  readonly liveness: boolean
  /**
   * The reaction to an address conflict (RFC 5227 §2.4): `defend` the address indefinitely, or `cease` to use it at the
   * second conflict.
   */
  readonly conflictPolicy: "defend" | "cease"
}

/** Another speaker's entry in the gossip member list. */
export interface SegmentMember {
  readonly name: string
  /** The address of the member's gossip listener. */
  readonly address: Ip
  readonly port: number
  /** The MACs from the member's gossip metadata. Empty if unknown, as for MetalLB's speakers. */
  readonly macs: readonly string[]
  /** The member's state in gossip. A member that gossip has forgotten counts as dead. */
  readonly state: "alive" | "dead" | "left"
}

/** This node's position in the layer 2 election for one address. */
export interface RankedAddress {
  readonly ip: Ip
  /**
   * - `own`: this node is elected to announce the address.
   * - `standby`: this node takes over if all higher-ranked nodes fail.
   * - `handing-over`: this node can no longer be elected, but answers ARP and NDP until the newly elected node does.
   */
  readonly role: "own" | "standby" | "handing-over"
  /** The nodes that rank higher than this node in the election, highest first. The list includes failed nodes. */
  readonly ahead: readonly string[]
  /**
   * The higher-ranked nodes whose L2Advertisements for the address list interfaces, but not this interface's name.
   * Those nodes announce the address on a different interface, which may be connected to another LAN.
   */
  readonly elsewhere?: readonly string[]
  /**
   * The nodes that may wrongly believe that they outrank this node in the election, because they missed a gossip
   * update.
   */
  readonly aheadWithStaleGossip?: readonly string[]
}

/** An ARP reply, an ARP announcement or a Neighbor Advertisement. Any host can send one. */
export interface AddressClaim {
  readonly ip: Ip
  readonly mac: string
  readonly gratuitous: boolean
}

/**
 * The clock, network access and callbacks that a `SegmentLiveness` uses. The methods must not call the `SegmentLiveness`
 * synchronously.
 */
export interface SegmentEnvironment {
  nowMs(): number
  /** Sends one frame with these messages to `mac`, or broadcasts it. */
  send(messages: readonly Heartbeat[], mac: string | undefined): void
  /** Counts a heartbeat that was dropped because the send queue was full. */
  countDrop(reason: "heartbeat-queue-full"): void
  /** Opens a TCP connection to the member's gossip port. The result goes to `SegmentLiveness.onPortProbe`. */
  probePort(member: SegmentMember): void
  /** Sends an ARP request or Neighbor Solicitation to `mac`, or to all hosts. Returns `limited` if the rate limit prevents it. */
  resolve(ip: Ip, mac: string | undefined): "sent" | "limited" | "failed"
  /**
   * Tests this node's own link by sending ARP or NDP requests to `nodeAddress` and recent neighbors.
   * Does not wait for replies.
   */
  testLink(nodeAddress: Ip): void
  /** Returns when the last ARP or NDP packet arrived on the interface. */
  receivedMs(): number
  /**
   * Schedules the next test in which another speaker sends an ARP or NDP request to this interface.
   * Returns the earliest time for the test. All interfaces share one rate limit.
   */
  reserveCheckMs(): number
  /** Sends gratuitous ARP or an unsolicited Neighbor Advertisement. `once` sends one, and `burst` sends a series. */
  announce(ip: Ip, mode: "burst" | "once"): void
  /**
   * Returns true if the address may belong on this interface's network.
   * An address outside all of the node's subnets may belong on any interface.
   */
  isOnLink(ip: Ip): boolean
  /** Returns true if the address is directly reachable through this interface, and through no other interface. */
  isNeighbor(ip: Ip): boolean
  /** Called when a failover, handover or conflict changes the addresses that this node answers ARP and NDP for. */
  onAnsweringChange(): void
  onNodesChange(nodes: MonitoredNodes): void
  report(event: LivenessEvent): void
}

/** The nodes that this node monitors, split into those that answer heartbeats and those that no longer answer. */
export interface MonitoredNodes {
  readonly responsive: readonly string[]
  readonly silent: readonly string[]
}

/** The Service addresses that are in a failover, handover or conflict on this node. Normally there are none. */
export interface ElectionOverrides {
  /** The addresses that this node has taken over, because all higher-ranked nodes are down on this segment. */
  readonly taken: ReadonlySet<Ip>
  /**
   * The addresses that this node has taken over without sending gratuitous ARP or NDP. Absent if empty.
   * The failed speaker's node still forwards traffic, so its clients need not move.
   */
  readonly unannounced?: ReadonlySet<Ip>
  /** The addresses that this node is elected for, but has stopped announcing because another host announces them. */
  readonly yielded: ReadonlySet<Ip>
  /** The addresses being handed over. This node answers ARP and NDP for them until the new owner does. Absent if empty. */
  readonly handingOver?: ReadonlySet<Ip>
}

/** Counts the takeovers, address conflicts, heartbeat pings and other events of layer 2 failure detection, for the metrics. */
export interface LivenessCounts {
  readonly takeovers: Readonly<Partial<Record<FailureCause, number>>>
  /** How many times this node has stopped announcing an address in favor of another speaker. */
  readonly yields: number
  /** The number of times that another speaker has announced an address that this node answers for. */
  readonly contests: number
  /** The number of times that a host outside the cluster has used ARP or NDP to claim an address that this node announces. */
  readonly conflicts: number
  readonly splits: number
  readonly pauses: number
  /** The number of heartbeat pings sent. */
  readonly probesSent: number
  readonly probesMissed: number
}

/** The state that failure detection, address takeover and conflict handling share on one network interface. */
export interface SegmentContext {
  readonly host: SegmentEnvironment
  readonly counts: { -readonly [Name in keyof LivenessCounts]: LivenessCounts[Name] }
  config: Pick<SegmentConfig, "self" | "mac" | "liveness" | "conflictPolicy">
  members: ReadonlyMap<string, SegmentMember>
}

/** The initial counts of layer 2 takeovers, address conflicts, heartbeat pings and related events. All are zero. */
export const noLivenessCounts: LivenessCounts = {
  takeovers: {},
  yields: 0,
  contests: 0,
  conflicts: 0,
  splits: 0,
  pauses: 0,
  probesSent: 0,
  probesMissed: 0,
}

/**
 * A change of an address's owner, or a conflict over an address. It is recorded in logs, Kubernetes Events and the address
 * history.
 */
export type LivenessEvent =
  | {
      readonly kind: "taken-over"
      readonly ip: Ip
      readonly from: string
      readonly cause: FailureCause
      /** The evidence that the node `from` has failed, as short statements. */
      readonly reasons: readonly string[]
    }
  | { readonly kind: "yielded"; readonly ip: Ip; readonly to: string; readonly mac: string }
  /** Another speaker has announced an address that this node also announces. */
  | {
      readonly kind: "contested"
      readonly ip: Ip
      readonly by: string
      readonly mac: string
      readonly defended: boolean
    }
  /** A split brain: gossip lists the member as dead, but the member still answers ARP or NDP for the address. */
  | { readonly kind: "split-brain"; readonly ip: Ip; readonly node: string; readonly mac: string }
  | {
      readonly kind: "conflict"
      readonly ip: Ip
      readonly mac: string
      readonly answer: "defended" | "ceased"
    }
  /**
   * This node has stopped answering ARP and NDP for an address, because another node took over or the handover timed
   * out.
   */
  | {
      readonly kind: "handed-over"
      readonly ip: Ip
      readonly to?: string
      readonly mac?: string
      readonly afterMs: number
    }
  | { readonly kind: "paused"; readonly lateMs: number }
