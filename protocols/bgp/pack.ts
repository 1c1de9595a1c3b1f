import type { IpFamily } from "../ip.ts"
import type { Prefix } from "../prefix.ts"
import {
  type AttributeContext,
  encodeAttributes,
  OPTIONAL,
  type PathAttributes,
  prependAttributeHeader,
} from "./attributes.ts"
import { messageType } from "./iana.ts"
import { type MpNextHop, encodeMpReachHeader, encodeMpUnreachHeader } from "./mp-nlri.ts"
import { encodeNlri, getNlriLength, writeNlri } from "./nlri.ts"
import { bgpHeaderLength, maxBgpMessageLength, writeBgpHeader } from "./packet.ts"
import { concatBytes, toDataView } from "./writer.ts"

/** Prefixes of one family that share their attributes. */
export interface AttributeGroup {
  /** The prefixes' path attributes. NEXT_HOP is omitted if the prefixes are sent in MP_REACH_NLRI. */
  readonly attributes: PathAttributes
  /**
   * The next hop and address family for the MP_REACH_NLRI attribute (RFC 4760). If absent, the prefixes are sent in the UPDATE's
   * NLRI field.
   */
  readonly mp?: MpNextHop & { readonly family: IpFamily }
  readonly prefixes: readonly Prefix[]
}

/** An encoded UPDATE and the prefixes in it. */
export interface PackedUpdate {
  readonly bytes: Uint8Array
  readonly prefixes: readonly Prefix[]
}

/** Lazily packs prefixes into as few UPDATEs as possible. `limit` is the maximum message size in octets. */
export function* packUpdates(
  groups: Iterable<AttributeGroup>,
  context: AttributeContext,
  limit = maxBgpMessageLength,
): Generator<PackedUpdate> {
  for (const { attributes, mp, prefixes: all } of groups) {
    const common = encodeAttributes(attributes, context)
    if (mp === undefined) {
      const start = bgpHeaderLength + 2 + 2 + common.length
      for (const { prefixes, size } of splitIntoChunks(all, limit - start)) {
        const bytes = new Uint8Array(start + size)
        writeBgpHeader(bytes, messageType.update)
        toDataView(bytes).setUint16(bgpHeaderLength + 2, common.length)
        bytes.set(common, bgpHeaderLength + 4)
        let at = start
        for (const prefix of prefixes) at = writeNlri(prefix, bytes, at)
        yield { bytes, prefixes }
      }
      continue
    }
    const head = encodeMpReachHeader(mp.family, mp)
    const availableOctets = limit - bgpHeaderLength - 4 - common.length - attributeHeader - head.length
    for (const { prefixes } of splitIntoChunks(all, availableOctets)) {
      const reach = prependAttributeHeader(OPTIONAL, mpReachCode, concatBytes([head, encodeNlri(prefixes)]))
      yield { bytes: buildAttributesOnlyUpdate([reach, common]), prefixes }
    }
  }
}

/** Packs withdrawals: IPv4 prefixes into the Withdrawn Routes field, IPv6 ones into MP_UNREACH_NLRI. */
export function* packWithdrawals(withdrawn: readonly Prefix[], limit = maxBgpMessageLength): Generator<PackedUpdate> {
  const ipv4 = withdrawn.filter(({ family }) => family === "ipv4")
  for (const { prefixes, size } of splitIntoChunks(ipv4, limit - bgpHeaderLength - 4)) {
    const bytes = new Uint8Array(bgpHeaderLength + 4 + size)
    writeBgpHeader(bytes, messageType.update)
    toDataView(bytes).setUint16(bgpHeaderLength, size)
    let at = bgpHeaderLength + 2
    for (const prefix of prefixes) at = writeNlri(prefix, bytes, at)
    yield { bytes, prefixes }
  }
  const ipv6 = withdrawn.filter(({ family }) => family === "ipv6")
  const head = encodeMpUnreachHeader("ipv6")
  for (const { prefixes } of splitIntoChunks(ipv6, limit - bgpHeaderLength - 4 - attributeHeader - head.length)) {
    const unreach = prependAttributeHeader(OPTIONAL, mpUnreachCode, concatBytes([head, encodeNlri(prefixes)]))
    yield { bytes: buildAttributesOnlyUpdate([unreach]), prefixes }
  }
}

const mpReachCode = 14
const mpUnreachCode = 15
/** The length of a path attribute's header in octets: flags, type code and an extended length. */
const attributeHeader = 4

/**
 * Builds an UPDATE that has only path attributes. The first attribute must be MP_REACH_NLRI or MP_UNREACH_NLRI, which carries the
 * routes (RFC 7606 §5.1).
 */
function buildAttributesOnlyUpdate(attributes: readonly Uint8Array[]): Uint8Array {
  const all = concatBytes(attributes)
  const bytes = new Uint8Array(bgpHeaderLength + 4 + all.length)
  writeBgpHeader(bytes, messageType.update)
  toDataView(bytes).setUint16(bgpHeaderLength + 2, all.length)
  bytes.set(all, bgpHeaderLength + 4)
  return bytes
}

/**
 * Returns the maximum size of the path attributes in an UPDATE of `limit` octets. It leaves room for one IPv6 prefix with a
 * global and a link-local next hop.
 */
export const getMaxAttributesLength = (limit = maxBgpMessageLength): number =>
  limit - bgpHeaderLength - lengthFields - attributeHeader - mpReachFields - maxPrefixLength

/** The lengths of the withdrawn routes and of the attributes (RFC 4271 §4.3). */
const lengthFields = 4
/** AFI, SAFI, the next hop's length, two IPv6 next hops and a reserved octet (RFC 4760 §3). */
const mpReachFields = 37
/** An IPv6 prefix with its length. */
const maxPrefixLength = 17

function* splitIntoChunks(
  prefixes: readonly Prefix[],
  availableOctets: number,
): Generator<{ prefixes: readonly Prefix[]; size: number }> {
  let from = 0
  while (from < prefixes.length) {
    let size = 0
    let to = from
    for (; to < prefixes.length; to++) {
      const prefix = prefixes[to]
      const length = prefix === undefined ? 0 : getNlriLength(prefix)
      if (size + length > availableOctets && to > from) break
      size += length
    }
    yield { prefixes: prefixes.slice(from, to), size }
    from = to
  }
}
