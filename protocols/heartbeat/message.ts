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
/**
 * The precedences that decide which of two speakers keeps a Service IP that both announce.
 * Heartbeats encode a precedence by its position in this list.
 */
export const ipConflictPrecedencesLowToHigh = [
  // The sender does not announce the address.
  "not-announcing",
  // The sender has just stopped announcing the address.
  "stopped-announcing",
  // The sender announces the address, but the recipient ranks higher in the election.
  "ranks-below-peer",
  // The sender announces the address and believes that it outranks the recipient, but the recipient may disagree.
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
  /** A random ID of the speaker process that sent the ping. It lets a restarted speaker ignore replies to its old pings. */
  readonly session: number
  /** The time at which the heartbeat was sent. A reply repeats the time and the session ID of the ping. */
  readonly sentMs: number
  /**
   * The number of times that the sender has declared the recipient down. Wraps from 255 to 1.
   * Always 0 except in replies. A change warns the recipient that its addresses may have been taken over.
   */
  readonly downCount: number
  /** The nodes that the sender suspects are down. A reply only confirms suspects that the request listed. */
  readonly suspects: readonly UnresponsiveNodeAlert[]
  /** Service addresses, and whether the sender announces each one. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly ServiceIpAnnouncementStatus[]
  /** In a reply, one of the Service IPs that the sender announces, so that the recipient can test it with ARP or NDP. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface UnresponsiveNodeAlert {
  readonly name: string
  /** The reason why the node is considered down. Only heartbeat replies carry it. */
  readonly cause?: NodeFailureCause
  /** True if the node has been declared down, and is not just suspected. Only heartbeat replies carry this flag. */
  readonly isConfirmed?: true
}

/** An entry in a heartbeat that says whether the sending speaker announces a Service IP, and with what precedence. */
export interface ServiceIpAnnouncementStatus {
  readonly ip: Ip
  /** The speaker's precedence for the Service IP. If two speakers announce the IP, the higher precedence wins. */
  readonly precedence: (typeof ipConflictPrecedencesLowToHigh)[number]
}
