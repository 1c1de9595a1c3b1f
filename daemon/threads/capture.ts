import { type FramesConfig, framesActor } from "../../actors/capture/capture.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { packetPort } from "../../io/packet-port.ts"
import { createRawLoop } from "../../io/raw-loop.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type ThreadCommon, threadLog } from "./thread.ts"

export interface CaptureThreadConfig extends FramesConfig, ThreadCommon {
  /** From `descriptorTable()`. Lets a restarted thread close the sockets of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(framesActor, {
  environment(config: CaptureThreadConfig) {
    usePermittedCapabilities()
    const loop = createRawLoop(config.descriptors)
    return realEnvironment({ timers: loop.timers, immediate: loop.immediate, packets: packetPort(loop) })
  },
  log: (_, config: CaptureThreadConfig) => threadLog(config),
})
