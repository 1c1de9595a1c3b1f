import { type IpFamily, type Ip, ipFromBytes } from "../ip.ts"
import { getAddressBits, type Prefix } from "../prefix.ts"
import { ok, type Result } from "../../common/result.ts"
import { errorCode, updateSubcode } from "./iana.ts"
import { type ProtocolError, type ProtocolFailure, toProtocolFailure } from "./notification.ts"

/** Returns the encoded size of a prefix: a length octet and the significant address octets (RFC 4271 §4.3). */
export const getNlriLength = (prefix: Prefix): number => 1 + ((prefix.length + 7) >> 3)

/** Writes a prefix at `offset` and returns the next offset. The buffer must be large enough. */
export function writeNlri(prefix: Prefix, buffer: Uint8Array, offset: number): number {
  const octets = (prefix.length + 7) >> 3
  buffer[offset] = prefix.length
  if (prefix.family === "ipv4") writeIpv4(prefix.address, octets, buffer, offset + 1)
  else writeIpv6(prefix.address, octets, buffer, offset + 1)
  return offset + 1 + octets
}

export function encodeNlri(prefixes: readonly Prefix[]): Uint8Array {
  const bytes = new Uint8Array(prefixes.reduce((sum, prefix) => sum + getNlriLength(prefix), 0))
  let offset = 0
  for (const prefix of prefixes) offset = writeNlri(prefix, bytes, offset)
  return bytes
}

/** Writes the leading octets of an IPv4 address. It avoids BigInt, because it runs for every prefix. */
function writeIpv4(address: Ip, octets: number, buffer: Uint8Array, offset: number): void {
  let octet = 0
  let index = 0
  for (let i = 0; i <= address.length && index < octets; i++) {
    const digit = address.charCodeAt(i) - 48
    if (digit >= 0 && digit <= 9) {
      octet = octet * 10 + digit
      continue
    }
    buffer[offset + index++] = octet
    octet = 0
  }
}

/** Writes the first `octets` bytes of an IPv6 address to `buffer`. The address must be in canonical form. */
function writeIpv6(address: Ip, octets: number, buffer: Uint8Array, offset: number): void {
  const [left = "", right] = address.split("::")
  const head = parseGroups(left)
  const tail = right === undefined ? [] : parseGroups(right)
  buffer.fill(0, offset, offset + octets)
  const put = (group: number, index: number): void => {
    if (index * 2 < octets) buffer[offset + index * 2] = group >> 8
    if (index * 2 + 1 < octets) buffer[offset + index * 2 + 1] = group & 0xff
  }
  for (const [index, group] of head.entries()) put(group, index)
  for (const [index, group] of tail.entries()) put(group, 8 - tail.length + index)
}

/** Parses colon-separated groups, such as `2001:db8`, into 16-bit numbers. The text may end in a dotted quad. */
function parseGroups(text: string): number[] {
  if (text === "") return []
  return text.split(":").flatMap((part) => {
    if (!part.includes(".")) return Number.parseInt(part, 16)
    const [a = 0, b = 0, c = 0, d = 0] = part.split(".").map(Number)
    return [a * 256 + b, c * 256 + d]
  })
}

const dot = 46
const slash = 47

/** A fast path of `parsePrefix` for canonical IPv4 prefixes. Returns undefined for any other text. */
export function parseCanonicalIpv4Prefix(text: string): Prefix | undefined {
  let bits = 0
  let number = none
  let ended = 0
  let slashAt = 0
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    const digit = code - 48
    if (digit >= 0 && digit <= 9) {
      // Reject leading zeros.
      if (number === 0) return undefined
      number = number === none ? digit : number * 10 + digit
      if (number > 255) return undefined
      continue
    }
    if (number === none || ended === 4 || code !== (ended === 3 ? slash : dot)) return undefined
    bits = bits * 256 + number
    number = none
    ended++
    slashAt = i
  }
  const length = number
  if (ended !== 4 || length === none || length > 32) return undefined
  if (length < 32 && bits % 2 ** (32 - length) !== 0) return undefined
  return { address: text.slice(0, slashAt) as Ip, length, family: "ipv4", text }
}

/** The value that `parseCanonicalIpv4Prefix` uses for an octet or prefix length until it has read the first digit. */
const none = -1

/** Decodes a sequence of prefixes, and clears their host bits (RFC 4271 §4.3). */
export function decodeNlri(bytes: Uint8Array, family: IpFamily): Result<readonly Prefix[], ProtocolError> {
  const prefixes: Prefix[] = []
  const bits = getAddressBits(family)
  let at = 0
  while (at < bytes.length) {
    const length = bytes[at] ?? 0
    const octets = (length + 7) >> 3
    if (length > bits) return rejectNlri(`prefix length ${length} exceeds the maximum of ${bits}`)
    if (at + 1 + octets > bytes.length)
      return rejectNlri(`a prefix in the UPDATE needs ${octets} octets, but fewer remain`)
    prefixes.push(readPrefix(bytes, at + 1, length, family))
    at += 1 + octets
  }
  return ok(prefixes)
}

function readPrefix(bytes: Uint8Array, at: number, length: number, family: IpFamily): Prefix {
  const octets = Uint8Array.from({ length: getAddressBits(family) / 8 }, (_, index) => {
    const bits = Math.min(8, Math.max(0, length - index * 8))
    return (bytes[at + index] ?? 0) & (0xff00 >> bits)
  })
  const text = ipFromBytes(octets) ?? ""
  // Keep an IPv4-mapped address in its IPv6 form, because it is part of an IPv6 prefix.
  const address = (family === "ipv6" && !text.includes(":") ? `::ffff:${text}` : text) as Ip
  return { address, length, family, text: `${address}/${length}` }
}

const rejectNlri = (reason: string): ProtocolFailure =>
  toProtocolFailure(errorCode.update, updateSubcode.invalidNetworkField, reason)
