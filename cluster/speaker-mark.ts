import { hash } from "node:crypto"
import { formatMac, parseMac } from "../protocols/ethernet/mac.ts"
import { familyOf, ipFromBytes, ipToBytes } from "../protocols/ip.ts"
import { bitsOf, parsePrefix, prefixAround } from "../protocols/prefix.ts"

/**
 * The sections of a mark: a type, two bytes of length, the content. One that is not known is skipped, so that versions
 * may differ. All numbers are in network order.
 *
 * flags: one byte, 1 when drained, 2 when deaf; without any there is no such section.
 * subnets: one byte, 1 when they are all of them; then each as two bytes of interface tag, the length of the prefix
 * (plus 64 for IPv6), and as many bytes of it as are not zero by definition.
 * downLinks: the number of interfaces, two bytes of tag for each, then subnets as above.
 * claims: `mark-claims.ts`.
 */
const types = { flags: 1, subnets: 3, claims: 4, downLinks: 5 } as const
const flags = { drained: 1, deaf: 2 } as const
const headBytes = 3
/** The most bytes for subnets, so that a node with very many subnets still has room for its claims. */
const mostSubnetBytes = 180
/** Limits for `downLinks`. Heartbeats still cover the links that are left out. */
const maxDown = { interfaces: 16, subnets: 8 } as const
const ipv6From = 64

type Sections = Pick<SpeakerMark, "subnets" | "claims" | "drained" | "deaf" | "downLinks">

/** Encodes as many subnets and claims as there is room for. */
export function encodeSections(
  { subnets, claims, drained, deaf, downLinks }: Sections,
  room: number,
): readonly number[] {
  const bytes: number[] = []
  const add = (type: number, content: readonly number[]) =>
    void bytes.push(type, content.length >> 8, content.length & 255, ...content)
  const flagged = (drained === true ? flags.drained : 0) | (deaf === true ? flags.deaf : 0)
  if (flagged !== 0) add(types.flags, [flagged])
  if (downLinks !== undefined) {
    const tags = downLinks.interfaces.slice(0, maxDown.interfaces)
    const prefixes = downLinks.subnets.slice(0, maxDown.subnets).flatMap((subnet) => encodeSubnet(subnet) ?? [])
    add(types.downLinks, [tags.length, ...tags.flatMap((tag) => [tag >> 8, tag & 255]), 1, ...prefixes])
  }
  if (subnets !== undefined) {
    const content = [1]
    for (const subnet of subnets.list) {
      const more = encodeSubnet(subnet)
      if (more === undefined) continue
      if (content.length + more.length > Math.min(mostSubnetBytes, room - headBytes)) {
        content[0] = 0
        break
      }
      content.push(...more)
    }
    if (!subnets.complete) content[0] = 0
    add(types.subnets, content)
  }
  if (claims !== undefined) add(types.claims, encodeClaims(claims, room - bytes.length - headBytes))
  return bytes
}

/** Undefined: the bytes are cut off, or a known section has invalid content. */
export function decodeSections(bytes: Uint8Array): Sections | undefined {
  let sections: Sections = {}
  for (let at = 0; at < bytes.length; ) {
    const length = ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0)
    const content = bytes.subarray(at + headBytes, at + headBytes + length)
    if (at + headBytes > bytes.length || content.length < length) return undefined
    if (bytes[at] === types.flags) {
      const [flagged = 0] = content
      if ((flagged & flags.drained) !== 0) sections = { ...sections, drained: true }
      if ((flagged & flags.deaf) !== 0) sections = { ...sections, deaf: true }
    } else if (bytes[at] === types.subnets) {
      const subnets = decodeSubnets(content)
      if (subnets === undefined) return undefined
      sections = { ...sections, subnets }
    } else if (bytes[at] === types.downLinks) {
      const downLinks = decodeDownLinks(content)
      if (downLinks === undefined) return undefined
      sections = { ...sections, downLinks }
    } else if (bytes[at] === types.claims) {
      const claims = decodeClaims(content)
      if (claims === undefined) return undefined
      sections = { ...sections, claims }
    }
    at += headBytes + length
  }
  return sections
}

