import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. The values of this list and the next two are encoded as their index. */
export const heartbeatKinds = ["hello", "ping", "ack", "alert"] as const
/** The causes for which a speaker considers another node down. Heartbeats encode a cause by its position in this list. */
export const nodeFailureCauses = [
  "process-dead",
  "node-gone",
  "heartbeat-timeout",
  "not-on-segment",
  "released",
] as const
/** The strengths of a node's claim to a Service IP. Heartbeats encode a strength by its position in this list. */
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
  /** Identifies the run of the speaker that sent the ping. An ack repeats the `session` and `sentMs` of its ping. */
  readonly session: number
  readonly sentMs: number
  /** Set in an ack. A one-byte counter, initially 0, that changes each time the sender declares the recipient down. */
  readonly downCount: number
  /** The nodes that do not answer the sender's pings. An ack lists only nodes that were also listed in the ping. */
  readonly suspects: readonly HeartbeatSuspectedNode[]
  /**
   * Service addresses, each with whether the sender announces it. An ack lists the same addresses as the ping that it answers.
   */
  readonly addresses: readonly HeartbeatServiceIpClaim[]
  /** Set in an ack. A Service address that the sender announces, so that the recipient can test it with ARP or NDP. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspectedNode {
  readonly name: string
  /** The reason why the sender considers this node down. It is set only in an `ack` heartbeat. */
  readonly cause?: NodeFailureCause
  /** Set in an ack if the sender has already declared this node down. Otherwise the node is only suspected. */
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
