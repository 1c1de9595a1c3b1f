import { hash } from "node:crypto"
import { formatMac, parseMac } from "../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, ipFromBytes, ipToBytes } from "../protocols/ip.ts"
import { getAddressBits, parsePrefix, toEnclosingPrefix } from "../protocols/prefix.ts"

/** The type code of each section of a node's gossip metadata. */
const types = {
  flags: 1,
  subnets: 2,
  downLinks: 3,
  lastResort: 4,
  missingInterfaces: 5,
  addresses: 6,
  passGroup: 7,
  replaced: 8,
  keptPools: 9,
  provenPlanes: 10,
  faults: 11,
  unanswered: 12,
  apiServer: 13,
} as const
/** Why a node cannot serve some addresses. The index is the code on the wire. */
export const faultCauses = ["unanswered", "not-forwarding", "no-kube-proxy", "no-link-local"] as const
export type FaultCause = (typeof faultCauses)[number]
/** The most faults, and the most unanswered addresses, that a node publishes. */
export const maxFaults = 12
const newFaultBit = 0x100
/** The index of a reason is its code on the wire, so add new ones at the end. */
const lastResortReasons = ["not-ready", "warming-up", "hold-down"] as const
/** Why a speaker reports its own node as last resort (`decisions/announcement/fitness.ts`). */
export type ReportedLastResort = (typeof lastResortReasons)[number]
const flags = {
  drained: 1,
  isLivenessOff: 2,
  isRestarting: 4,
  isStarting: 8,
  lacksKeptPool: 16,
  isProxyUp: 32,
  isUnconfigured: 64,
} as const
const flagNames = Object.keys(flags) as (keyof typeof flags)[]
/** Each section of the gossip metadata starts with a type byte and a two-byte big-endian length. */
const headBytes = 3
/** The size limit of the subnet list in a node's gossip metadata. Each change is gossiped to all members, so it stays small. */
const maxSubnetBytes = 180
/**
 * Limits how many failed interfaces and unreachable subnets a node lists in its gossip metadata.
 * Peers still notice an unlisted link failure, because heartbeats on that link stop.
 */
const maxDown = { interfaces: 16, subnets: 8 } as const
const maxTags = 8
const ipv6From = 64

type Sections = Omit<NodeMeta, "version" | "macs">

/** Encodes the optional sections of a node's gossip metadata. Omits list entries that do not fit into `budgetBytes`. */
function encodeMetaSections(sections: Sections, budgetBytes: number): readonly number[] {
  const { subnets, addresses, downLinks, lastResort, missingInterfaces, passGroup, replaced, keptPools } = sections
  const { apiServer } = sections
  const bytes: number[] = []
  const add = (type: number, content: readonly number[]) =>
    void bytes.push(type, content.length >> 8, content.length & 255, ...content)

  const flagBits = flagNames.reduce((bits, name) => (sections[name] ? bits | flags[name] : bits), 0)
  if (flagBits !== 0) add(types.flags, [flagBits])

  if (lastResort !== undefined) add(types.lastResort, [lastResortReasons.indexOf(lastResort)])
  if (missingInterfaces !== undefined)
    add(types.missingInterfaces, encodeTags(missingInterfaces.slice(0, maxDown.interfaces)))
  if (downLinks !== undefined) add(types.downLinks, encodeDownLinks(downLinks))
  if (passGroup !== undefined) add(types.passGroup, encodeTags([passGroup]))
  if (sections.provenPlanes !== undefined) add(types.provenPlanes, encodeTags([sections.provenPlanes]))
  if (apiServer !== undefined) add(types.apiServer, encodeTags([apiServer.scope, Number(apiServer.isReady)]))
  if (replaced !== undefined) add(types.replaced, encodeTags(replaced.slice(0, maxTags)))
  if (keptPools !== undefined) add(types.keptPools, encodeTags(keptPools.slice(0, maxTags)))
  const faults = sections.faults
    ?.slice(0, maxFaults)
    .map(({ cause, scope, isNew }) => [faultCauses.indexOf(cause) | (isNew ? newFaultBit : 0), scope])
  if (faults !== undefined) add(types.faults, encodeTags(faults.flat()))
  const unanswered = sections.unanswered?.slice(0, maxFaults).map(({ node, scope }) => [node, scope])
  if (unanswered !== undefined) add(types.unanswered, encodeTags(unanswered.flat()))

  if (subnets !== undefined) add(types.subnets, encodeSubnets(subnets, budgetBytes - bytes.length - headBytes))
  const encoded = encodeAddresses(addresses ?? [], budgetBytes - bytes.length - headBytes)
  if (encoded.length > 0) add(types.addresses, encoded)
  return bytes
}

