import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. Heartbeats encode a kind by its position in this list. */
export const heartbeatKinds = ["hello", "ping", "ack", "alert"] as const
/** The causes for which a speaker considers another node down. Heartbeats encode a cause by its position in this list. */
export const reasonsToConsiderNodeDown = [
  "process-dead",
  "node-gone",
  "heartbeat-timeout",
  "not-on-segment",
  "released",
] as const
/** The strengths of a speaker's claim to a Service IP, weakest first. Heartbeats encode each one by its index. */
export const serviceIpClaimPrecedencesLowToHigh = [
  "none",
  "released",
  "outranked-by-peer",
  "may-outrank-peer",
  "outranks-peer",
] as const

/** The reason why a node is considered down. */
export type NodeFailureCause = (typeof reasonsToConsiderNodeDown)[number]

/** The maximum number of Service addresses in one heartbeat message. */
export const maxServiceIpsPerHeartbeat = 32

/** A liveness message between speakers on the same layer 2 segment. `cluster/liveness/README.md` describes the protocol. */
export interface SpeakerHeartbeatMessage {
  readonly kind: (typeof heartbeatKinds)[number]
  /** The sender's node name. */
  readonly from: string
  /** The sender's MAC. The Ethernet source is not used, because some bonds rewrite it. */
  readonly mac: string
  /** The recipient's node name. Empty in `hello` and `alert` heartbeats, which are broadcast. */
  readonly to: string
  /** A random ID that lets a restarted sender ignore acks to its earlier pings. Acks echo the ping's `session` and `sentMs`. */
  readonly session: number
  readonly sentMs: number
  /**
   * How often the speaker that sends this heartbeat reply has declared the receiving node down. Wraps from 255 to 1.
   * A new value tells the receiving node that its addresses may have been taken over. Other heartbeats carry 0.
   */
  readonly downCount: number
  /** The nodes that do not answer the sender's heartbeats. A reply (`ack`) lists only nodes that the request (`ping`) listed. */
  readonly suspects: readonly UnresponsiveNodeAlert[]
  /** Service addresses, and whether the sender announces each one. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly ServiceIpClaimInHeartbeat[]
  /**
   * One Service address that the sender of a heartbeat reply announces.
   * The recipient sends an ARP or NDP request for that address, to check that the sender really answers.
   */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface UnresponsiveNodeAlert {
  readonly name: string
  /** The reason why the sender considers the node `name` down. It is set only in an `ack` heartbeat. */
  readonly cause?: NodeFailureCause
  /** True if the sender has declared the node `name` down. Absent for a mere suspicion. Set only in an `ack` heartbeat. */
  readonly isConfirmed?: true
}

/**
 * The part of a heartbeat about one Service address. It says whether the sender announces the address. If so, it also says
 * whether the sender ranks itself above or below the recipient in the layer 2 election.
 */
export interface ServiceIpClaimInHeartbeat {
  readonly ip: Ip
  /**
   * The strength of the sender's claim to the address. If two nodes announce the address, this decides which stops.
   * - `none`: The sender does not announce the address.
   * - `released`: The sender has just stopped announcing it.
   *
   * With the other values, the sender announces the address, and compares itself to the recipient in the election:
   * - `outranked-by-peer`: The recipient ranks higher.
   * - `may-outrank-peer`: The sender ranks higher, but the recipient may disagree.
   * - `outranks-peer`: The sender certainly ranks higher.
   */
  readonly precedence: (typeof serviceIpClaimPrecedencesLowToHigh)[number]
}
