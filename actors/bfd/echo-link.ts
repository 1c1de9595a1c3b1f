import type { PacketSocket } from "../../common/host-network.ts"
import { encodeEcho, decodeBfdFrame } from "../../protocols/bfd/echo.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Environment } from "../../supervision/environment.ts"

export interface EchoBinding {
  readonly peer: Ip
  readonly own: Ip
  readonly interfaceIndex: number
  readonly discriminator: number
  readonly sourcePort: number
}

/** Sends Echo packets to one neighbor. It learns the neighbor's MAC address from Control packets instead of ARP. */
export class EchoLink {
  readonly place: EchoBinding
  /** True if the network interface was deleted. This `EchoLink` then cannot send any more. */
  lost = false
  readonly #ownMac: Uint8Array
  readonly #socket: PacketSocket
  #neighborMac: Uint8Array | undefined

  private constructor(config: EchoBinding, ownMac: Uint8Array, socket: PacketSocket) {
    this.place = config
    this.#ownMac = ownMac
    this.#socket = socket
  }

  static open(
    environment: Environment,
    config: EchoBinding,
    returned: (sequence: number) => void,
  ): Result<EchoLink, string> {
    if (getIpFamily(config.own) !== "ipv4") return err("BFD echo mode is supported only for IPv4")
    const links = environment.packets.interfaces("cached")
    if (!links.ok) return err(links.error.message)
    const link = links.value.find(({ index }) => index === config.interfaceIndex)
    if (link?.mac.length !== 6)
      return err(`interface ${link?.name ?? config.interfaceIndex} is not an Ethernet interface`)
    let created: EchoLink | undefined
    const socket = environment.packets.open(
      { interfaceIndex: config.interfaceIndex, frames: "bfd" },
      {
        frame: (bytes) => {
          if (created !== undefined) created.#onFrame(bytes, returned)
        },
        error: ({ code }) => {
          if (created !== undefined && code === "ENODEV") created.lost = true
        },
      },
    )
    if (!socket.ok) return err(socket.error.message)
    created = new EchoLink(config, link.mac, socket.value)
    return ok(created)
  }

  /** Sends one Echo packet. Returns false if the neighbor's MAC is not known yet or the link is down. */
  send(sequence: number): boolean {
    const { own, sourcePort, discriminator } = this.place
    if (this.#neighborMac === undefined || this.lost) return false
    const path = { ownMac: this.#ownMac, neighborMac: this.#neighborMac, own, sourcePort }
    return this.#socket.send(encodeEcho(path, { discriminator, sequence })).ok
  }

  close(): void {
    if (!this.lost) this.#socket.close()
  }

  #onFrame(bytes: Uint8Array, returned: (sequence: number) => void): void {
    const frame = decodeBfdFrame(bytes)
    if (frame?.kind === "control" && frame.from === this.place.peer) this.#neighborMac = frame.mac
    if (frame?.kind !== "echo" || frame.discriminator !== this.place.discriminator) return
    if (frame.address === this.place.own) returned(frame.sequence)
  }
}