function encodeDownLinks(downLinks: NonNullable<Sections["downLinks"]>): readonly number[] {
  const tags = downLinks.interfaces.slice(0, maxDown.interfaces)
  const prefixes = downLinks.subnets.slice(0, maxDown.subnets).flatMap((subnet) => encodeSubnet(subnet) ?? [])
  // Write the number of failed interfaces, a two-byte hash of each name, and then the unreachable subnets.
  // A subnet list starts with a flag byte, where 1 means "not truncated".
  return [tags.length, ...encodeTags(tags), 1, ...prefixes]
}

function encodeSubnets(subnets: NodeMetaSubnets, budgetBytes: number): readonly number[] {
  // The first byte is 1 if the list of subnets is complete, and 0 if it is truncated.
  const content = [1]
  for (const subnet of subnets.list) {
    const encoded = encodeSubnet(subnet)
    if (encoded === undefined) continue
    if (content.length + encoded.length > Math.min(maxSubnetBytes, budgetBytes)) {
      content[0] = 0
      break
    }
    content.push(...encoded)
  }
  if (!subnets.complete) content[0] = 0
  return content
}

/**
 * Decodes the type-length-value sections of the metadata that a node publishes through gossip. Returns undefined if the data is
 * truncated, or if a section of a known type is invalid.
 */
function decodeMetaSections(bytes: Uint8Array): Sections | undefined {
  let sections: Sections = {}
  for (let at = 0; at < bytes.length;) {
    const length = ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0)
    const content = bytes.subarray(at + headBytes, at + headBytes + length)
    if (at + headBytes > bytes.length || content.length < length) return undefined

    if (bytes[at] === types.flags) {
      const [flagBits = 0] = content
      for (const name of flagNames) if ((flagBits & flags[name]) !== 0) sections = { ...sections, [name]: true }
    } else if (bytes[at] === types.passGroup) {
      sections = { ...sections, passGroup: decodeTags(content)[0] ?? noPassGroup }
    } else if (bytes[at] === types.provenPlanes) {
      sections = { ...sections, provenPlanes: decodeTags(content)[0] ?? 0 }
    } else if (bytes[at] === types.faults) {
      // As with the last resort, a newer speaker's cause must still count.
      const faults = decodePairs(content).map(([code, scope]) => ({
        cause: faultCauses[code & 255] ?? "unanswered",
        scope,
        ...((code & newFaultBit) !== 0 && { isNew: true as const }),
      }))
      sections = { ...sections, faults }
    } else if (bytes[at] === types.unanswered) {
      sections = { ...sections, unanswered: decodePairs(content).map(([node, scope]) => ({ node, scope })) }
    } else if (bytes[at] === types.apiServer) {
      const [scope = 0, bits = 0] = decodeTags(content)
      sections = { ...sections, apiServer: { scope, isReady: (bits & 1) !== 0 } }
    } else if (bytes[at] === types.replaced) {
      sections = { ...sections, replaced: decodeTags(content) }
    } else if (bytes[at] === types.keptPools) {
      sections = { ...sections, keptPools: decodeTags(content) }
    } else if (bytes[at] === types.lastResort) {
      // A newer speaker's reason must still count, or the speakers would elect different nodes.
      sections = { ...sections, lastResort: lastResortReasons[content[0] ?? 0] ?? "not-ready" }
    } else if (bytes[at] === types.missingInterfaces) {
      sections = { ...sections, missingInterfaces: decodeTags(content) }
    } else if (bytes[at] === types.addresses) {
      sections = { ...sections, addresses: decodeAddresses(content) }
    } else if (bytes[at] === types.subnets) {
      const subnets = decodeSubnets(content)
      if (subnets === undefined) return undefined
      sections = { ...sections, subnets }
    } else if (bytes[at] === types.downLinks) {
      const downLinks = decodeDownLinks(content)
      if (downLinks === undefined) return undefined
      sections = { ...sections, downLinks }
    }

    // Move to the next section. Unknown section types are skipped, so that different Troupe versions interoperate.
    at += headBytes + length
  }
  return sections
}

const encodeTags = (tags: readonly number[]): number[] => tags.flatMap((tag) => [tag >> 8, tag & 255])
const decodeTags = (bytes: Uint8Array): number[] =>
  Array.from({ length: bytes.length >> 1 }, (_, i) => ((bytes[2 * i] ?? 0) << 8) | (bytes[2 * i + 1] ?? 0))

