import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. Heartbeats encode a kind by its position in this list. */
export const heartbeatKinds = ["hello", "ping", "ack", "suspect-node-alert"] as const
/** The kinds of `Claim`. Heartbeats encode a kind by its position in this list. */
export const claimKinds = ["none", "stands-in", "waits", "stopped", "hands-over", "announces"] as const
/** How the sender ranks against the recipient in its own election, weakest first. With `may-`, it has lost the API server. */
export const claimRanks = ["ranks-below-peer", "may-rank-above-peer", "ranks-above-peer"] as const
export type ClaimRank = (typeof claimRanks)[number]

/** The code of a sample is the position in this list, counted from 1. */
export const missedKinds = ["lost", "deaf"] as const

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
  /** Service addresses, and what the sender does for each. A heartbeat ack lists the same addresses as its ping. */
  readonly addresses: readonly HeartbeatClaim[]
  /** An address for which the sender answers. The recipient tests that with a request. */
  readonly sample: Ip | undefined
  /** Set if the request for the previous sample has not arrived. With `deaf`, nobody else's arrive in that family either. */
  readonly missed?: (typeof missedKinds)[number] | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspect {
  readonly name: string
  /** The sender has already declared it down. Never set in a ping. */
  readonly isConfirmed?: true
}

/** What the sender does for a Service address. `sinceMs` is when it laid claim to it, in whole milliseconds of its wall clock. */
export type Claim =
  | { readonly kind: "none" }
  /** It answers with the MAC of a third node. */
  | { readonly kind: "stands-in" }
  /** It has yielded a while ago, but is still elected. */
  | { readonly kind: "waits" }
  /** It has just given the address up. */
  | { readonly kind: "stopped" }
  /** It answers until a successor does. */
  | { readonly kind: "hands-over"; readonly sinceMs: number }
  /** It answers with its own MAC. With `isUnplugged`, the link of its gossip address is down. */
  | { readonly kind: "announces"; readonly sinceMs: number; readonly rank: ClaimRank; readonly isUnplugged?: true }

export type HeartbeatClaim = Claim & { readonly ip: Ip }
