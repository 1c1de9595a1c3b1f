import type { Ip } from "../ip.ts"

/**
 * The kinds of heartbeat messages. On the wire, a kind is its index in this list. `nodeFailureCauses` and `serviceIpClaimStrengths`
 * are encoded in the same way.
 */
export const heartbeatKinds = ["hello", "ping", "ack", "alert"] as const
export const nodeFailureCauses = [
  "process-dead",
  "node-gone",
  "heartbeat-timeout",
  "not-on-segment",
  "released",
] as const
export const serviceIpClaimStrengths = ["none", "released", "second", "disputed", "first"] as const

/** The reason why a node is considered down. */
export type NodeFailureCause = (typeof nodeFailureCauses)[number]

/** Maximum number of `addresses` in one message. */
export const maxServiceIpsPerHeartbeat = 32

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
   * A number that distinguishes one start of the pinging speaker from the next. An ack repeats this number and the timestamp
   * `sentMs`, which together identify the ping that it answers.
   */
  readonly session: number
  readonly sentMs: number
  /**
   * Set in an ack. This one-byte counter changes each time the sender declares the recipient's node down, and is 0 before the
   * first time.
   */
  readonly downCount: number
  /** The nodes that do not answer the sender's pings. An ack lists only nodes that the acknowledged ping asked about. */
  readonly suspects: readonly HeartbeatSuspectedNode[]
  /**
   * Service addresses, each with whether the sender announces it. An ack lists the same addresses as the ping that it answers.
   */
  readonly addresses: readonly HeartbeatServiceIpClaim[]
  /**
   * Set in an ack: one of the Service addresses that the sender announces. The recipient uses it to test whether the sender
   * answers ARP or NDP requests.
   */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspectedNode {
  readonly name: string
  /** The reason why the sender considers this node down. It is set only in an `ack` heartbeat. */
  readonly cause?: NodeFailureCause
  /** Set in an ack if the sender has already declared the node `name` down. If it is absent, the sender only suspects that. */
  readonly isConfirmed?: true
}

/**
 * The part of a heartbeat about one Service address. It says whether the sender announces the address, and whether the sender
 * thinks that it or the recipient should announce it.
 */
export interface HeartbeatServiceIpClaim {
  readonly ip: Ip
  /**
   * How strongly the sender claims the address.
   * - `none`: The sender does not announce the address.
   * - `released`: The sender has just stopped announcing it.
   * - `second`: The sender announces it, but considers the recipient the better owner.
   * - `disputed`: The sender announces it and considers itself the better owner, but the recipient may disagree.
   * - `first`: The sender announces it and is certain that it is the better owner.
   */
  readonly precedence: (typeof serviceIpClaimStrengths)[number]
}
