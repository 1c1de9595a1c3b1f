import { type FrameCaptureConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { type PacketThreadConfig, runActorInPacketThread } from "./packet-thread.ts"

export type CaptureThreadConfig = FrameCaptureConfig & PacketThreadConfig

runActorInPacketThread(frameCaptureActor)
