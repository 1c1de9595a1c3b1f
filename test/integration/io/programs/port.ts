// Runs a packet port on the main thread. Commands and events are JSON lines.
import { createInterface } from "node:readline"
import type { PacketSocketFilter, PacketSocket, PacketSocketApi } from "../../../../common/host-network.ts"
import { createPacketSocketApi } from "../../../../io/packet-port.ts"
import { createPollLoop } from "../../../../io/poll-loop.ts"

export type PortCommand =
  | { readonly kind: "interfaces" }
  | { readonly kind: "watch" }
  | { readonly kind: "open"; readonly at: PacketSocketFilter }
  | { readonly kind: "send"; readonly hex: string; readonly mode?: "direct" }
  | { readonly kind: "join"; readonly hex: string }
  | { readonly kind: "leave"; readonly hex: string }
  | { readonly kind: "close" }

const loop = createPollLoop()
const port: PacketSocketApi = createPacketSocketApi(loop)
let socket: PacketSocket | undefined

const print = (line: Readonly<Record<string, unknown>>) => process.stdout.write(`${JSON.stringify(line)}\n`)

function perform(command: PortCommand): void {
  switch (command.kind) {
    case "interfaces":
      return void print({ kind: "interfaces", outcome: port.interfaces() })
    case "watch": {
      const watch = port.watchInterfaces(() => print({ kind: "changed" }))
      return void print({ kind: "watching", ok: watch.ok })
    }
    case "open": {
      const opened = port.open(command.at, {
        frame: (bytes) => print({ kind: "frame", hex: Buffer.from(bytes).toString("hex") }),
        error: (error) => print({ kind: "error", ...error }),
      })
      if (opened.ok) socket = opened.value
      return void print({ kind: "opened", ...(opened.ok ? { ok: true } : opened) })
    }
    case "send":
      return void print({ kind: "sent", outcome: socket?.send(Buffer.from(command.hex, "hex"), command.mode) })
    case "join":
      return void print({ kind: "joined", outcome: socket?.joinGroup(Buffer.from(command.hex, "hex")) })
    case "leave":
      socket?.leaveGroup(Buffer.from(command.hex, "hex"))
      return void print({ kind: "left" })
    case "close":
      socket?.close()
      return void print({ kind: "closed" })
    default:
      return command satisfies never
  }
}

createInterface({ input: process.stdin })
  .on("line", (line) => perform(JSON.parse(line) as PortCommand))
  .on("close", () => loop.stop())
