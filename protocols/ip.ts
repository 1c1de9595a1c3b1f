import { parseIp as parseAny, stringifyIp } from "ip-bigint"
import { isIP } from "node:net"

declare const brand: unique symbol
/**
 * An IP address in canonical form (dotted quad or RFC 5952), usable as a `Map` key. IPv4-mapped IPv6 addresses become
 * IPv4, as in Go.
 */
export type Ip = string & { readonly [brand]: "Ip" }

/** An IP address family. */
export type IpFamily = "ipv4" | "ipv6"

/**
 * Parses an address as strictly as Go's net.ParseIP: no leading zeros, short forms or zone. Returns undefined if it is
 * invalid.
 */
export function parseIp(text: string): Ip | undefined {
  const version = isIP(text)
  if (version === 0 || text.includes("%")) return undefined
  if (version === 4) return text as Ip
  const parsed = parseAny(text, { validate: false })
  return ipFromNumber(parsed.number, "ipv6")
}

/** Returns the IP family of an address. */
export const getIpFamily = (ip: Ip): IpFamily => (ip.includes(":") ? "ipv6" : "ipv4")

/** Returns true for an address in fe80::/10 (RFC 4291 §2.5.6). The text must be canonical. */
export const isIpv6LinkLocal = (address: string): boolean => /^fe[89ab][0-9a-f]:/i.test(address)

/** Returns true for an address in fe80::/10 or 169.254.0.0/16 (RFC 3927). */
export const isLinkLocal = (ip: Ip): boolean => isIpv6LinkLocal(ip) || ip.startsWith("169.254.")

/** Converts an address to an unsigned integer of 32 or 128 bits. */
export function ipToNumber(ip: Ip): bigint {
  return parseAny(ip, { validate: false }).number
}

const mappedPrefix = 0xffffn << 32n

/** Converts an integer to an address. It must fit the family's 32 or 128 bits. */
export function ipFromNumber(number: bigint, family: IpFamily): Ip {
  if (family === "ipv6" && number >> 32n === mappedPrefix >> 32n) return ipFromNumber(number & 0xffff_ffffn, "ipv4")
  return stringifyIp({ number, version: family === "ipv4" ? 4 : 6 }) as Ip
}

/** Returns the 4 or 16 bytes of an address in network order. */
export function ipToBytes(ip: Ip): Uint8Array {
  const length = getIpFamily(ip) === "ipv4" ? 4 : 16
  const bytes = new Uint8Array(length)
  let rest = ipToNumber(ip)
  for (let i = length - 1; i >= 0; i--, rest >>= 8n) bytes[i] = Number(rest & 0xffn)
  return bytes
}

/** Converts 4 or 16 bytes in network order to an address. Returns undefined for any other length. */
export function ipFromBytes(bytes: Uint8Array): Ip | undefined {
  if (bytes.length === 4) return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}` as Ip
  if (bytes.length !== 16) return undefined
  let number = 0n
  for (const byte of bytes) number = (number << 8n) | BigInt(byte)
  return ipFromNumber(number, "ipv6")
}