function decodePairs(bytes: Uint8Array): (readonly [number, number])[] {
  const tags = decodeTags(bytes)
  return Array.from({ length: tags.length >> 1 }, (_, i) => [tags[2 * i] ?? 0, tags[2 * i + 1] ?? 0])
}

/** Encodes each address as its length and its bytes, as far as they fit. */
function encodeAddresses(addresses: readonly Ip[], budgetBytes: number): readonly number[] {
  const content: number[] = []
  for (const bytes of addresses.map(ipToBytes))
    if (content.length + 1 + bytes.length <= budgetBytes) content.push(bytes.length, ...bytes)
  return content
}

function decodeAddresses(bytes: Uint8Array): readonly Ip[] {
  const addresses: Ip[] = []
  for (let at = 0; at < bytes.length; at += 1 + (bytes[at] ?? 0)) {
    const ip = ipFromBytes(bytes.subarray(at + 1, at + 1 + (bytes[at] ?? 0)))
    if (ip !== undefined) addresses.push(ip)
  }
  return addresses
}

function decodeDownLinks(bytes: Uint8Array): DownLinks | undefined {
  const [length = 0] = bytes
  const subnets = decodeSubnets(bytes.subarray(1 + 2 * length))?.list
  return subnets && { interfaces: decodeTags(bytes.subarray(1, 1 + 2 * length)), subnets }
}

/**
 * Encodes a subnet as a two-byte hash of its interface name, one byte for the prefix length (plus 64 for IPv6), and the
 * significant bytes of the prefix.
 */
function encodeSubnet({ interface: tag, prefix: text }: NodeMetaSubnet): readonly number[] | undefined {
  const prefix = parsePrefix(text)
  if (prefix === undefined) return undefined
  const { length, family, address } = prefix
  const code = family === "ipv4" ? length : ipv6From + length
  return [tag >> 8, tag & 255, code, ...ipToBytes(address).subarray(0, Math.ceil(length / 8))]
}

function decodeSubnets(bytes: Uint8Array): NodeMeta["subnets"] {
  const [complete] = bytes
  if (complete === undefined) return undefined
  const list: NodeMetaSubnet[] = []
  for (let at = 1; at < bytes.length;) {
    const code = bytes[at + 2]
    if (code === undefined) return undefined
    const family = code < ipv6From ? "ipv4" : "ipv6"
    const length = code < ipv6From ? code : code - ipv6From
    const used = Math.ceil(length / 8)
    const leading = bytes.subarray(at + 3, at + 3 + used)
    if (length > getAddressBits(family) || leading.length < used) return undefined
    const full = new Uint8Array(family === "ipv4" ? 4 : 16)
    full.set(leading)
    const ip = ipFromBytes(full)
    // Skip IPv4-mapped prefixes.
    if (ip !== undefined && getIpFamily(ip) === family) {
      list.push({
        interface: ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0),
        prefix: toEnclosingPrefix(ip, length).text,
      })
    }
    at += 3 + used
  }
  return { list, complete: complete === 1 }
}

/**
 * The metadata that a Troupe speaker publishes about its node through gossip.
 * It uses memberlist's Meta field, which MetalLB leaves empty.
 */
export interface NodeMeta {
  readonly version: number
  /** The MAC addresses of the interfaces that can answer ARP or NDP, in the form `52:54:00:12:34:56`. */
  readonly macs: readonly string[]
  /** The subnets of the interfaces that can announce. Absent until they are known. */
  readonly subnets?: NodeMetaSubnets
  /** With connection draining: the node's address in each of those subnets. */
  readonly addresses?: readonly Ip[]
  /** True if the node is drained: it hands over its addresses and takes none over. */
  readonly drained?: true
  /** True if the node does not take part in layer 2 failure detection. */
  readonly isLivenessOff?: true
  /** True if the speaker stops because its Pod was deleted. Its node goes on forwarding, and a new speaker is expected. */
  readonly isRestarting?: true
  /** The node's links that are down. Absent if all links that affect an election are up. */
  readonly downLinks?: DownLinks
  readonly lastResort?: ReportedLastResort
  /** The interfaces of the L2Advertisements for which the node has no usable interface, from `hashName`. */
  readonly missingInterfaces?: readonly number[]
  /** Connection draining works between the nodes that have the same number, unless it is `noPassGroup`. */
  readonly passGroup?: number
  /** The node's data planes, from `tagDataPlanes`, if its own netfilter has lately seen a client's connection beside them. */
  readonly provenPlanes?: number
  /** True until the speaker knows the members, and so whether one of them has replaced its node. */
  readonly isStarting?: true
  /** The silent nodes that this one would tell by heartbeat that they were replaced, from `hashName`. */
  readonly replaced?: readonly number[]
  /** The pools that stay in layer 2 until their BGP resources are valid, from `hashName`. */
  readonly keptPools?: readonly number[]
  /** True if another speaker keeps a pool that this one has in no L2Advertisement. */
  readonly lacksKeptPool?: true
  /** What keeps the node from serving some addresses. */
  readonly faults?: readonly NodeFault[]
  /** The addresses of other nodes for which this one gets no reply. `node` is from `hashName`. */
  readonly unanswered?: readonly { readonly node: number; readonly scope: number }[]
  /** True while kube-proxy passes its health check. */
  readonly isProxyUp?: true
  /** Set while the node offers its own server for the API server's address, which `scope` names by `hashName`. */
  readonly apiServer?: { readonly scope: number; readonly isReady: boolean }
  /** True if the node is `drained` only because it has no configuration. It can still announce the API server's address. */
  readonly isUnconfigured?: true
}

