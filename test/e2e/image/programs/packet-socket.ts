import { fileURLToPath } from "node:url"
import { isMainThread, Worker } from "node:worker_threads"
import { usePermittedCapabilities } from "../../../../io/capabilities.ts"
import { createPacketSocketApi } from "../../../../io/packet-port.ts"
import { createPollLoop } from "../../../../io/poll-loop.ts"

// Runs bundled in the image, and checks whether a worker thread may open a packet socket.
if (isMainThread) {
  const thread = new Worker(fileURLToPath(import.meta.url))
  thread.on("exit", (code) => process.exit(code))
} else {
  usePermittedCapabilities()
  const loop = createPollLoop()
  const loopback = 1
  const opened = createPacketSocketApi(loop).open(
    { interfaceIndex: loopback, frames: "arp" },
    { frame() {}, error() {} },
  )
  console.log(opened.ok ? "opened" : opened.error.code)
  loop.stop()
}
