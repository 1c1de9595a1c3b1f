import type { ActorRef } from "../../supervision/reference.ts"

/** A poll by `troupe capture`. The first poll with an `id` starts a capture, which ends ten seconds after the last poll. */
export interface CaptureCommand {
  readonly kind: "capture"
  readonly id: string
  /** The address to capture, in canonical IPv4 or IPv6 form. */
  readonly address: string
  readonly replyTo: ActorRef<CapturedFrames>
}

/** The frames captured since the previous poll with the same `id`. */
export interface CapturedFrames {
  readonly kind: "captured"
  readonly frames: readonly CapturedFrame[]
  /** The number of frames dropped because the buffer was full. */
  readonly dropped: number
  /** The number of interfaces being captured. */
  readonly interfaces: number
  /** The error, if capturing failed on any interface. */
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
