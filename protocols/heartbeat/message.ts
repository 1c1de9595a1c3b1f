import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. A kind is encoded as its index in this list, as are the values of the next two lists. */
export const heartbeatKinds = ["hello", "ping", "ack", "alert"] as const
export const nodeFailureCauses = [
  "process-dead",
  "node-gone",
  "heartbeat-timeout",
  "not-on-segment",
  "released",
] as const
export const addressOwnershipRanks = ["none", "released", "second", "disputed", "first"] as const

/** The reason why a node is considered down. */
export type NodeFailureCause = (typeof nodeFailureCauses)[number]

/** Maximum number of `addresses` in one message. */
export const maxHeartbeatAddresses = 32

/** A liveness message between speakers on the same layer 2 segment. `cluster/liveness/README.md` describes the protocol. */
export interface Heartbeat {
  readonly kind: (typeof heartbeatKinds)[number]
  /** The sender's node name. */
  readonly from: string
  /** The sender's MAC. The Ethernet source is not used, because some bonds rewrite it. */
  readonly mac: string
  /** The recipient's node name. Empty in a hello or an alert. */
  readonly to: string
  /**
   * A number that identifies the pinging speaker's run. Together with the timestamp `sentMs`, it is the nonce of a ping. The
   * ack repeats both values.
   */
  readonly session: number
  readonly sentMs: number
  /**
   * In an ack, a one-byte counter that changes each time the sender declares the recipient down. It is 0 if that never
   * happened.
   */
  readonly downCount: number
  /** The nodes that do not answer the sender's pings. An ack lists only nodes that the acknowledged ping asked about. */
  readonly suspects: readonly HeartbeatSuspectedNode[]
  /** Whether the sender announces certain Service addresses. An ack lists the same addresses as the ping that it acknowledges. */
  readonly addresses: readonly HeartbeatAddressOwnership[]
  /** In an ack, a Service address that the sender announces. The recipient tests whether it gets ARP or NDP replies for it. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspectedNode {
  readonly name: string
  /** The reason why the sender considers this node down. It is set only in an `ack` heartbeat. */
  readonly cause?: NodeFailureCause
  /** Set in an ack if the sender has already declared this node down. Otherwise `cause` is only the sender's own suspicion. */
  readonly isConfirmed?: true
}

/**
 * Whether the sender of a heartbeat announces one Service address, and how it ranks itself against the recipient as the owner.
 */
export interface HeartbeatAddressOwnership {
  readonly ip: Ip
  /**
   * How strongly the sender claims the address.
   * - `none`: The sender does not announce the address.
   * - `released`: The sender has just stopped announcing it.
   * - `second`: The sender announces it, but considers the recipient the better owner.
   * - `disputed`: The sender announces it and considers itself the better owner, but the recipient may disagree.
   * - `first`: The sender announces it and is certain that it is the better owner.
   */
  readonly precedence: (typeof addressOwnershipRanks)[number]
}
