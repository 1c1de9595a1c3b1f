import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. Heartbeats encode a kind by its position in this list. */
export const heartbeatMessageKinds = ["hello", "ping", "ack", "suspect-node-alert"] as const
/** The causes for which a speaker considers another node down. Heartbeats encode a cause by its position in this list. */
export const reasonsToConsiderNodeDown = [
  "process-dead",
  "node-gone",
  "heartbeat-timeout",
  "not-on-segment",
  "released",
] as const
/** Decides which of two speakers keeps a Service IP that both announce. Heartbeats encode each value by its index. */
export const ipConflictPrecedencesLowToHigh = [
  // The sender does not announce the address.
  "not-announcing",
  // The sender has just stopped announcing the address.
  "stopped-announcing",
  // The sender announces the address, but the recipient ranks higher in the election.
  "ranks-below-peer",
  // The sender announces the address and ranks higher, but the recipient may have elected a different node.
  "may-rank-above-peer",
  // The sender announces the address and certainly ranks higher than the recipient.
  "ranks-above-peer",
] as const

/** The reason why a node is considered down. */
export type NodeFailureCause = (typeof reasonsToConsiderNodeDown)[number]

/** The maximum number of Service addresses in one heartbeat message. */
export const maxServiceIpsPerHeartbeat = 32

/** A liveness message between speakers on the same layer 2 segment. `cluster/liveness/README.md` describes the protocol. */
export interface SpeakerHeartbeatMessage {
  readonly kind: (typeof heartbeatMessageKinds)[number]
  /** The sender's node name. */
  readonly from: string
  /** The sender's MAC. The Ethernet source is not used, because some bonds rewrite it. */
  readonly mac: string
  /** The recipient's node name. Empty in `hello` and `suspect-node-alert` heartbeats, which are broadcast. */
  readonly to: string
  /** A random ID that lets a restarted sender ignore acks to its earlier pings. Acks echo the ping's `session` and `sentMs`. */
  readonly session: number
  readonly sentMs: number
  /**
   * The number of times that the sender has declared the recipient down. Wraps from 255 to 1. Always 0 except in
   * replies.
   * A change warns the recipient that its addresses may have been taken over.
   */
  readonly downCount: number
  /** The nodes that do not answer the sender's heartbeats. A reply (`ack`) lists only nodes that the request (`ping`) listed. */
  readonly suspects: readonly UnresponsiveNodeAlert[]
  /** Service addresses, and whether the sender announces each one. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly ServiceIpAnnouncementStatus[]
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
export interface ServiceIpAnnouncementStatus {
  readonly ip: Ip
  /**
   * Whether the sender announces the address and, if so, how it ranks against the recipient in the election.
   * If both nodes announce the address, the node with the lower precedence stops.
   */
  readonly precedence: (typeof ipConflictPrecedencesLowToHigh)[number]
}