function decodeDownLinks(bytes: Uint8Array): DownLinks | undefined {
  const [length = 0] = bytes
  const subnets = decodeSubnets(bytes.subarray(1 + 2 * length))?.list
  const interfaces = Array.from({ length }, (_, i) => ((bytes[1 + 2 * i] ?? 0) << 8) | (bytes[2 + 2 * i] ?? 0))
  return subnets && { interfaces, subnets }
}

function encodeSubnet({ interface: tag, prefix: text }: MarkSubnet): readonly number[] | undefined {
  const prefix = parsePrefix(text)
  if (prefix === undefined) return undefined
  const { length, family, address } = prefix
  const code = family === "ipv4" ? length : ipv6From + length
  return [tag >> 8, tag & 255, code, ...ipToBytes(address).subarray(0, Math.ceil(length / 8))]
}

function decodeSubnets(bytes: Uint8Array): SpeakerMark["subnets"] {
  const [complete] = bytes
  if (complete === undefined) return undefined
  const list: MarkSubnet[] = []
  for (let at = 1; at < bytes.length; ) {
    const code = bytes[at + 2]
    if (code === undefined) return undefined
    const family = code < ipv6From ? "ipv4" : "ipv6"
    const length = code < ipv6From ? code : code - ipv6From
    const used = Math.ceil(length / 8)
    const given = bytes.subarray(at + 3, at + 3 + used)
    if (length > bitsOf(family) || given.length < used) return undefined
    const full = new Uint8Array(family === "ipv4" ? 4 : 16)
    full.set(given)
    const ip = ipFromBytes(full)
    // An IPv4-mapped prefix became an IPv4 prefix here. Nobody announces addresses in it.
    if (ip !== undefined && familyOf(ip) === family) {
      list.push({ interface: ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0), prefix: prefixAround(ip, length).text })
    }
    at += 3 + used
  }
  return { list, complete: complete === 1 }
}

/**
 * The claims of a mark, those of one epoch together, since most have one of a few: two bytes of epoch, one byte of how
 * many, then three bytes of address tag each.
 */
const claimsHeadBytes = 3
const tagBytes = 3
const mostInGroup = 255

/** From the first on, as many as there is room for. */
export function encodeClaims(claims: readonly MarkClaim[], room: number): readonly number[] {
  const groups: { readonly epoch: number; readonly tags: number[] }[] = []
  let left = room
  for (const { address, epoch } of claims) {
    const group = groups.find((each) => each.epoch === epoch && each.tags.length < mostInGroup)
    left -= tagBytes + (group === undefined ? claimsHeadBytes : 0)
    if (left < 0) break
    if (group === undefined) groups.push({ epoch, tags: [address] })
    else group.tags.push(address)
  }
  return groups.flatMap(({ epoch, tags }) => [
    epoch >> 8,
    epoch & 255,
    tags.length,
    ...tags.flatMap((tag) => [(tag >> 16) & 255, (tag >> 8) & 255, tag & 255]),
  ])
}

/** Undefined: cut off. */
export function decodeClaims(bytes: Uint8Array): readonly MarkClaim[] | undefined {
  const claims: MarkClaim[] = []
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length; ) {
    if (at + claimsHeadBytes > bytes.length) return undefined
    const epoch = view.getUint16(at)
    const end = at + claimsHeadBytes + view.getUint8(at + 2) * tagBytes
    if (end > bytes.length) return undefined
    for (at += claimsHeadBytes; at < end; at += tagBytes) {
      claims.push({ address: (view.getUint8(at) << 16) | view.getUint16(at + 1), epoch })
    }
  }
  return claims
}

/**
 * What our speakers say of themselves in memberlist's Meta, which MetalLB leaves empty: whether they take part in
 * liveness on the wire and in election policies, what the others need to know for both, and whether they are drained. `Tr`, the version, then
 * version 1: six bytes a MAC to the end. Version 2: how many MACs, the MACs, and sections (`mark-sections.ts`).
 */
