import { encodeFrame, etherTypes } from "../../../protocols/ethernet/frame.ts"
import { type Ip, ipToBytes } from "../../../protocols/ip.ts"
import { computeIcmpv6Checksum } from "../../../protocols/ndp/checksum.ts"
import { allNodesMulticast, toMulticastMac } from "../../../protocols/ndp/groups.ts"

export interface AdvertisedPrefix {
  readonly prefix: string
  readonly preferredSeconds?: number
  readonly flags?: number
}

/** Encodes the ICMPv6 message of a Router Advertisement, without its checksum. */
export function encodeAdvertisement(prefixes: readonly AdvertisedPrefix[]): Uint8Array {
  const message = Buffer.alloc(16 + 32 * prefixes.length)
  message[0] = 134
  for (const [index, { prefix, preferredSeconds = 3_600, flags = 0xc0 }] of prefixes.entries()) {
    const [address = "", length] = prefix.split("/")
    const option = message.subarray(16 + 32 * index)
    option.set([3, 4, Number(length), flags])
    option.writeUInt32BE(86_400, 4)
    option.writeUInt32BE(preferredSeconds, 8)
    option.set(ipToBytes(address as Ip), 16)
  }
  return message
}

/** Puts any bytes into a frame to all nodes, and sets the ICMPv6 checksum. */
export function toRouterFrame(router: string, bytes: Uint8Array, hopLimit = 255): Uint8Array {
  const [from, to] = [ipToBytes(router as Ip), ipToBytes(allNodesMulticast)]
  const message = Uint8Array.from(bytes).fill(0, 2, 4)
  const checksum = computeIcmpv6Checksum(from, to, message)
  message.fill(checksum >> 8, 2, 3).fill(checksum & 0xff, 3, 4)
  const payload = Uint8Array.of(
    0x60,
    0,
    0,
    0,
    message.length >> 8,
    message.length & 0xff,
    58,
    hopLimit,
    ...from,
    ...to,
    ...message,
  )
  const source = Uint8Array.of(2, 0, 0, 0, 9, 9)
  return encodeFrame({ destination: toMulticastMac(allNodesMulticast), source, etherType: etherTypes.ipv6, payload })
}
