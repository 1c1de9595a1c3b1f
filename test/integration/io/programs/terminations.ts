// Starts and terminates workers that hold sockets, and prints the process's descriptor counts as one JSON line.
import { once } from "node:events"
import { readdirSync } from "node:fs"
import { Worker } from "node:worker_threads"
import { createDescriptorTable, closeLeakedDescriptors } from "../../../../io/descriptors.ts"

const [times = "50", interfaceIndex = "1"] = process.argv.slice(2)
const sockets = () => readdirSync("/proc/self/fd").length
const descriptors = createDescriptorTable()

async function live(end: (worker: Worker) => Promise<unknown>): Promise<boolean> {
  const workerData = { descriptors, interfaceIndex: Number(interfaceIndex) }
  const worker = new Worker(new URL("./descriptor-worker.ts", import.meta.url), { workerData })
  const [opened] = (await once(worker, "message")) as [boolean]
  await end(worker)
  return opened
}

const terminate = (worker: Worker) => worker.terminate()
// The first worker also opens descriptors that the process keeps for its lifetime.
let opened = await live(terminate)
const leftByOne = closeLeakedDescriptors(descriptors)
const before = sockets()
for (let i = 0; i < Number(times); i++) opened = (await live(terminate)) && opened
const leftByLast = sockets() - before
const reclaimed = closeLeakedDescriptors(descriptors)
process.stdout.write(
  `${JSON.stringify({ kind: "counted", opened, leftByOne, leftByLast, reclaimed, before, after: sockets() })}\n`,
)
