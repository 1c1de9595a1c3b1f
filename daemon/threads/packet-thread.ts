import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop, type PollLoop } from "../../io/poll-loop.ts"
import { tunePacketThread } from "../../io/small-heap.ts"
import type { Actor } from "../../supervision/actor.ts"
import { createRealEnvironment, type EnvironmentOverrides } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** The configuration of a thread with packet sockets. */
export interface PacketThreadConfig extends CommonThreadConfig {
  /** The table of the thread's open file descriptors. After a crash, the replacement thread uses it to close them. */
  readonly descriptors: SharedArrayBuffer
}

/**
 * Runs an actor as the top-level actor of this worker thread, with an event loop that supports raw packet sockets. `extend`
 * returns additions to the actor's environment.
 */
export function servePacketThread<Config, State, Message>(
  actor: Actor<Config, State, Message>,
  extend?: (loop: PollLoop, config: PacketThreadConfig) => EnvironmentOverrides,
): void {
  serveThread<Config & PacketThreadConfig, State, Message>(actor, {
    environment(config) {
      usePermittedCapabilities()
      tunePacketThread()
      const loop = createPollLoop(config.descriptors)
      const { timers, immediate } = loop
      const packets = createPacketSocketApi(loop)
      return createRealEnvironment({ timers, immediate, packets, ...extend?.(loop, config) })
    },
    log: (_, config) => createThreadLog(config),
  })
}
