import { bfdActor } from "../../actors/bfd/bfd.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { packetPort } from "../../io/packet-port.ts"
import { createRawLoop } from "../../io/raw-loop.ts"
import { datagramPort } from "../../io/udp-socket.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { realTimeOf, type RealTimeThread } from "./real-time.ts"
import { threadLog } from "./thread.ts"

export interface BfdThreadConfig extends RealTimeThread {
  /** From `descriptorTable()`. Lets a restarted thread close the sockets of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(bfdActor, {
  environment(config: BfdThreadConfig) {
    usePermittedCapabilities()
    const loop = createRawLoop(config.descriptors)
    return realEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: packetPort(loop),
      datagrams: datagramPort(loop),
      realTime: realTimeOf(config, loop),
    })
  },
  log: (_, config: BfdThreadConfig) => threadLog(config),
})
