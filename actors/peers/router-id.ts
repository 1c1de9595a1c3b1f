import { crc32 } from "node:zlib"
import type { Ip } from "../../protocols/ip.ts"

/** Returns MetalLB's router ID for a node without an IPv4 address: the CRC-32 of its name, little-endian. */
export function deriveRouterId(nodeName: string): Ip {
  const sum = crc32(nodeName)
  return `${sum & 0xff}.${(sum >>> 8) & 0xff}.${(sum >>> 16) & 0xff}.${sum >>> 24}` as Ip
}
