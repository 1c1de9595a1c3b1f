import type { Ip } from "../ip.ts"

/** The kinds of heartbeat messages. In this list and the next two, the index is the value on the wire. */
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
  /**
   * A number that forms the nonce of a ping, together with `sentMs` from the pinging node's clock. The ack repeats
   * both.
   */
  readonly session: number
  readonly sentMs: number
  /** A counter byte that changes whenever the sender of an ack declares the recipient down. It is 0 if it never has. */
  readonly downCount: number
  /** Nodes that do not answer the sender. An ack lists only nodes that its ping listed. */
  readonly suspects: readonly HeartbeatSuspect[]
  /** The sender's role for some Service addresses. An ack lists the same addresses as its ping. */
  readonly addresses: readonly HeartbeatAddressState[]
  /** An address of the sender that the recipient should check with ARP or NDP. Only an ack has one. */
  readonly sample: Ip | undefined
}

/** A node that does not answer the sender's heartbeats. */
export interface HeartbeatSuspect {
  readonly name: string
  /** The reason why the node is considered down. Set only in an ack. */
  readonly cause?: FailureCause
  /** Set if the sender of an ack has declared the node down, so that `cause` does not rest on its own pings alone. */
  readonly isConfirmed?: true
}

/** The sender's role for one Service address. */
export interface HeartbeatAddressState {
  readonly ip: Ip
  /**
   * The sender's claim to the address. `none`: the sender does not announce the address. `released`: it has just
   * stopped. Otherwise it does, and ranks itself behind the recipient (`second`), ahead of it (`first`), or ahead only
   * by facts that the recipient may lack (`disputed`).
   */
  readonly precedence: (typeof claimPrecedences)[number]
}
