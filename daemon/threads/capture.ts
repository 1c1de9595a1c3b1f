import { type CaptureWorkerThreadConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { type PacketSocketThreadConfig, runActorWithRawSocketSupport } from "./packet-thread.ts"

/** The start-up settings of the thread that captures packets for `troupe capture`. */
export type PacketCaptureThreadConfig = CaptureWorkerThreadConfig & PacketSocketThreadConfig

runActorWithRawSocketSupport(frameCaptureActor)
