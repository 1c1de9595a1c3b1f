import { type ObserverConfig, observerActor } from "../../actors/probe/observer.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { hostPort } from "../../io/host.ts"
import { packetPort } from "../../io/packet-port.ts"
import { createRawLoop } from "../../io/raw-loop.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type ThreadCommon, threadLog } from "./thread.ts"

export interface ProbeThreadConfig extends ObserverConfig, ThreadCommon {
  /** From `descriptorTable()`. Lets a restarted thread close the sockets of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(observerActor, {
  environment(config: ProbeThreadConfig) {
    usePermittedCapabilities()
    const loop = createRawLoop(config.descriptors)
    return realEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: packetPort(loop),
      host: hostPort,
    })
  },
  log: (_, config: ProbeThreadConfig) => threadLog(config),
})
