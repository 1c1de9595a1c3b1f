import { type ObserverConfig, observerActor } from "../../actors/probe/observer.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

export type ProbeThreadConfig = ObserverConfig & PacketThreadConfig

servePacketThread(observerActor, () => ({ host: hostNetworkReader }))
