import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { concatBytes, encodeUint16, encodeUint32, toDataView } from "./writer.ts"

/** A large community, which is three 32-bit numbers (RFC 8092 §3). */
export type LargeCommunity = readonly [globalAdministrator: number, data1: number, data2: number]

/** The communities of a route, by attribute. Each list is sorted and has no duplicates. */
export interface BgpCommunities {
  /** Standard communities (RFC 1997). */
  readonly communities?: readonly number[]
  /** Extended communities (RFC 4360), each as eight octets in hexadecimal. */
  readonly extendedCommunities?: readonly string[]
  readonly largeCommunities?: readonly LargeCommunity[]
}

/**
 * Parses standard (`65000:1`, RFC 1997), large (`65000:1:2`, RFC 8092) and extended communities (`rt:65000:1` and `ro:65000:1`
 * for route target and route origin, RFC 4360 §4, §5, RFC 5668).
 */
export function parseCommunities(texts: readonly string[]): Result<BgpCommunities, string> {
  const classic = new Set<number>()
  const extended = new Set<string>()
  const large = new Map<string, LargeCommunity>()
  for (const text of texts) {
    const parts = text.split(":")
    if (!parts.slice(isExtendedType(parts[0]) ? 1 : 0).every((part) => /^\d{1,10}$/.test(part)))
      return rejectCommunity(text)
    const [a = 0, b = 0, c = 0] = parts.map(Number)
    if (parts.length === 2 && a <= 0xffff && b <= 0xffff) classic.add(a * 0x1_0000 + b)
    else if (parts.length === 3 && isExtendedType(parts[0])) {
      const octets = encodeExtendedCommunity(parts[0], b, c)
      if (octets === undefined) return rejectCommunity(text)
      extended.add(octets)
    } else if (parts.length === 3 && Math.max(a, b, c) <= 0xffff_ffff) large.set(text, [a, b, c])
    else return rejectCommunity(text)
  }
  return ok(
    omitUndefined<BgpCommunities>({
      communities: classic.size === 0 ? undefined : sortCommunities([...classic]),
      extendedCommunities: extended.size === 0 ? undefined : [...extended].sort(),
      largeCommunities: large.size === 0 ? undefined : sortLargeCommunities([...large.values()]),
    }),
  )
}

const rejectCommunity = (text: string): { ok: false; error: string } =>
  err(`community ${text} is not of the form 65000:1, 65000:1:2 or rt:65000:1`)

const subtypes = { rt: 0x02, ro: 0x03 } as const
const isExtendedType = (text: string | undefined): text is keyof typeof subtypes => text === "rt" || text === "ro"

/** Encodes an extended community: a 2-octet ASN with a 4-octet value (RFC 4360 §3.1), or the reverse (RFC 5668 §2). */
function encodeExtendedCommunity(type: keyof typeof subtypes, asn: number, value: number): string | undefined {
  if (asn <= 0xffff && value <= 0xffff_ffff) {
    return toHex(concatBytes([Uint8Array.of(0x00, subtypes[type]), encodeUint16(asn), encodeUint32(value)]))
  }
  if (asn > 0xffff_ffff || value > 0xffff) return undefined
  return toHex(concatBytes([Uint8Array.of(0x02, subtypes[type]), encodeUint32(asn), encodeUint16(value)]))
}

export const sortCommunities = (numbers: readonly number[]): readonly number[] => [...numbers].sort((a, b) => a - b)

const sortLargeCommunities = (communities: readonly LargeCommunity[]): readonly LargeCommunity[] =>
  [...communities].sort((a, b) => a[0] - b[0] || a[1] - b[1] || a[2] - b[2])

const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex")

export const encodeExtCommunities = (communities: readonly string[]): Uint8Array =>
  concatBytes(communities.map((text) => Buffer.from(text, "hex")))

/** Decodes extended communities. The length must be a multiple of 8 (RFC 7606 §7.14). */
export function decodeExtCommunities(bytes: Uint8Array): Result<readonly string[], string> {
  if (bytes.length === 0 || bytes.length % 8 !== 0)
    return err(`the extended communities attribute has ${bytes.length} octets, which is not a positive multiple of 8`)
  const texts = Array.from({ length: bytes.length / 8 }, (_, i) => toHex(bytes.subarray(i * 8, i * 8 + 8)))
  return ok([...new Set(texts)].sort())
}

export const encodeLargeCommunities = (communities: readonly LargeCommunity[]): Uint8Array =>
  concatBytes(sortLargeCommunities(communities).flatMap((community) => community.map(encodeUint32)))

/** Decodes large communities and removes duplicates. The length must be a multiple of 12 (RFC 8092 §5, §6). */
export function decodeLargeCommunities(bytes: Uint8Array): Result<readonly LargeCommunity[], string> {
  if (bytes.length === 0 || bytes.length % 12 !== 0)
    return err(`the large communities attribute has ${bytes.length} octets, which is not a positive multiple of 12`)
  const view = toDataView(bytes)
  const found = new Map<string, LargeCommunity>()
  for (let at = 0; at < bytes.length; at += 12) {
    const community: LargeCommunity = [view.getUint32(at), view.getUint32(at + 4), view.getUint32(at + 8)]
    found.set(community.join(":"), community)
  }
  return ok(sortLargeCommunities([...found.values()]))
}
