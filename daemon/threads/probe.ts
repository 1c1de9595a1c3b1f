import { type ObserverConfig, observerActor } from "../../actors/probe/observer.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

export interface ProbeThreadConfig extends ObserverConfig, CommonThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(observerActor, {
  environment(config: ProbeThreadConfig) {
    usePermittedCapabilities()
    const loop = createPollLoop(config.descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
      host: hostNetworkReader,
    })
  },
  log: (_, config: ProbeThreadConfig) => createThreadLog(config),
})
