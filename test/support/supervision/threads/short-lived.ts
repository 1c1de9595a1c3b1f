// The first worker exits just after it has reported ready. The first number counts the workers, the second lets them
// start, and the third marks the exit.
import { workerData } from "node:worker_threads"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { serveThread } from "../../../../supervision/thread.ts"

const shared = (workerData as { config: Int32Array }).config
const isFirst = Atomics.add(shared, 0, 1) === 0
Atomics.wait(shared, 1, 0)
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
    Atomics.store(shared, 2, 1)
    Atomics.notify(shared, 2)
    process.exit(1)
  }, 20)
