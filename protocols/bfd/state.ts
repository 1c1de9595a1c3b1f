import type { BfdState } from "./packet.ts"

/** The local parameters of a BFD session. Intervals are in microseconds. */
export interface BfdSettings {
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  readonly detectMultiplier: number
  /** If true, the session sends nothing until it has received a packet from the peer (RFC 5880 §6.1). */
  readonly passive: boolean
  /** Required Min Echo RX Interval (RFC 5880 §4.1). If it is absent or 0, the peer must not send Echo packets. */
  readonly requiredMinEchoRxUs?: number
  /** The desired interval between our own Echo packets. If it is absent, none are sent. */
  readonly echoIntervalUs?: number
}

/** The state variables of a BFD session (RFC 5880 §6.8.1). */
export interface BfdSession {
  readonly settings: BfdSettings
  readonly localDiscriminator: number
  readonly state: BfdState
  /** The diagnostic code of the last state change. */
  readonly diagnostic: number
  /** The fields of the peer's last Control packet. Absent if none was received within the Detection Time. */
  readonly remote?: RemoteState
  /** The Desired Min TX Interval that this node advertises. `requiredMinRxUs` is its Required Min RX Interval. */
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  /**
   * The transmit interval that is in effect. After a change, this field and `receiveUs` may keep their old values until the Poll
   * Sequence ends (RFC 5880 §6.8.3).
   */
  readonly transmitUs: number
  readonly receiveUs: number
  /**
   * The progress of the Poll Sequence (RFC 5880 §6.5). `sent` means that one is running. `repeat` means that the intervals
   * changed while it was running, so another Poll Sequence must follow.
   */
  readonly poll: "none" | "sent" | "repeat"
  /** The interval with which the transmit timer was started, in microseconds. 0 if the timer is not running. */
  readonly pacedUs: number
  readonly echo: EchoState
  /** Set while the peer's own Echo packets are in doubt. */
  readonly peerEcho?: PeerEchoLosses
}

interface PeerEchoLosses {
  /** How often in a row the peer has ended the session because its Echo packets did not return. */
  readonly losses: number
  /** The time since the last loss, estimated from the peer's Control packets. */
  readonly upUs: number
}

interface EchoState {
  readonly isActive: boolean
  /** The sequence number of the last Echo packet that was sent. */
  readonly sequence: number
  /** True once an Echo packet has returned. Only then do lost Echo packets count as a failure. */
  readonly hasReturned: boolean
  /** The number of Echo packets sent since one last returned. */
  readonly unanswered: number
}

/** The fields of the peer's last Control packet. */
export interface RemoteState {
  readonly discriminator: number
  readonly state: BfdState
  readonly diagnostic: number
  readonly demand: boolean
  readonly detectMultiplier: number
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  readonly requiredMinEchoRxUs: number
}
