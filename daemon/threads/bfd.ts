import { bfdActor } from "../../actors/bfd/bfd.ts"
import { createDatagramSocketApi } from "../../io/udp-socket.ts"
import { createRealTimePriorityToggle, type RealTimePriorityThreadConfig } from "./real-time.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

/** The start-up settings of the BFD thread. */
export type BfdThreadConfig = PacketSocketThreadConfig & RealTimePriorityThreadConfig

runActorInPacketSocketThread(bfdActor, (loop, config) => ({
  datagrams: createDatagramSocketApi(loop),
  realTime: createRealTimePriorityToggle("BFD", config, loop),
}))
