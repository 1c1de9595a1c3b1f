import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createPacketSocketApi } from "../../io/packet-port.ts"
import { createPollLoop, type PollLoop } from "../../io/poll-loop.ts"
import type { Actor } from "../../supervision/actor.ts"
import { createRealEnvironment, type EnvironmentOverrides } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** The configuration of a thread with packet sockets. */
export interface PacketThreadConfig extends CommonThreadConfig {
  /** The table of open sockets, from `createDescriptorTable()`. A restarted thread closes those of its predecessor. */
  readonly descriptors: SharedArrayBuffer
}

/** Runs an actor as the root of this thread, on a poll loop with packet sockets. `extend` adds to its environment. */
export function servePacketThread<Config, State, Message>(
  actor: Actor<Config, State, Message>,
  extend?: (loop: PollLoop, config: PacketThreadConfig) => EnvironmentOverrides,
): void {
  serveThread<Config & PacketThreadConfig, State, Message>(actor, {
    environment(config) {
      usePermittedCapabilities()
      const loop = createPollLoop(config.descriptors)
      const { timers, immediate } = loop
      const packets = createPacketSocketApi(loop)
      return createRealEnvironment({ timers, immediate, packets, ...extend?.(loop, config) })
    },
    log: (_, config) => createThreadLog(config),
  })
}
