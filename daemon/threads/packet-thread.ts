import { enablePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createSocketPollEventLoop, type SocketPollEventLoop } from "../../io/poll-loop.ts"
import type { Actor } from "../../supervision/actor.ts"
import { createRealActorEnvironment, type ActorEnvironmentOverrides } from "../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../supervision/thread.ts"
import { type BaseWorkerThreadConfig, createThreadLogger } from "./thread.ts"

/** The configuration of a thread with packet sockets. */
export interface PacketSocketThreadConfig extends BaseWorkerThreadConfig {
  /** The table of the thread's open file descriptors. After a crash, the replacement thread uses it to close them. */
  readonly descriptors: SharedArrayBuffer
}

/**
 * Runs an actor as the top-level actor of this worker thread, with an event loop that supports raw packet sockets. `extend`
 * returns additions to the actor's environment.
 */
export function runActorWithRawSocketSupport<Config, State, Message>(
  actor: Actor<Config, State, Message>,
  extend?: (loop: SocketPollEventLoop, config: PacketSocketThreadConfig) => ActorEnvironmentOverrides,
): void {
  runActorInThisThread<Config & PacketSocketThreadConfig, State, Message>(actor, {
    environment(config) {
      enablePermittedCapabilities()
      const loop = createSocketPollEventLoop(config.descriptors)
      const { timers, immediate } = loop
      const packets = createPacketSocketApi(loop)
      return createRealActorEnvironment({ timers, immediate, packets, ...extend?.(loop, config) })
    },
    log: (_, config) => createThreadLogger(config),
  })
}
