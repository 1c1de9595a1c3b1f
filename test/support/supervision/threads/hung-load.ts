// Blocks while it loads, as on a hung disk, until the test lets it start.
import { workerData } from "node:worker_threads"
import { slot } from "./slots.ts"

const shared = (workerData as { config: Int32Array }).config
const index = Atomics.add(shared, slot.workers, 1)
Atomics.wait(shared, slot.mayStart, 0)
const { serveThread } = await import("../../../../supervision/thread.ts")
const { createRealEnvironment } = await import("../../../../supervision/real-environment.ts")
const silent = () => {}
serveThread(
  { kind: "late", start: () => undefined, receive: (state) => state },
  {
    environment() {
      if (index < 2) Atomics.add(shared, slot.lateStarts, 1)
      return createRealEnvironment()
    },
    log: () => ({ debug: silent, info: silent, warn: silent, error: silent }),
  },
)
