import { type ConflictDetectorConfig, conflictDetectorActor } from "../../actors/address-probe/conflict-detector.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

export interface AddressProbeThreadConfig extends ConflictDetectorConfig, CommonThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(conflictDetectorActor, {
  environment({ descriptors }: AddressProbeThreadConfig) {
    usePermittedCapabilities()
    const loop = createPollLoop(descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
    })
  },
  log: (_, config: AddressProbeThreadConfig) => createThreadLog(config),
})
