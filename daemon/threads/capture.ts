import { type FrameCaptureConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

export type CaptureThreadConfig = FrameCaptureConfig & PacketThreadConfig

servePacketThread(frameCaptureActor)