export interface SpeakerMark {
  readonly version: number
  /** `52:54:00:12:34:56`, of the interfaces that can announce now. */
  readonly macs: readonly string[]
  /** Of those interfaces. Absent: not said yet. */
  readonly subnets?: MarkSubnets
  /**
   * The addresses that this node keeps by the policy `sticky`. Absent: it says nothing about them now, and what it said
   * before still holds.
   */
  readonly claims?: readonly MarkClaim[]
  /** This node hands over what it announces, and takes nothing over. Absent: it is not drained. */
  readonly drained?: true
  /** It does not listen on the wire. Absent: it does. */
  readonly deaf?: true
  /** Absent if no link that matters to an election is down. */
  readonly downLinks?: DownLinks
}

/** The links of a node that are switched off or have no carrier. */
export interface DownLinks {
  /** `interfaceTag` of those that an L2Advertisement names. */
  readonly interfaces: readonly number[]
  /** The subnets that only these links reach. */
  readonly subnets: readonly MarkSubnet[]
}

export interface MarkSubnets {
  readonly list: readonly MarkSubnet[]
  /** False: there are more than fit. */
  readonly complete: boolean
}
export interface MarkSubnet {
  /** `interfaceTag` of the name. */
  readonly interface: number
  /** `192.0.2.0/24`. */
  readonly prefix: string
}
export interface MarkClaim {
  /** `addressTag` of the address. */
  readonly address: number
  /** From 1 to 65535. A node that takes the address over uses the next number after the highest that it knows. */
  readonly epoch: number
}

/** From this version on a speaker honours election policies. */
export const policiesVersion = 2
/** From this version on a speaker knows that others may be drained. */
export const drainVersion = 2
export const markVersion = 2
const prefix = [0x54, 0x72] as const
const headerBytes = 3
/** memberlist takes no more. */
const mostBytes = 512
/** Further MACs are known only from heartbeats. */
const mostMacs = { 1: 84, 2: 16 } as const

/** What does not fit is left out: subnets with a note, claims from the end. */
export function encodeMark(mark: SpeakerMark): Uint8Array {
  const { version } = mark
  const macs = mark.macs.slice(0, version === 1 ? mostMacs[1] : mostMacs[2]).flatMap((mac) => {
    const bytes = parseMac(mac)
    return bytes === undefined ? [] : [bytes]
  })
  const head = [...prefix, version, ...(version === 1 ? [] : [macs.length]), ...macs.flatMap((mac) => [...mac])]
  return Uint8Array.from(version === 1 ? head : [...head, ...encodeSections(mark, mostBytes - head.length)])
}

/**
 * Total. Undefined: not one of ours, or what it says is cut off. Later versions may add sections that we do not read.
 */
export function decodeMark(meta: Uint8Array | undefined): SpeakerMark | undefined {
  const [first, second, version] = meta ?? []
  if (meta === undefined || first !== prefix[0] || second !== prefix[1] || version === undefined) return undefined
  if (version === 0) return undefined
  const from = headerBytes + (version === 1 ? 0 : 1)
  const count = version === 1 ? (meta.length - headerBytes) / 6 : (meta[headerBytes] ?? 0)
  const to = from + count * 6
  if (!Number.isInteger(count) || (to > meta.length && count > 0)) return undefined
  const macs: string[] = []
  for (let at = from; at < to; at += 6) macs.push(formatMac(meta.subarray(at, at + 6)))
  if (version === 1) return { version, macs }
  const sections = decodeSections(meta.subarray(to))
  return sections && { version, macs, ...sections }
}

/** Two interfaces of a node have the same tag once in some thousand nodes. Then one is taken for the other. */
export const interfaceTag = (name: string): number => tag(name, 2)
/** Two addresses may have the same tag. Then whoever claims one claims both, and all nodes agree on that. */
export const addressTag = (ip: string): number => tag(ip, 3)

const tag = (text: string, bytes: number): number =>
  Number.parseInt(hash("sha256", text, "hex").slice(0, 2 * bytes), 16)
