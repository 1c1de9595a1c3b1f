import { type ObserverConfig, observerActor } from "../../actors/probe/observer.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the thread that sends the probes of `troupe diagnose`. */
export type ProbeThreadConfig = ObserverConfig & PacketThreadConfig

servePacketThread(observerActor, () => ({ host: hostNetworkReader }))
