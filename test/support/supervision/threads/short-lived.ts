// The first worker exits just after it has reported ready.
import { workerData } from "node:worker_threads"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { serveThread } from "../../../../supervision/thread.ts"
import { slot } from "./slots.ts"

const shared = (workerData as { config: Int32Array }).config
const isFirst = Atomics.add(shared, slot.workers, 1) === 0
Atomics.wait(shared, slot.mayStart, 0)
const silent = () => {}
serveThread(
  { kind: "short-lived", start: () => undefined, receive: (state) => state },
  {
    environment: () => createRealEnvironment(),
    log: () => ({ debug: silent, info: silent, warn: silent, error: silent }),
  },
)
if (isFirst)
  setTimeout(() => {
    Atomics.store(shared, slot.hasExited, 1)
    Atomics.notify(shared, slot.hasExited)
    process.exit(1)
  }, 20)
