import { type DhcpMessage, decodeDhcpFrame, encodeDhcpFrame } from "../../../protocols/dhcp/packet.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { Environment } from "../../../supervision/environment.ts"

/** A DHCP server for simulations. The tests in test/e2e/address-source/ use real ones. */
export class SimulatedDhcpServer {
  /** Addresses by MAC. An offer counts as a lease. */
  readonly leases = new Map<string, Ip>()
  readonly reservations = new Map<string, Ip>()
  readonly received: (DhcpMessage & { readonly atMs: number; readonly source: string })[] = []
  readonly #declined = new Set<Ip>()
  isSilent = false
  leaseSeconds = 120
  /** The Ethernet sources that it does not hear, like that of its own host. */
  readonly deafTo = new Set<string>()
  /** The answer to a REQUEST from an unknown client that names no server. */
  onUnknown: "ack" | "nak" | "silence" = "nak"
  /** If true, a DISCOVER does not get the address that it asks for, as if that answered ping. */
  ignoresWishes = false
  /** Selects the messages that it answers, as one of a pair of servers does. */
  serves: (message: DhcpMessage) => boolean = () => true
  range: readonly Ip[]

  constructor({ packets, clock }: Environment, server: Ip, range: readonly string[]) {
    this.range = range as readonly Ip[]
    const socket = packets.open(
      { interfaceIndex: 2, frames: "dhcp" },
      {
        frame: (bytes) => {
          const message = decodeDhcpFrame(bytes)
          if (!message.ok || ["offer", "ack", "nak"].includes(message.value.type) || !socket.ok) return
          const source = formatMac(bytes.subarray(6, 12))
          if (this.deafTo.has(source)) return
          this.received.push({ ...message.value, atMs: clock.monotonicMs(), source })
          const isMeant = (message.value.server ?? server) === server && this.serves(message.value)
          const answer = this.isSilent || !isMeant ? undefined : this.#answer(message.value)
          const { xid, mac } = message.value
          if (answer)
            socket.value.send(
              encodeDhcpFrame(
                { ...answer, xid, mac, server, leaseSeconds: this.leaseSeconds },
                Uint8Array.of(2, 0, 0, 0, 9, 9),
              ),
            )
        },
        error: () => undefined,
      },
    )
  }

  #answer({
    type,
    mac,
    requestedAddress: wish,
    server,
  }: DhcpMessage): Pick<DhcpMessage, "type" | "yourAddress"> | undefined {
    const isFree = (ip: Ip) =>
      this.range.includes(ip) &&
      !this.#declined.has(ip) &&
      ![...this.leases].some(([other, held]) => other !== mac && held === ip)
    const grant = (kind: "offer" | "ack", yourAddress: Ip) => {
      this.leases.set(mac, yourAddress)
      return { type: kind, yourAddress }
    }
    const own = this.reservations.get(mac) ?? this.leases.get(mac)
    if (type === "discover") {
      const address = own ?? (wish && isFree(wish) && !this.ignoresWishes ? wish : this.range.findLast(isFree))
      return address && grant("offer", address)
    }
    if (type === "request" && wish !== undefined) {
      // Like dnsmasq, it grants any free address to a client that names it as the server.
      if (wish === own || (isFree(wish) && (server !== undefined || (own === undefined && this.onUnknown === "ack"))))
        return grant("ack", wish)
      return own === undefined && this.onUnknown === "silence" ? undefined : { type: "nak" }
    }
    if (wish !== undefined) this.#declined.add(wish)
    this.leases.delete(mac)
    return undefined
  }
}
