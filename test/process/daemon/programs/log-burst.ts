// Logs many lines from one thread, prints the number of dropped ones to stderr, and runs until its stdin ends.
import { once } from "node:events"
import { isMainThread, parentPort, Worker } from "node:worker_threads"
import { countDroppedLines } from "../../../../daemon/log-output.ts"
import { createJsonLogger } from "../../../../daemon/logging.ts"

const argv = process.argv.slice(2)
const [thread, total] = argv
const log = createJsonLogger("info")
if (isMainThread && thread === "worker") await once(new Worker(import.meta.filename, { argv }), "message")
else for (let number = 0; number < Number(total); number++) log.info("x".repeat(1000), { number })

if (isMainThread) {
  process.stderr.write(String(countDroppedLines()))
  process.stdin.resume().on("end", () => process.exit())
} else {
  parentPort?.postMessage("done", [])
  parentPort?.ref()
}
