import { createPollLoop } from "../../../../io/poll-loop.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../../supervision/reference.ts"
import { serveThread } from "../../../../supervision/thread.ts"

export type SleeperMessage =
  { readonly kind: "after"; readonly ms: number; readonly replyTo: ActorRef<number> } | { readonly kind: "throw" }

/** Blocks in a system call like the layer 2 thread, so Node's own timers are late here. */
const sleeper: Actor<undefined, undefined, SleeperMessage> = {
  kind: "sleeper",
  start: () => undefined,
  async receive(state, message, context) {
    if (message.kind === "throw") throw new Error("woken")
    const startMs = context.environment.clock.monotonicMs()
    await new Promise<void>((resolve) => void context.environment.timers.after(message.ms, resolve))
    context.send(message.replyTo, context.environment.clock.monotonicMs() - startMs)
    return state
  },
}

const silent = () => {}
serveThread(sleeper, {
  environment() {
    const loop = createPollLoop()
    return createRealEnvironment({ timers: loop.timers, immediate: loop.immediate })
  },
  log: () => ({ debug: silent, info: silent, warn: silent, error: silent }),
})
