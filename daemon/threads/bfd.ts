import { bfdActor } from "../../actors/bfd/bfd.ts"
import { createDatagramSocketApi } from "../../io/udp-socket.ts"
import { createRealTimeSchedulingToggle, type RealTimePriorityThreadConfig } from "./real-time.ts"
import { type PacketSocketThreadConfig, runActorWithRawSocketSupport } from "./packet-thread.ts"

/** The start-up settings of the BFD thread. */
export type BfdThreadConfig = PacketSocketThreadConfig & RealTimePriorityThreadConfig

runActorWithRawSocketSupport(bfdActor, (loop, config) => ({
  datagrams: createDatagramSocketApi(loop),
  realTime: createRealTimeSchedulingToggle("BFD", config, loop),
}))
