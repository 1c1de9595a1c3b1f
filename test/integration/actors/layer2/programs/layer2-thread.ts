// The layer 2 thread, wired as in the speaker.
import {
  type Layer2Config,
  type Layer2ActorMessage,
  layer2SupervisorActor,
} from "../../../../../actors/layer2/layer2.ts"
import type { Layer2ThreadState } from "../../../../../actors/layer2/state.ts"
import { createPacketSocketApi } from "../../../../../io/packet-port.ts"
import { createSocketPollEventLoop } from "../../../../../io/poll-loop.ts"
import { createRealActorEnvironment } from "../../../../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../../../../supervision/thread.ts"
import { log } from "./log.ts"

export interface ThreadConfig extends Layer2Config {
  readonly descriptors: SharedArrayBuffer
}

runActorInThisThread<ThreadConfig, Layer2ThreadState, Layer2ActorMessage>(layer2SupervisorActor, {
  environment({ descriptors }) {
    const loop = createSocketPollEventLoop(descriptors)
    return createRealActorEnvironment({
      timers: loop.timers,
      immediate: loop.immediate,
      packets: createPacketSocketApi(loop),
    })
  },
  log: () => log,
})
