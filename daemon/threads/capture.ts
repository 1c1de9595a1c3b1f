import { type FrameCaptureConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

export type PacketCaptureThreadConfig = FrameCaptureConfig & PacketSocketThreadConfig

runActorInPacketSocketThread(frameCaptureActor)
