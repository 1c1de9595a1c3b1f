import { type ProbeThreadActorConfig, probeThreadActor } from "../../actors/probe/observer.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

export type DiagnosticProbeThreadConfig = ProbeThreadActorConfig & PacketSocketThreadConfig

runActorInPacketSocketThread(probeThreadActor, () => ({ host: hostNetworkReader }))
