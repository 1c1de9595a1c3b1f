import { type ConflictDetectorConfig, conflictDetectorActor } from "../../actors/address-probe/conflict-detector.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { packetPort } from "../../io/packet-port.ts"
import { createRawLoop } from "../../io/raw-loop.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type ThreadCommon, threadLog } from "./thread.ts"

export interface AddressProbeThreadConfig extends ConflictDetectorConfig, ThreadCommon {
  /** From `descriptorTable()`. Lets a restarted thread close the sockets of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(conflictDetectorActor, {
  environment({ descriptors }: AddressProbeThreadConfig) {
    usePermittedCapabilities()
    const loop = createRawLoop(descriptors)
    return realEnvironment({ timers: loop.timers, immediate: loop.immediate, packets: packetPort(loop) })
  },
  log: (_, config: AddressProbeThreadConfig) => threadLog(config),
})
