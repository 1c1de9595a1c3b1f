import { SocketAddress } from "node:net"
import { ipToBytes, parseIp } from "../protocols/ip.ts"
import { addressFamily } from "./linux.ts"

/** Parses an IP address into 4 or 16 bytes. Returns undefined if it is invalid or has a zone. */
export function parseAddressBytes(text: string): Uint8Array | undefined {
  const ip = parseIp(text)
  return ip && ipToBytes(ip)
}

/** Formats 4 or 16 bytes as a canonical IP address. Unlike in an `Ip`, an IPv4-mapped one stays IPv6, as the kernel has it. */
export function formatAddress(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".")
  const groups: string[] = []
  for (let i = 0; i < bytes.length; i += 2) groups.push((((bytes[i] ?? 0) << 8) | (bytes[i + 1] ?? 0)).toString(16))
  return new SocketAddress({ address: groups.join(":"), family: "ipv6" }).address
}

/**
 * Encodes a sockaddr_in or sockaddr_in6 without a scope, so a link-local address uses the interface that the socket is
 * bound to. Returns undefined if the address or port is invalid.
 */
export function encodeSocketAddress(address: string, port: number): Uint8Array | undefined {
  const ip = parseAddressBytes(address)
  if (ip === undefined || !Number.isInteger(port) || port < 0 || port > 0xffff) return undefined
  const bytes = Buffer.alloc(ip.length === 4 ? 16 : 28)
  bytes.writeUInt16LE(ip.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6, 0)
  bytes.writeUInt16BE(port, 2)
  bytes.set(ip, ip.length === 4 ? 4 : 8)
  return bytes
}
