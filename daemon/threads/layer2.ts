import { type Layer2Config, layer2SupervisorActor } from "../../actors/layer2/layer2.ts"
import { createRealTimeSchedulingToggle, type RealTimePriorityThreadConfig } from "./real-time.ts"
import { type PacketSocketThreadConfig, runActorWithRawSocketSupport } from "./packet-thread.ts"

/** The start-up settings of the ARP and NDP thread. */
export type Layer2ThreadConfig = Layer2Config & PacketSocketThreadConfig & RealTimePriorityThreadConfig

runActorWithRawSocketSupport(layer2SupervisorActor, (loop, config) => ({
  realTime: createRealTimeSchedulingToggle("layer 2", config, loop),
}))
