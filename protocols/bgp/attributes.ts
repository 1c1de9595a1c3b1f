import { type Ip, ipFromBytes, ipToBytes } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { type AsPath, decodeAsPath, encodeAsPath } from "./as-path.ts"
import {
  sortCommunities,
  type BgpCommunities,
  decodeExtCommunities,
  decodeLargeCommunities,
  encodeExtCommunities,
  encodeLargeCommunities,
} from "./communities.ts"
import {
  decodeMpReach,
  decodeMpUnreach,
  encodeMpReach,
  encodeMpUnreach,
  decodeMpFamily,
  type MpReach,
  type MpUnreach,
} from "./mp-nlri.ts"
import { asTrans } from "./iana.ts"
import { concatBytes, encodeUint16, encodeUint32, toDataView } from "./writer.ts"

/** The value of the ORIGIN attribute (RFC 4271 §5.1.1). */
export type BgpOrigin = "igp" | "egp" | "incomplete"

/** The path attributes of an UPDATE (RFC 4271 §5). */
export interface PathAttributes extends BgpCommunities {
  readonly origin?: BgpOrigin
  readonly asPath?: AsPath
  readonly nextHop?: Ip
  readonly multiExitDisc?: number
  readonly localPref?: number
  readonly atomicAggregate?: true
  readonly aggregator?: AggregatorAttribute
  readonly mpReach?: MpReach
  readonly mpUnreach?: MpUnreach
  /** The AS4_PATH attribute. It is used only with a peer that does not support 4-octet AS numbers (RFC 6793). */
  readonly as4Path?: AsPath
  /** The attributes that this codec does not recognize, with their raw values. */
  readonly unknown?: readonly UnknownAttribute[]
}

interface AggregatorAttribute {
  readonly asn: number
  readonly identifier: Ip
}

export interface UnknownAttribute {
  readonly flags: number
  readonly code: number
  readonly value: Uint8Array
}

/** The negotiated capabilities that affect attribute encoding. */
export interface AttributeContext {
  /** True if both sides advertised support for 4-octet AS numbers (RFC 6793). */
  readonly fourOctet: boolean
}

export const OPTIONAL = 0x80
export const TRANSITIVE = 0x40
export const PARTIAL = 0x20
export const EXTENDED_LENGTH = 0x10

/** The codec of one attribute, and the handling of a malformed value (RFC 7606 §7). */
export interface AttributeCodec<T> {
  readonly code: number
  readonly flags: number
  /** How a malformed value is handled. `reset` ends the session, because the NLRI cannot be located (RFC 7606 §7.11). */
  readonly malformed: "withdraw" | "discard" | "reset"
  /** Returns false to treat the attribute as unknown, for example because its address family is unsupported. Default: true. */
  readonly isSupported?: (bytes: Uint8Array) => boolean
  encode(value: T, context: AttributeContext): Uint8Array
  decode(bytes: Uint8Array, context: AttributeContext): Result<T, string>
}

type Known = Required<Omit<PathAttributes, "unknown">>

