import type { NetworkError, NetworkInterface, PacketSocket } from "../../common/host-network.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import type { NeighborClaim } from "../../protocols/ethernet/claim.ts"
import { formatMac, parseMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, type IpFamily, ipFromBytes, parseIp } from "../../protocols/ip.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../protocols/ndp/claim.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Environment } from "../../supervision/environment.ts"
import { type ProbeLink, type ProbeContext, sleepInProbe } from "./context.ts"
import type { Result } from "../../common/result.ts"

export interface NeighborReply {
  readonly ip: Ip
  readonly mac: string
  /** The sender address of the request that this reply answers. */
  readonly to: Ip
  readonly atMs: number
}

/** The sender IP address and monotonic send time of an ARP or NDP request. They are used to match replies to the request. */
export interface SentRequest {
  readonly sender: Ip
  readonly atMs: number
}

const unspecified = "0.0.0.0" as Ip

/** Sends ARP or NDP requests on one link and collects the replies. The caller must close it. */
export class NeighborResolver {
  readonly #link: ProbeLink
  readonly #environment: Environment
  readonly #budget: ProbeContext["budget"]
  readonly #socket: PacketSocket
  readonly replies: NeighborReply[]

  constructor(link: ProbeLink, { environment, budget }: ProbeContext, socket: PacketSocket, replies: NeighborReply[]) {
    this.#link = link
    this.#environment = environment
    this.#budget = budget
    this.#socket = socket
    this.replies = replies
  }

  /**
   * Sends one ARP or NDP request as soon as the rate limit allows. It is unicast only if `to` gives a destination MAC.
   * @throws {Error} if the request cannot be sent.
   */
  async request(target: Ip, to?: string, hasSender = false): Promise<SentRequest> {
    const { mac } = this.#link
    const own = findSourceAddress(this.#link, target)
    const destination = to === undefined ? undefined : parseMac(to)
    const isIpv6 = getIpFamily(target) === "ipv6"
    // By default, an ARP request has the sender IP 0.0.0.0, which changes no host's ARP cache (RFC 5227 §2.1.1).
    const sender = isIpv6
      ? (own ?? findSourceAddress(this.#link, linkLocal))
      : ((hasSender ? own : undefined) ?? unspecified)
    if (sender === undefined) throw new Error(`${this.#link.name} has no IPv6 address`)
    await this.#budget.acquire()
    const atMs = this.#environment.clock.monotonicMs()
    const request = { mac, senderIp: sender, target, to: destination }
    // The NDP nonce marks the solicitation as a probe of `troupe diagnose`, so that the announcing speaker can count it.
    const nonce = this.#environment.random.bytes(6)
    const sent = this.#socket.send(
      isIpv6 ? buildSolicitationFrame({ ...request, nonce }) : buildArpRequestFrame(request),
    )
    if (!sent.ok) throw new Error(sent.error.message)
    return { sender, atMs }
  }

  close(): void {
    this.#socket.close()
  }
}

/** Opens a packet socket for ARP or NDP on one link. The caller must close the resolver. */
export function openNeighborResolver(
  link: ProbeLink,
  family: IpFamily,
  context: ProbeContext,
): Result<NeighborResolver, NetworkError> {
  const { environment } = context
  const replies: NeighborReply[] = []
  const opened = openClaimSocket(environment, link, family, ({ ip, mac, gratuitous }, frame) => {
    // Gratuitous packets are not replies to a probe.
    if (gratuitous || replies.length >= maxReplies) return
    const to = readReplyDestination(frame, family)
    replies.push({ ip, mac: formatMac(mac), to, atMs: environment.clock.monotonicMs() })
  })
  return opened.ok ? { ok: true, value: new NeighborResolver(link, context, opened.value, replies) } : opened
}

/** Opens a socket that receives the link's ARP replies and announcements, or its Neighbor Advertisements. */
function openClaimSocket(
  { packets }: Environment,
  link: NetworkInterface,
  family: IpFamily,
  onClaim: (claim: NeighborClaim, frame: Uint8Array) => void,
): Result<PacketSocket, NetworkError> {
  const isIpv4 = family === "ipv4"
  return packets.open(
    { interfaceIndex: link.index, frames: isIpv4 ? "arp-claim" : "neighbor-advertisement" },
    {
      frame(bytes) {
        const claim = isIpv4 ? decodeArpClaim(bytes) : decodeNdpClaim(bytes)
        if (claim.ok) onClaim(claim.value, bytes)
      },
      error: () => undefined,
    },
  )
}

const resolveTimeoutMs = 200

/**
 * Resolves a neighbor's MAC with at most two requests. Returns undefined if it does not reply.
 * @throws {Error} if no request can be sent.
 */
export async function resolveMac(link: ProbeLink, target: Ip, context: ProbeContext): Promise<string | undefined> {
  const opened = openNeighborResolver(link, getIpFamily(target), context)
  if (!opened.ok) throw new Error(opened.error.message)
  const findMac = () => opened.value.replies.find(({ ip }) => ip === target)?.mac
  try {
    for (let attempt = 0; attempt < 2 && findMac() === undefined; attempt++) {
      await opened.value.request(target, undefined, true)
      await sleepInProbe(context.environment, resolveTimeoutMs)
    }
    return findMac()
  } finally {
    opened.value.close()
  }
}

/** Returns the IP address that an ARP or NDP reply is addressed to. The frame must already be validated (RFC 826 for ARP). */
const readReplyDestination = (frame: Uint8Array, family: IpFamily): Ip =>
  ipFromBytes(frame.subarray(38, family === "ipv4" ? 42 : 54)) as Ip

const linkLocal = "fe80::1" as Ip

/** The maximum number of ARP or NDP replies to store. Any host on the segment could send a flood of them. */
const maxReplies = 1_000

/** Returns the link's address in the subnet of `target`, if it has one. */
export const findSourceAddress = ({ addresses }: Pick<ProbeLink, "addresses">, target: Ip): Ip | undefined =>
  addresses
    .filter(({ address, prefixLength, tentative }) => {
      const subnet = parsePrefix(`${address}/${prefixLength}`)
      return !tentative && subnet !== undefined && prefixContains(subnet, target)
    })
    .map(({ address }) => parseIp(address))
    .find((ip) => ip !== undefined)
