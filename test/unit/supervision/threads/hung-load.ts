// Blocks while it loads, as on a hung disk, until the test sets the second number. The first number counts the workers.
import { workerData } from "node:worker_threads"

const shared = (workerData as { config: Int32Array }).config
Atomics.add(shared, 0, 1)
Atomics.wait(shared, 1, 0)
