import { arpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import { formatMac, parseMac } from "../../protocols/ethernet/mac.ts"
import { familyOf, type Ip, ipFromBytes, parseIp } from "../../protocols/ip.ts"
import { decodeAdvertisementClaim, solicitationFrame } from "../../protocols/ndp/claim.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { NetworkError, PacketSocket, Environment } from "../../supervision/environment.ts"
import { type Link, pause } from "./looking.ts"

export interface Reply {
  readonly ip: Ip
  readonly mac: string
  /** The sender of the question that it answers. */
  readonly to: Ip
  readonly atMs: number
}

export interface Sent {
  readonly sender: Ip
  readonly atMs: number
}

const nobody = "0.0.0.0" as Ip

/** Asks by ARP or NDP on one link, and hears who answers. Close it when the question is answered. */
export class Neighbourhood {
  readonly #link: Link
  readonly #environment: Environment
  readonly #socket: PacketSocket
  readonly replies: Reply[]

  constructor(link: Link, environment: Environment, socket: PacketSocket, replies: Reply[]) {
    this.#link = link
    this.#environment = environment
    this.#socket = socket
    this.replies = replies
  }

  /**
   * Everybody, or one MAC alone. Undefined: nothing was sent. An ARP request without a sender changes nobody's table
   * (RFC 5227 §2.1.1). `introduced`: it says who we are, so that the other can send us packets.
   */
  ask(target: Ip, to?: string, introduced = false): Sent | undefined {
    const { mac } = this.#link
    const [own, destination] = [ownAddress(this.#link, target), to === undefined ? undefined : parseMac(to)]
    const six = familyOf(target) === "ipv6"
    const sender = six ? (own ?? ownAddress(this.#link, linkLocal)) : introduced ? own : nobody
    if (sender === undefined) return undefined
    const atMs = this.#environment.clock.monotonicMs()
    const question = { mac, senderIp: sender, target, to: destination }
    // By it the leader's speaker knows these questions from all others.
    const nonce = this.#environment.random.bytes(6)
    const sent = this.#socket.send(six ? solicitationFrame({ ...question, nonce }) : arpRequestFrame(question))
    return sent.ok ? { sender, atMs } : undefined
  }

  /** The first who says that it has the address. It learns who we are. Undefined: nobody in time. */
  async find(target: Ip, withinMs: number): Promise<string | undefined> {
    const endMs = this.#environment.clock.monotonicMs() + withinMs
    for (let asked = 0; this.#environment.clock.monotonicMs() < endMs; asked++) {
      if (asked % 10 === 0) this.ask(target, undefined, true)
      await pause(this.#environment, 5)
      const reply = this.replies.find(({ ip }) => ip === target)
      if (reply !== undefined) return reply.mac
    }
    return undefined
  }

  close(): void {
    this.#socket.close()
  }
}

export function openNeighbourhood(
  link: Link,
  family: "ipv4" | "ipv6",
  environment: Environment,
): { readonly ok: true; readonly value: Neighbourhood } | { readonly ok: false; readonly error: NetworkError } {
  const replies: Reply[] = []
  const [frames, decode] =
    family === "ipv4"
      ? (["arp-claim", decodeArpClaim] as const)
      : (["neighbour-advertisement", decodeAdvertisementClaim] as const)
  const opened = environment.packets.open(
    { interfaceIndex: link.index, frames },
    {
      frame(bytes) {
        const claim = decode(bytes)
        // What is said without a question answers none.
        if (!claim.ok || claim.value.gratuitous || replies.length >= mostReplies) return
        const { ip, mac } = claim.value
        replies.push({ ip, mac: formatMac(mac), to: addressee(bytes, family), atMs: environment.clock.monotonicMs() })
      },
      error: () => undefined,
    },
  )
  return opened.ok ? { ok: true, value: new Neighbourhood(link, environment, opened.value, replies) } : opened
}

/** Of a reply that has been decoded: the target of ARP (RFC 826), the destination of IPv6 (RFC 8200 §3). */
const addressee = (frame: Uint8Array, family: "ipv4" | "ipv6"): Ip =>
  ipFromBytes(frame.subarray(38, family === "ipv4" ? 42 : 54)) as Ip

const linkLocal = "fe80::1" as Ip

/** Anybody on the segment may answer, as often as he likes. */
const mostReplies = 1_000

/** Ours in the same subnet. */
export const ownAddress = ({ addresses }: Pick<Link, "addresses">, target: Ip): Ip | undefined =>
  addresses
    .filter(({ address, prefixLength, tentative }) => {
      const subnet = parsePrefix(`${address}/${prefixLength}`)
      return !tentative && subnet !== undefined && prefixContains(subnet, target)
    })
    .map(({ address }) => parseIp(address))
    .find((ip) => ip !== undefined)
