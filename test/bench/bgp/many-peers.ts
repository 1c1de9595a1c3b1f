// Runs many BGP peers in one process, each on its own address. For each input line, it prints the gaps between received
// messages since the previous line.
import net from "node:net"
import { createInterface } from "node:readline"
import { takeFrames } from "../../../protocols/bgp/framing.ts"
import { messageType } from "../../../protocols/bgp/iana.ts"
import { buildOpenMessage } from "../../../protocols/bgp/open.ts"
import { encodeBgpMessage } from "../../../protocols/bgp/packet.ts"
import type { Ip } from "../../../protocols/ip.ts"

export interface MessageGaps {
  /** The gaps between consecutive messages of all peers, in milliseconds. */
  readonly gapsMs: readonly number[]
}

const holdSeconds = 3
const [count = 100] = process.argv.slice(2).map(Number)
const addresses = Array.from({ length: count }, (_, i) => `127.77.${i >> 8}.${(i & 255) + 1}`)
const keepalive = encodeBgpMessage({ kind: "keepalive" }, { fourOctet: true })
let gapsMs: number[] = []

function serve(socket: net.Socket, address: string): void {
  let rest: Uint8Array = new Uint8Array(0)
  let receivedMs = performance.now()
  let beating: NodeJS.Timeout | undefined
  socket.setNoDelay(true)
  socket.on("error", () => {})
  socket.on("close", () => clearInterval(beating))
  socket.on("data", (bytes) => {
    const frames = takeFrames(rest, bytes)
    rest = frames.rest
    const nowMs = performance.now()
    for (const frame of frames.messages) {
      if (frame[18] === messageType.open) {
        socket.write(encodeBgpMessage(buildOpenMessage(64513, holdSeconds, address as Ip), { fourOctet: true }))
        socket.write(keepalive)
        beating = setInterval(() => socket.write(keepalive), (holdSeconds * 1000) / 3)
      } else gapsMs.push(nowMs - receivedMs)
      receivedMs = nowMs
    }
  })
}

const [first = "", ...others] = addresses
const server = net
  .createServer((socket) => serve(socket, first))
  .listen(0, first, () => {
    const at = server.address()
    const port = typeof at === "object" && at !== null ? at.port : 0
    const open = others.map(
      (address) =>
        new Promise<void>((resolve) => {
          net.createServer((socket) => serve(socket, address)).listen(port, address, resolve)
        }),
    )
    void Promise.all(open).then(() => process.stdout.write(`${JSON.stringify({ addresses, port })}\n`))
  })

createInterface({ input: process.stdin })
  .on("line", () => {
    process.stdout.write(`${JSON.stringify({ gapsMs } satisfies MessageGaps)}\n`)
    gapsMs = []
  })
  .on("close", () => process.exit(0))
