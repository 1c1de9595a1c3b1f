import type { Actor } from "../../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { serveThread } from "../../../../supervision/thread.ts"
import type { ThreadStartData } from "../../../../supervision/thread-host.ts"
import { workerData } from "node:worker_threads"

/** Signals when it starts to load native code. */
const { loading } = (workerData as ThreadStartData).config as { readonly loading: SharedArrayBuffer }
Atomics.store(new Int32Array(loading), 0, 1)
await import("../../../../io/system-calls.ts")

const idle: Actor<unknown, undefined, never> = { kind: "idle", start: () => undefined, receive: (state) => state }
const silent = () => {}
serveThread(idle, {
  environment: () => createRealEnvironment(),
  log: () => ({ debug: silent, info: silent, warn: silent, error: silent }),
})
