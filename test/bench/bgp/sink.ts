import net from "node:net"
import { once } from "node:events"
import { takeFrames } from "../../../protocols/bgp/framing.ts"
import { messageType } from "../../../protocols/bgp/iana.ts"
import { buildOpenMessage } from "../../../protocols/bgp/open.ts"
import { encodeBgpMessage } from "../../../protocols/bgp/packet.ts"
import type { Ip } from "../../../protocols/ip.ts"

/** A BGP peer that accepts all routes, and reports each UPDATE when its last octet arrives. */
export class Sink {
  readonly #server = net.createServer((socket) => this.#serve(socket))
  readonly #asn: number
  updates = 0
  /** The total size of the UPDATEs. */
  octets = 0
  updated: () => void = () => {}

  constructor(asn: number) {
    this.#asn = asn
  }

  async listen(): Promise<number> {
    this.#server.listen(0, "127.0.0.1")
    await once(this.#server, "listening")
    const address = this.#server.address()
    return typeof address === "object" && address !== null ? address.port : 0
  }

  #serve(socket: net.Socket): void {
    let rest: Uint8Array = new Uint8Array(0)
    socket.setNoDelay(true)
    socket.on("error", () => {})
    socket.on("data", (bytes) => {
      const frames = takeFrames(rest, bytes)
      rest = frames.rest
      for (const frame of frames.messages) {
        if (frame[18] === messageType.open) {
          socket.write(encodeBgpMessage(buildOpenMessage(this.#asn, 90, "192.0.2.200" as Ip), { fourOctet: true }))
          socket.write(encodeBgpMessage({ kind: "keepalive" }, { fourOctet: true }))
        } else if (frame[18] === messageType.update) {
          this.updates++
          this.octets += frame.length
          this.updated()
        }
      }
    })
  }

  close(): void {
    this.#server.close()
  }
}
