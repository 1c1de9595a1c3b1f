import { SocketAddress } from "node:net"
import { addressFamily } from "./linux.ts"

/** Parses an IP address into 4 or 16 bytes. Returns undefined if it is invalid or has a zone. */
export function parseAddressBytes(text: string): Uint8Array | undefined {
  const octets = text.split(".")
  if (!text.includes(":")) {
    const bytes = Uint8Array.from(octets, Number)
    return octets.length === 4 && octets.every((part) => /^\d{1,3}$/.test(part) && Number(part) < 256)
      ? bytes
      : undefined
  }
  const parsed = text.includes("%") ? undefined : SocketAddress.parse(`[${text}]:0`)
  return parsed?.family === "ipv6" ? parseCanonicalIpv6(parsed.address) : undefined
}

/** Formats 4 or 16 bytes as a canonical IP address. */
export function formatAddress(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".")
  const groups: string[] = []
  for (let i = 0; i < bytes.length; i += 2) groups.push((((bytes[i] ?? 0) << 8) | (bytes[i + 1] ?? 0)).toString(16))
  return new SocketAddress({ address: groups.join(":"), family: "ipv6" }).address
}

/** Converts a canonical IPv6 address to bytes. The address may end in IPv4 notation, as in `::ffff:192.0.2.1`. */
function parseCanonicalIpv6(address: string): Uint8Array {
  const plain = address.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_all, ...quad: string[]) => {
    const [a = 0, b = 0, c = 0, d = 0] = quad.slice(0, 4).map(Number)
    return `${((a << 8) | b).toString(16)}:${((c << 8) | d).toString(16)}`
  })
  const [head = "", tail] = plain.split("::")
  const parseGroups = (part: string): number[] =>
    part === "" ? [] : part.split(":").map((group) => Number.parseInt(group, 16))
  const [left, right] = [parseGroups(head), parseGroups(tail ?? "")]
  const groups = [...left, ...Array.from({ length: 8 - left.length - right.length }, () => 0), ...right]
  return Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff]))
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
