import { type Layer2Config, layer2Actor } from "../../actors/layer2/layer2.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { createRealTimeSwitch, type RealTimeThreadConfig } from "./real-time.ts"
import { createThreadLog } from "./thread.ts"

export interface Layer2ThreadConfig extends Layer2Config, RealTimeThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(layer2Actor, {
  environment(config: Layer2ThreadConfig) {
    usePermittedCapabilities()
    const loop = createPollLoop(config.descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
      realTime: createRealTimeSwitch(config, loop),
    })
  },
  log: (_, config: Layer2ThreadConfig) => createThreadLog(config),
})
