import type { State } from "./packet.ts"

export interface Settings {
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  readonly detectMultiplier: number
  /** RFC 5880 §6.1: send nothing until the peer has been heard. */
  readonly passive: boolean
  /** Required Min Echo RX Interval (RFC 5880 §4.1). Absent or 0: the peer must not send Echo packets. */
  readonly requiredMinEchoRxUs?: number
  /** Desired interval between our own Echo packets. Absent: none are sent. */
  readonly echoIntervalUs?: number
}

export interface Session {
  readonly settings: Settings
  readonly localDiscriminator: number
  readonly state: State
  /** Why the state last changed. */
  readonly diagnostic: number
  /** Absent: not heard for a detection time. */
  readonly remote?: Remote
  /** bfd.DesiredMinTxInterval and bfd.RequiredMinRxInterval, as our packets say. */
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  /** The same as our timers take them: behind by as long as a Poll Sequence takes. */
  readonly transmitUs: number
  readonly receiveUs: number
  /** `again`: changed while one was under way, whose Final may be the answer to the values before. */
  readonly poll: "none" | "sent" | "again"
  /** The interval that the running transmit timer was set for; 0 when none runs. */
  readonly pacedUs: number
  readonly echo: EchoState
}

interface EchoState {
  readonly active: boolean
  /** Of the last one sent. */
  readonly sequence: number
  /** One has come back at some time: from then on their absence means something. */
  readonly proven: boolean
}

/** What the peer's last packet said. */
export interface Remote {
  readonly discriminator: number
  readonly state: State
  readonly diagnostic: number
  readonly demand: boolean
  readonly detectMultiplier: number
  readonly desiredMinTxUs: number
  readonly requiredMinRxUs: number
  readonly requiredMinEchoRxUs: number
}
