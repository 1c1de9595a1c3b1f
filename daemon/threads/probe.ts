import { type DiagnosticProbeThreadActorConfig, diagnosticProbeThreadActor } from "../../actors/probe/observer.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

/** The start-up settings of the thread that sends the probes of `troupe diagnose`. */
export type DiagnosticProbeThreadConfig = DiagnosticProbeThreadActorConfig & PacketSocketThreadConfig

runActorInPacketSocketThread(diagnosticProbeThreadActor, () => ({ host: hostNetworkReader }))
