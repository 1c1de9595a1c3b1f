import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. Heartbeats encode a kind by its position in this list. */
export const heartbeatKinds = ["hello", "ping", "ack", "suspect-node-alert"] as const
/**
 * The states that a speaker can report for a Service IP, weakest first.
 * If two speakers announce the IP, the stronger state wins. The list index is the wire code.
 */
export const claimPrecedences = [
  // The sender does not announce the address.
  "not-announcing",
  // The sender has just stopped announcing the address.
  "stopped-announcing",
  // The sender announces the address, but the recipient ranks higher in the election.
  "ranks-below-peer",
  // The sender announces the address and ranks higher in its own election, but its view may be stale.
  "may-rank-above-peer",
  // The sender announces the address and ranks higher in its own election.
  "ranks-above-peer",
] as const

/** The maximum number of Service addresses in one heartbeat message. */
export const maxHeartbeatAddresses = 32

/** A liveness message between speakers on the same layer 2 segment. `cluster/liveness/README.md` describes the protocol. */
export interface Heartbeat {
  readonly kind: (typeof heartbeatKinds)[number]
  /** The sender's node name. */
  readonly from: string
  /** The sender's MAC. The Ethernet source is not used, because some bonds rewrite it. */
  readonly mac: string
  /** The address of the sender's machine on this segment, if it has one. */
  readonly address: Ip | undefined
  /** How long the sender may be silent before it is replaced. At most 65,535. */
  readonly detectionMs: number
  /** The recipient's node name. Empty in `hello` and `suspect-node-alert` heartbeats, which are broadcast. */
  readonly to: string
  /** A random ID of the speaker process that sent the ping. It lets a restarted speaker ignore replies to its old pings. */
  readonly session: number
  /** The time at which the heartbeat was sent. A reply repeats the time and the session ID of the ping. */
  readonly sentMs: number
  /** The sender has declared the recipient down, so its addresses have been taken over. */
  readonly isReplaced: boolean
  /** The nodes that this heartbeat's sender suspects are down. An ack lists only nodes that its ping also listed. */
  readonly suspects: readonly HeartbeatSuspect[]
  /** Service addresses, and whether the sender announces each one. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly HeartbeatAddressState[]
  /** An address for which the sender answers. The recipient tests that with a request. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspect {
  readonly name: string
  /** The sender has already declared it down. Never set in a ping. */
  readonly isConfirmed?: true
}

/** An entry in a heartbeat. It says whether the sender announces a Service IP, and how it ranks in that IP's election. */
export interface HeartbeatAddressState {
  readonly ip: Ip
  /** How strong the speaker's right to the Service IP is. If two speakers announce the IP, the stronger one keeps it. */
  readonly precedence: (typeof claimPrecedences)[number]
  /**
   * When the sender laid claim to the address, in whole milliseconds of its wall clock. Present while it answers for the address,
   * and with `not-announcing` if it has yielded but is still elected. It is absent once a handover has found its successor.
   * A stand-in whose replies arrive sends 0 to all but the owner.
   */
  readonly claimedMs?: number
}
