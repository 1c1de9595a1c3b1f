import net from "node:net"
import { takeFrames } from "../../../protocols/bgp/framing.ts"
import {
  decodeBgpMessage,
  encodeBgpMessage,
  type OutgoingMessage,
  type ReceivedBgpMessage,
} from "../../../protocols/bgp/packet.ts"
import { type CapabilityOffer, buildOpenMessage, defaultCapabilityOffer } from "../../../protocols/bgp/open.ts"
import { extractRoutes } from "../../../protocols/bgp/update.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { until } from "../until.ts"

/** A scripted peer that accepts connections, answers the OPEN, and records received messages. */
export interface FakePeer {
  readonly port: number
  /** One for each connection, in order. */
  readonly connections: FakeConnection[]
  /** Returns the routes received on the last connection. */
  routes(): string[]
  close(): void
}

export interface FakeConnection {
  readonly socket: net.Socket
  readonly messages: ReceivedBgpMessage[]
  readonly routes: Set<string>
  bytes: number
  ended: boolean
  send(message: OutgoingMessage): void
}

export interface FakeOptions {
  readonly asn?: number
  readonly holdSeconds?: number
  readonly port?: number
  readonly address?: string
  readonly offer?: CapabilityOffer
  /** Called for each message instead of the usual answers to OPEN and KEEPALIVE. */
  readonly answer?: (message: ReceivedBgpMessage, connection: FakeConnection) => void
}

export async function startFakePeer(options: FakeOptions = {}): Promise<FakePeer> {
  const { asn = 64513, holdSeconds = 90, offer = defaultCapabilityOffer, address: at = "127.0.0.1" } = options
  const connections: FakeConnection[] = []
  const usual = (message: ReceivedBgpMessage, connection: FakeConnection): void => {
    if (message.kind !== "open") return
    connection.send(buildOpenMessage(asn, holdSeconds, "192.0.2.200" as Ip, offer))
    connection.send({ kind: "keepalive" })
  }

  const server = net.createServer((socket) => {
    const connection: FakeConnection = {
      socket,
      messages: [],
      routes: new Set(),
      bytes: 0,
      ended: false,
      send: (message) => void socket.write(encodeBgpMessage(message, { fourOctet: true })),
    }
    connections.push(connection)

    let rest: Uint8Array = new Uint8Array(0)
    socket.on("error", () => {})
    socket.on("close", () => (connection.ended = true))
    socket.on("data", (bytes: Buffer) => {
      connection.bytes += bytes.length
      const frames = takeFrames(rest, bytes)
      rest = frames.rest
      for (const frame of frames.messages) {
        const message = decodeBgpMessage(frame, { fourOctet: true })
        if (!message.ok) throw new Error(`the speaker sent what does not decode: ${message.error.reason}`)
        connection.messages.push(message.value)
        if (message.value.kind === "update") {
          const { announced, withdrawn } = extractRoutes(message.value)
          for (const { text } of withdrawn) connection.routes.delete(text)
          for (const { text } of announced) connection.routes.add(text)
        }
        ;(options.answer ?? usual)(message.value, connection)
      }
    })
  })

  server.listen(options.port ?? 0, at)
  await until(() => server.address() !== null, "listening")
  const address = server.address()
  return {
    port: typeof address === "object" && address !== null ? address.port : 0,
    connections,
    routes: () => [...(connections.at(-1)?.routes ?? [])].sort(),
    close() {
      for (const { socket } of connections) socket.destroy()
      server.close()
    },
  }
}
