// Blocks while it loads, as on a hung disk, until the test sets the second number. The first number counts the workers, and the
// third how many of the first two have created an environment.
import { workerData } from "node:worker_threads"

const shared = (workerData as { config: Int32Array }).config
const index = Atomics.add(shared, 0, 1)
Atomics.wait(shared, 1, 0)
const { serveThread } = await import("../../../../supervision/thread.ts")
const { createRealEnvironment } = await import("../../../../supervision/real-environment.ts")
const silent = () => {}
serveThread(
  { kind: "late", start: () => undefined, receive: (state) => state },
  {
    environment() {
      if (index < 2) Atomics.add(shared, 2, 1)
      return createRealEnvironment()
    },
    log: () => ({ debug: silent, info: silent, warn: silent, error: silent }),
  },
)
