import { bfdActor, type BfdConfig } from "../../actors/bfd/bfd.ts"
import { createDatagramSocketApi } from "../../io/udp-socket.ts"
import { createRealTimeSwitch, type RealTimeThreadConfig } from "./real-time.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the BFD thread. */
export type BfdThreadConfig = BfdConfig & PacketThreadConfig & RealTimeThreadConfig

servePacketThread(bfdActor, (loop, config) => ({
  datagrams: createDatagramSocketApi(loop),
  realTime: createRealTimeSwitch("BFD", config, loop),
}))
