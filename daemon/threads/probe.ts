import { type ProbeThreadActorConfig, probeThreadActor } from "../../actors/probe/observer.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { type PacketThreadConfig, runActorInPacketThread } from "./packet-thread.ts"

export type DiagnosticProbeThreadConfig = ProbeThreadActorConfig & PacketThreadConfig

runActorInPacketThread(probeThreadActor, () => ({ host: hostNetworkReader }))
