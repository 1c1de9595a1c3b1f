import { arpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import { formatMac, parseMac } from "../../protocols/ethernet/mac.ts"
import { familyOf, type Ip, ipFromBytes, parseIp } from "../../protocols/ip.ts"
import { decodeAdvertisementClaim, solicitationFrame } from "../../protocols/ndp/claim.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { NetworkError, PacketSocket, Environment } from "../../supervision/environment.ts"
import { type Link, type Looking, pause } from "./looking.ts"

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
  readonly #budget: Looking["budget"]
  readonly #socket: PacketSocket
  readonly replies: Reply[]

  constructor(link: Link, { environment, budget }: Looking, socket: PacketSocket, replies: Reply[]) {
    this.#link = link
    this.#environment = environment
    this.#budget = budget
    this.#socket = socket
    this.replies = replies
  }

  /**
   * Sends one request as soon as the rate limit allows, by broadcast or to the MAC `to`. An ARP request has a sender address only
   * with `hasSender`; without one it changes no host's cache (RFC 5227 §2.1.1).
   * @throws {Error} if the request cannot be sent.
   */
  async ask(target: Ip, to?: string, hasSender = false): Promise<Sent> {
    const { mac } = this.#link
    const [own, destination] = [ownAddress(this.#link, target), to === undefined ? undefined : parseMac(to)]
    const six = familyOf(target) === "ipv6"
    const sender = six ? (own ?? ownAddress(this.#link, linkLocal)) : ((hasSender ? own : undefined) ?? nobody)
    if (sender === undefined) throw new Error(`${this.#link.name} has no IPv6 address`)
    await this.#budget.acquire()
    const atMs = this.#environment.clock.monotonicMs()
    const question = { mac, senderIp: sender, target, to: destination }
    // By it the leader's speaker knows these questions from all others.
    const nonce = this.#environment.random.bytes(6)
    const sent = this.#socket.send(six ? solicitationFrame({ ...question, nonce }) : arpRequestFrame(question))
    if (!sent.ok) throw new Error(sent.error.message)
    return { sender, atMs }
  }

  close(): void {
    this.#socket.close()
  }
}

export function openNeighbourhood(
  link: Link,
  family: "ipv4" | "ipv6",
  context: Looking,
): { readonly ok: true; readonly value: Neighbourhood } | { readonly ok: false; readonly error: NetworkError } {
  const { environment } = context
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
  return opened.ok ? { ok: true, value: new Neighbourhood(link, context, opened.value, replies) } : opened
}

const resolveTimeoutMs = 200

/**
 * Resolves a neighbour's MAC with at most two requests. Returns undefined if it does not reply.
 * @throws {Error} if no request can be sent.
 */
export async function resolveMac(link: Link, target: Ip, context: Looking): Promise<string | undefined> {
  const opened = openNeighbourhood(link, familyOf(target), context)
  if (!opened.ok) throw new Error(opened.error.message)
  const found = () => opened.value.replies.find(({ ip }) => ip === target)?.mac
  try {
    for (let attempt = 0; attempt < 2 && found() === undefined; attempt++) {
      await opened.value.ask(target, undefined, true)
      await pause(context.environment, resolveTimeoutMs)
    }
    return found()
  } finally {
    opened.value.close()
  }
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
