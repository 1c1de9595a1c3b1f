import type { Ip } from "../ip.ts"

/** The index in each of these lists is the value on the wire. */
export const heartbeatKinds = ["hello", "ping", "ack", "alert"] as const
export const failureCauses = ["process-dead", "node-gone", "heartbeat-timeout", "not-on-segment", "released"] as const
export const claimPrecedences = ["none", "released", "second", "disputed", "first"] as const

/** The reason why a node is considered down. */
export type FailureCause = (typeof failureCauses)[number]

/** Maximum number of `addresses` in one message. */
export const maxHeartbeatAddresses = 32

/** A message between the speakers of one segment. `cluster/liveness/README.md` describes the protocol. */
export interface Heartbeat {
  readonly kind: (typeof heartbeatKinds)[number]
  /** The sender's node name. */
  readonly from: string
  /** The sender's MAC. The Ethernet source is not used, because some bonds rewrite it. */
  readonly mac: string
  /** The recipient's node name. Empty in a hello or an alert. */
  readonly to: string
  /** `session` and `sentMs` are the nonce of a ping, which its ack repeats. `sentMs` is on the pinging node's clock. */
  readonly session: number
  readonly sentMs: number
  /** In an ack: a byte that changes whenever the sender declares the recipient down. 0 if it never has. */
  readonly downCount: number
  /** Nodes that do not answer the sender. An ack lists only nodes that its ping listed. */
  readonly suspects: readonly HeartbeatSuspect[]
  /** An ack lists the addresses of its ping. */
  readonly addresses: readonly HeartbeatAddressState[]
  /** In an ack: an address of the sender that the recipient should check with ARP or NDP. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspect {
  readonly name: string
  /** The reason why the node is considered down. Set only in an ack. */
  readonly cause?: FailureCause
  /** In an ack: the sender has declared the node down, so its verdict does not rest on its own pings alone. */
  readonly isConfirmed?: true
}

/** The sender's role for one Service address. */
export interface HeartbeatAddressState {
  readonly ip: Ip
  /**
   * `none`: the sender does not announce the address. `released`: it has just stopped. Otherwise it does, and ranks itself
   * behind the recipient (`second`), ahead of it (`first`), or ahead only by facts that the recipient may lack (`disputed`).
   */
  readonly precedence: (typeof claimPrecedences)[number]
}
