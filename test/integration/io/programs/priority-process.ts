// Starts a worker at real-time priority, as a speaker does, and prints its messages.
import { Worker } from "node:worker_threads"
import { disableParallelGc } from "../../../../io/priority.ts"

disableParallelGc()
const worker = new Worker(new URL("./priority-worker.ts", import.meta.url), { workerData: process.argv[2] })
worker.on("message", (report) => void process.stdout.write(`${JSON.stringify(report)}\n`))
process.stdin.resume().on("end", () => process.exit(0))
