import { type FrameCaptureConfig, frameCaptureActor } from "../../actors/capture/capture.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

export interface CaptureThreadConfig extends FrameCaptureConfig, CommonThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

serveThread(frameCaptureActor, {
  environment(config: CaptureThreadConfig) {
    usePermittedCapabilities()
    const loop = createPollLoop(config.descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
    })
  },
  log: (_, config: CaptureThreadConfig) => createThreadLog(config),
})
