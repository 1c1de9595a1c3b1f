import { type Layer2Config, layer2Actor } from "../../actors/layer2/layer2.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { packetPort } from "../../io/packet-port.ts"
import { createRawLoop } from "../../io/raw-loop.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { realTimeOf, type RealTimeThread } from "./real-time.ts"
import { threadLog } from "./thread.ts"

export interface Layer2ThreadConfig extends Layer2Config, RealTimeThread {
  /** From `descriptorTable()`. Lets a restarted thread close the sockets of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(layer2Actor, {
  environment(config: Layer2ThreadConfig) {
    usePermittedCapabilities()
    const loop = createRawLoop(config.descriptors)
    return realEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: packetPort(loop),
      realTime: realTimeOf(config, loop),
    })
  },
  log: (_, config: Layer2ThreadConfig) => threadLog(config),
})
