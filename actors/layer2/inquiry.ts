import type { NetworkInterface, PacketSocket } from "../../common/host-network.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, ipFromNumber, ipToNumber, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { buildSolicitationFrame, decodeNdpClaim } from "../../protocols/ndp/claim.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"

/** Any host on the segment can send replies in the names of many. */
const maxAnswerers = 16

/**
 * Asks on some links who has some addresses of one family. ARP Probes change no host's cache (RFC 5227 §2.1.1). IPv6 asks from the
 * link-local address, because a probe from `::` would make a host give up an address that it is just testing (RFC 4862 §5.4.3).
 */
export class HostInquiry {
  readonly addresses: readonly Ip[]
  /** An address nearby that is asked about only to expose a proxy. */
  readonly #control: Ip
  readonly #sockets: { readonly link: NetworkInterface; readonly socket: PacketSocket }[] = []
  readonly #asked = new Set<Ip>()
  /** The addresses that each MAC has answered for. */
  readonly #answers = new Map<string, Set<Ip>>()

  constructor(addresses: readonly [Ip, ...Ip[]], links: readonly NetworkInterface[], { packets }: Environment) {
    const family = getIpFamily(addresses[0])
    this.addresses = addresses
    const flip = (bits: bigint) => ipFromNumber(ipToNumber(addresses[0]) ^ bits, family)
    this.#control = addresses.includes(flip(0x80n)) ? flip(0x40n) : flip(0x80n)
    const frames = family === "ipv4" ? "arp-claim" : "neighbor-advertisement"
    const frame = (bytes: Uint8Array) => {
      const claim = family === "ipv4" ? decodeArpClaim(bytes) : decodeNdpClaim(bytes)
      if (claim.ok) this.#onAnswer(claim.value.ip, formatMac(claim.value.mac))
    }
    for (const link of links) {
      const opened = packets.open({ interfaceIndex: link.index, frames }, { frame, error: () => undefined })
      if (opened.ok) this.#sockets.push({ link, socket: opened.value })
    }
  }

  #onAnswer(address: Ip, mac: string): void {
    if (!this.#asked.has(address) || (this.#answers.size >= maxAnswerers && !this.#answers.has(mac))) return
    this.#answers.set(mac, (this.#answers.get(mac) ?? new Set<Ip>()).add(address))
  }

  /** Asks about each address once. */
  ask(resources: SharedLayer2Resources): void {
    this.#send(this.addresses, resources)
  }

  /** Tests whether those that have answered do so for everything. If nobody has, and `isThorough`, asks about the first address again. */
  followUp(resources: SharedLayer2Resources, isThorough: boolean): void {
    if (this.#answers.size > 0) this.#send([this.#control], resources)
    else if (isThorough) this.#send(this.addresses.slice(0, 1), resources)
  }

  #send(targets: readonly Ip[], resources: SharedLayer2Resources): void {
    for (const { link, socket } of this.#sockets)
      for (const target of targets) {
        const frame = buildRequest(link, target)
        if (frame === undefined || !resources.trySend("inquiry", formatMac(link.mac))) break
        this.#asked.add(target)
        socket.send(frame)
      }
  }

  /** Returns the MAC of the host, if any, that has answered for each address that was asked about. A proxy does not count. */
  finish(isIgnored: (mac: string) => boolean): ReadonlyMap<Ip, string | undefined> {
    for (const { socket } of this.#sockets.splice(0)) socket.close()
    if (this.#answers.size > 0 && !this.#asked.has(this.#control)) return new Map()
    const hosts = [...this.#answers].filter(([mac, answered]) => !answered.has(this.#control) && !isIgnored(mac))
    const asked = this.addresses.filter((address) => this.#asked.has(address))
    return new Map(asked.map((address) => [address, hosts.find(([, answered]) => answered.has(address))?.[0]]))
  }
}

function buildRequest({ mac, addresses }: NetworkInterface, target: Ip): Uint8Array | undefined {
  if (getIpFamily(target) === "ipv4") return buildArpRequestFrame({ mac, senderIp: undefined, target, to: undefined })
  const senderIp = parseIp(
    addresses.find(({ address, tentative }) => !tentative && isIpv6LinkLocal(address))?.address ?? "",
  )
  return senderIp && buildSolicitationFrame({ mac, senderIp, target, to: undefined })
}
