// A process like a speaker's: it starts a worker at real-time priority, whose messages it prints.
import { Worker } from "node:worker_threads"
import { disableParallelGc } from "../../../../io/priority.ts"

disableParallelGc()
const worker = new Worker(new URL("./priority-worker.ts", import.meta.url), { workerData: process.argv[2] })
worker.on("message", (report) => void process.stdout.write(`${JSON.stringify(report)}\n`))
process.stdin.resume().on("end", () => process.exit(0))
