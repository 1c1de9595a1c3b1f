import { type Layer2Config, layer2Actor } from "../../actors/layer2/layer2.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { createRealTimeSwitch, type RealTimeThreadConfig } from "./real-time.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the ARP and NDP thread. */
export type Layer2ThreadConfig = Layer2Config & PacketThreadConfig & RealTimeThreadConfig

servePacketThread(layer2Actor, (loop, config) => ({
  host: hostNetworkReader,
  realTime: createRealTimeSwitch("layer 2", config, loop),
}))
