import { type Layer2Config, layer2Actor } from "../../actors/layer2/layer2.ts"
import { createRealTimePriorityToggle, type RealTimeThreadConfig } from "./real-time.ts"
import { type PacketThreadConfig, runActorInPacketThread } from "./packet-thread.ts"

export type Layer2ThreadConfig = Layer2Config & PacketThreadConfig & RealTimeThreadConfig

runActorInPacketThread(layer2Actor, (loop, config) => ({ realTime: createRealTimePriorityToggle(config, loop) }))
