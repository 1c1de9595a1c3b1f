// The layer 2 thread, wired as in the speaker.
import type { Log } from "../../common/log.ts"
import { type Layer2Config, type Layer2Message, layer2Actor } from "../../actors/layer2/layer2.ts"
import type { Layer2State } from "../../actors/layer2/state.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop } from "../../io/poll-loop.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"

const quiet: Log = { debug: () => {}, info: () => {}, warn: console.error, error: console.error }

serveThread<Layer2Config & { readonly descriptors: SharedArrayBuffer }, Layer2State, Layer2Message>(layer2Actor, {
  environment({ descriptors }) {
    const loop = createPollLoop(descriptors)
    return createRealEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
    })
  },
  log: () => quiet,
})
