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
/** Whether a heartbeat's sender announces a Service IP, and with what precedence, lowest first. The index is the wire value. */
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
  /** How many times the sender has declared the recipient down. It wraps from 255 to 1, and is set only in an `ack` heartbeat. */
  readonly downCount: number
  /** The nodes that do not answer the sender's heartbeats. A reply (`ack`) lists only nodes that the request (`ping`) listed. */
  readonly suspects: readonly SuspectedNodeInHeartbeat[]
  /** Service addresses, and whether the sender announces each one. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly ServiceIpClaimInHeartbeat[]
  /** In a heartbeat ack, one Service address that the sender announces. The recipient can test that address with ARP or NDP. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface SuspectedNodeInHeartbeat {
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
   * Whether the sender announces the address, and whether the sender or the recipient ranks higher in the election for it.
   * - `none`: The sender does not announce the address.
   * - `released`: The sender has just stopped announcing it.
   * - `outranked-by-peer`: The sender announces it, but believes that the recipient ranks higher.
   * - `may-outrank-peer`: The sender announces it and believes that the recipient ranks lower. The recipient may disagree.
   * - `outranks-peer`: The sender announces it and is certain that the recipient ranks lower.
   */
  readonly precedence: (typeof serviceIpClaimPrecedencesLowToHigh)[number]
}
