import { bfdActor } from "../../actors/bfd/bfd.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createDatagramSocketApi } from "../../io/udp-socket.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { createRealTimeSwitch, type RealTimeThreadConfig } from "./real-time.ts"
import { createThreadLog } from "./thread.ts"

export interface BfdThreadConfig extends RealTimeThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(bfdActor, {
  environment(config: BfdThreadConfig) {
    usePermittedCapabilities()
    const loop = createPollLoop(config.descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
      datagrams: createDatagramSocketApi(loop),
      realTime: createRealTimeSwitch(config, loop),
    })
  },
  log: (_, config: BfdThreadConfig) => createThreadLog(config),
})