/** The codecs of the supported path attributes. `decodeAttributes` checks for wrong flags and duplicates. */
export const attributeCodecs: { readonly [K in keyof Known]: AttributeCodec<Known[K]> } = {
  origin: {
    code: 1,
    flags: TRANSITIVE,
    malformed: "withdraw",
    encode: (origin) => Uint8Array.of(origins.indexOf(origin)),
    decode(bytes) {
      if (bytes.length !== 1) return rejectLength(1, bytes)
      const origin = origins[bytes[0] ?? 0]
      return origin === undefined ? err(`unknown origin ${bytes[0]}`) : ok(origin)
    },
  },
  asPath: {
    code: 2,
    flags: TRANSITIVE,
    malformed: "withdraw",
    encode: (path, { fourOctet }) => encodeAsPath(path, fourOctet),
    decode: (bytes, { fourOctet }) => decodeAsPath(bytes, fourOctet),
  },
  nextHop: {
    code: 3,
    flags: TRANSITIVE,
    malformed: "withdraw",
    encode: ipToBytes,
    decode: decodeIpv4,
  },
  multiExitDisc: {
    code: 4,
    flags: OPTIONAL,
    malformed: "withdraw",
    encode: encodeUint32,
    decode: decodeUint32,
  },
  localPref: {
    code: 5,
    flags: TRANSITIVE,
    malformed: "withdraw",
    encode: encodeUint32,
    decode: decodeUint32,
  },
  atomicAggregate: {
    code: 6,
    flags: TRANSITIVE,
    malformed: "discard",
    encode: () => new Uint8Array(0),
    decode: (bytes) => (bytes.length === 0 ? ok(true) : rejectLength(0, bytes)),
  },
  aggregator: {
    code: 7,
    flags: OPTIONAL | TRANSITIVE,
    malformed: "discard",
    encode: ({ asn, identifier }, { fourOctet }) =>
      concatBytes([fourOctet ? encodeUint32(asn) : encodeUint16(asn > 0xffff ? asTrans : asn), ipToBytes(identifier)]),
    decode(bytes, { fourOctet }) {
      const width = fourOctet ? 4 : 2
      if (bytes.length !== width + 4) return rejectLength(width + 4, bytes)
      const identifier = decodeIpv4(bytes.subarray(width))
      if (!identifier.ok) return identifier
      const view = toDataView(bytes)
      return ok({ asn: fourOctet ? view.getUint32(0) : view.getUint16(0), identifier: identifier.value })
    },
  },
  communities: {
    code: 8,
    flags: OPTIONAL | TRANSITIVE,
    malformed: "withdraw",
    encode: (communities) => concatBytes(sortCommunities(communities).map(encodeUint32)),
    decode(bytes) {
      if (bytes.length === 0 || bytes.length % 4 !== 0)
        return err(`the communities attribute has ${bytes.length} octets, which is not a positive multiple of 4`)
      const view = toDataView(bytes)
      return ok(sortCommunities(Array.from({ length: bytes.length / 4 }, (_, i) => view.getUint32(i * 4))))
    },
  },
  mpReach: {
    code: 14,
    flags: OPTIONAL,
    malformed: "reset",
    isSupported: (bytes) => decodeMpFamily(bytes) !== undefined || bytes.length < 3,
    encode: encodeMpReach,
    decode: decodeMpReach,
  },
  mpUnreach: {
    code: 15,
    flags: OPTIONAL,
    malformed: "reset",
    isSupported: (bytes) => decodeMpFamily(bytes) !== undefined || bytes.length < 3,
    encode: encodeMpUnreach,
    decode: decodeMpUnreach,
  },
  extendedCommunities: {
    code: 16,
    flags: OPTIONAL | TRANSITIVE,
    malformed: "withdraw",
    encode: encodeExtCommunities,
    decode: decodeExtCommunities,
  },
  largeCommunities: {
    code: 32,
    flags: OPTIONAL | TRANSITIVE,
    malformed: "withdraw",
    encode: encodeLargeCommunities,
    decode: decodeLargeCommunities,
  },
  as4Path: {
    code: 17,
    flags: OPTIONAL | TRANSITIVE,
    malformed: "discard",
    encode: (path) => encodeAsPath(path, true),
    decode: (bytes) => decodeAsPath(bytes, true),
  },
}

const origins: readonly BgpOrigin[] = ["igp", "egp", "incomplete"]

const rejectLength = (need: number, bytes: Uint8Array): { ok: false; error: string } =>
  err(`length ${bytes.length}, want ${need}`)

function decodeUint32(bytes: Uint8Array): Result<number, string> {
  return bytes.length === 4 ? ok(toDataView(bytes).getUint32(0)) : rejectLength(4, bytes)
}

function decodeIpv4(bytes: Uint8Array): Result<Ip, string> {
  const ip = bytes.length === 4 ? ipFromBytes(bytes) : undefined
  return ip === undefined ? rejectLength(4, bytes) : ok(ip)
}

/**
 * Encodes attributes in ascending order of type code (RFC 4271 §4.3), with MP_REACH_NLRI and MP_UNREACH_NLRI first (RFC 7606
 * §5.1). A value of more than 255 octets uses the Extended Length flag.
 */
export function encodeAttributes(attributes: PathAttributes, context: AttributeContext): Uint8Array {
  const parts: { readonly code: number; readonly bytes: Uint8Array }[] = []
  const add = <T>(codec: AttributeCodec<T>, value: T | undefined): void => {
    if (value !== undefined) {
      parts.push({
        code: codec.code,
        bytes: prependAttributeHeader(codec.flags, codec.code, codec.encode(value, context)),
      })
    }
  }
  for (const name of Object.keys(attributeCodecs) as (keyof Known)[]) {
    add(attributeCodecs[name] as AttributeCodec<unknown>, attributes[name])
  }
  for (const { flags, code, value } of attributes.unknown ?? []) {
    parts.push({ code, bytes: prependAttributeHeader(flags, code, value) })
  }
  return concatBytes(parts.sort((a, b) => getSortRank(a.code) - getSortRank(b.code)).map(({ bytes }) => bytes))
}

const getSortRank = (code: number): number => (code === 14 || code === 15 ? code - 15 : code)

export function prependAttributeHeader(flags: number, code: number, value: Uint8Array): Uint8Array {
  return value.length > 255
    ? concatBytes([Uint8Array.of(flags | EXTENDED_LENGTH, code), encodeUint16(value.length), value])
    : concatBytes([Uint8Array.of(flags & ~EXTENDED_LENGTH, code, value.length), value])
}
