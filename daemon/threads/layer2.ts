import { type Layer2Config, layer2Actor } from "../../actors/layer2/layer2.ts"
import { createRealTimePriorityToggle, type RealTimePriorityThreadConfig } from "./real-time.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

/** The start-up settings of the ARP and NDP thread. */
export type Layer2ThreadConfig = Layer2Config & PacketSocketThreadConfig & RealTimePriorityThreadConfig

runActorInPacketSocketThread(layer2Actor, (loop, config) => ({
  realTime: createRealTimePriorityToggle("layer 2", config, loop),
}))
