// Computes for `cpuMs` while it loads. The first number of `shared` counts the workers, and the second those that have finished.
// Only the first worker computes.
import { workerData } from "node:worker_threads"

const { shared, cpuMs } = (workerData as { config: { shared: Int32Array; cpuMs: number } }).config
const before = process.threadCpuUsage()
const getUsedMs = ({ user, system } = process.threadCpuUsage(before)) => (user + system) / 1000
if (Atomics.add(shared, 0, 1) === 0) while (getUsedMs() < cpuMs);
Atomics.add(shared, 1, 1)
await import("./worker.ts")
