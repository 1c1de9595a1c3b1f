import type { ActorRef } from "../../supervision/reference.ts"

/**
 * A request from `troupe capture` for newly captured frames. The first request with a given `id` starts a capture. The capture
 * ends ten seconds after the last request.
 */
export interface CaptureCommand {
  readonly kind: "capture"
  readonly id: string
  /** The address to capture, in canonical IPv4 or IPv6 form. */
  readonly address: string
  readonly replyTo: ActorRef<CapturedFrames>
}

/** The Ethernet frames that a packet capture has collected since `troupe capture` last asked for them. */
export interface CapturedFrames {
  readonly kind: "captured"
  readonly frames: readonly CapturedFrame[]
  /** The number of frames dropped because the buffer was full. */
  readonly dropped: number
  /** The number of interfaces being captured. */
  readonly interfaces: number
  /** The error message, if capturing failed on any interface. */
  readonly problem?: string
}

/** An Ethernet frame, with the time and the interface of its capture. */
export interface CapturedFrame {
  /** The time at which the frame was captured, in Unix milliseconds with fractions. */
  readonly atMs: number
  readonly interface: string
  /** The Ethernet frame, in Base64. */
  readonly bytes: string
}
