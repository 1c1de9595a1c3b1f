import { type FrameCaptureConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the thread that captures packets for `troupe capture`. */
export type CaptureThreadConfig = FrameCaptureConfig & PacketThreadConfig

servePacketThread(frameCaptureActor)
