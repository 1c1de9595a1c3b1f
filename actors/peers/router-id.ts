import { crc32 } from "node:zlib"
import { type Ip, ipFromBytes } from "../../protocols/ip.ts"

/** Returns MetalLB's router ID for a node without an IPv4 address: the CRC-32 of its name, little-endian. */
export function deriveRouterId(nodeName: string): Ip {
  const sum = crc32(nodeName)
  const octets = Uint8Array.of(sum & 0xff, (sum >>> 8) & 0xff, (sum >>> 16) & 0xff, sum >>> 24)
  const ip = ipFromBytes(octets)
  if (ip === undefined) throw new Error("a 32-bit router ID is not a valid IPv4 address")
  return ip
}
