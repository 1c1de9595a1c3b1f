// Node loads this into each thread of a daemon. It adds $UPTIME_MS to the monotonic clock. A client of $HEAP_SOCKET gets the
// bytes that each thread holds after a full collection, as JSON.
const events = require("node:events")
const v8 = require("node:v8")
const { isMainThread, postMessageToThread, workerData } = require("node:worker_threads")

const now = performance.now.bind(performance)
const uptimeMs = Number(process.env.UPTIME_MS)
performance.now = () => now() + uptimeMs

function measure() {
  globalThis.gc({ type: "major", execution: "sync", flavor: "last-resort" })
  // V8 compiles and discards code as it likes.
  const spaces = v8.getHeapSpaceStatistics().filter((space) => !/code|trusted/.test(space.space_name))
  return spaces.reduce((sum, space) => sum + space.space_used_size, v8.getHeapStatistics().external_memory)
}

if (isMainThread) {
  const workers = new Set()
  process.on("worker", (worker) => workers.add(worker.once("exit", () => workers.delete(worker))))
  const answer = async (socket) => {
    const heaps = { main: measure() }
    for (const { threadId } of workers) {
      const [[heap]] = await Promise.all([
        events.once(process, "workerMessage"),
        postMessageToThread(threadId, "measure"),
      ])
      Object.assign(heaps, heap)
    }
    socket.end(JSON.stringify(heaps))
  }
  require("node:net")
    .createServer((socket) => void answer(socket))
    .listen(process.env.HEAP_SOCKET)
    .unref()
} else {
  process.on("workerMessage", () => void postMessageToThread(0, { [workerData.thread]: measure() }))
}