export interface NodeFault {
  readonly cause: FaultCause
  /** The addresses that it concerns (`decisions/announcement/faults.ts`). */
  readonly scope: number
  /** It does not count yet, but the node is no longer known to be free of it. */
  readonly isNew?: true
}

export const noPassGroup = 0

/** The links of a node that are administratively down or have no carrier. */
export interface DownLinks {
  /**
   * The interfaces that are down and are listed in an L2Advertisement. Each is given as the hash of its name
   * (`hashName`).
   */
  readonly interfaces: readonly number[]
  /** The subnets that the node reaches only through links that are down or, for IPv6, cannot answer NDP. */
  readonly subnets: readonly NodeMetaSubnet[]
}

/** The subnets of a node's interfaces. */
export interface NodeMetaSubnets {
  readonly list: readonly NodeMetaSubnet[]
  /** False if the list of subnets was truncated. */
  readonly complete: boolean
}
interface NodeMetaSubnet {
  /** The name of the network interface, as a 16-bit hash to save space in the gossip metadata. */
  readonly interface: number
  /** The subnet in CIDR notation, such as `192.0.2.0/24`. */
  readonly prefix: string
}

/**
 * The version of the rules on which speakers must agree. While versions differ, all follow MetalLB's rules
 * (`decisions/announcement/ring-rules.ts`). A new section needs no new version, because unknown ones are skipped.
 * Heartbeats stay on, so that an upgrade moves nothing. A version that changes them must set `isLivenessOff` meanwhile.
 */
export const nodeMetaVersion = 1
const prefix = [0x54, 0x72] as const
/** The header holds the letters `Tr`, the version and the number of MAC addresses. The addresses follow, and then the sections. */
const headerBytes = 4
/** The size limit of the Meta field, as in memberlist. */
const maxBytes = 512
/** Other speakers learn further MAC addresses from heartbeats. */
const maxMacs = 16

/** Encodes a node's gossip metadata. Its lists are cut, so that it stays within memberlist's limit of 512 bytes. */
export function encodeNodeMeta(meta: NodeMeta): Uint8Array {
  const macs = meta.macs.slice(0, maxMacs).flatMap((mac) => {
    const bytes = parseMac(mac)
    return bytes === undefined ? [] : [bytes]
  })
  const head = [...prefix, meta.version, macs.length, ...macs.flatMap((mac) => [...mac])]
  return Uint8Array.from([...head, ...encodeMetaSections(meta, maxBytes - head.length)])
}

/** Decodes `NodeMeta`, skipping unknown sections. Returns undefined if it is truncated or not Troupe's. Never throws. */
export function decodeNodeMeta(meta: Uint8Array = new Uint8Array()): NodeMeta | undefined {
  const [first, second, version = 0, count = 0] = meta
  const sectionsAt = headerBytes + count * 6
  if (first !== prefix[0] || second !== prefix[1] || version < 1 || sectionsAt > meta.length) return undefined
  const macs: string[] = []
  for (let at = headerBytes; at < sectionsAt; at += 6) macs.push(formatMac(meta.subarray(at, at + 6)))
  const sections = decodeMetaSections(meta.subarray(sectionsAt))
  return sections && { version, macs, ...sections }
}

/** Returns the 16 bits by which gossip names an interface, a node or a pool. Names whose hashes collide count as one. */
export const hashName = (name: string): number => Number.parseInt(hash("sha256", name, "hex").slice(0, 4), 16)
