import { ok, type Result } from "../../common/result.ts"
import { mergeAs4Path } from "./as-path.ts"
import {
  type AttributeContext,
  attributeCodecs,
  EXTENDED_LENGTH,
  OPTIONAL,
  PARTIAL,
  type PathAttributes,
  type AttributeCodec,
  TRANSITIVE,
  type UnknownAttribute,
} from "./attributes.ts"
import { errorCode, updateSubcode } from "./iana.ts"
import { type ProtocolError, type ProtocolFailure, toProtocolFailure } from "./notification.ts"
import { toDataView } from "./writer.ts"

/** An error that does not reset the session (RFC 7606 §2): attribute discard or treat-as-withdraw. */
export interface AttributeError {
  readonly code: number
  readonly treatment: "discard" | "withdraw"
  readonly reason: string
}

interface Decoded {
  readonly attributes: PathAttributes
  readonly errors: readonly AttributeError[]
}

interface Raw {
  readonly flags: number
  readonly code: number
  readonly value: Uint8Array
  /** The raw attribute with its header, for the data of a NOTIFICATION. */
  readonly whole: Uint8Array
}

type Name = keyof typeof attributeCodecs
const byCode: ReadonlyMap<number, Name> = new Map(
  (Object.keys(attributeCodecs) as Name[]).map((name) => [attributeCodecs[name].code, name]),
)

/**
 * The type codes of MP_REACH_NLRI and MP_UNREACH_NLRI. If an UPDATE has one of them twice, the session is reset (RFC 7606 §3).
 */
const onceOnly: ReadonlySet<number> = new Set([14, 15])

/**
 * Decodes the path attributes of an UPDATE. Fails only for errors that must reset the session. Other errors are returned
 * together with the decoded attributes.
 */
export function decodeAttributes(bytes: Uint8Array, context: AttributeContext): Result<Decoded, ProtocolError> {
  const found: Record<string, unknown> = {}
  const unknown: UnknownAttribute[] = []
  const errors: AttributeError[] = []
  const seen = new Set<number>()

  for (const raw of splitAttributes(bytes, errors)) {
    if (seen.has(raw.code)) {
      if (onceOnly.has(raw.code)) return rejectAttributeList(`path attribute ${raw.code} appears twice`)
      errors.push({ code: raw.code, treatment: "discard", reason: `path attribute ${raw.code} is repeated` })
      continue
    }
    seen.add(raw.code)

    const name = byCode.get(raw.code)
    if (name === undefined || attributeCodecs[name].isSupported?.(raw.value) === false) {
      // An unrecognized well-known attribute resets the session (RFC 4271 §6.3). RFC 7606 does not change that.
      if ((raw.flags & OPTIONAL) === 0) return rejectUnrecognized(raw)
      unknown.push({ flags: raw.flags, code: raw.code, value: raw.value.slice() })
      continue
    }

    const codec = attributeCodecs[name] as AttributeCodec<unknown>
    const hasWrongFlags = ((raw.flags ^ codec.flags) & (OPTIONAL | TRANSITIVE)) !== 0
    const value = codec.decode(raw.value, context)
    if (!value.ok && codec.malformed === "reset") return rejectMalformed(raw, value.error)
    if (value.ok && (!hasWrongFlags || codec.malformed === "reset")) found[name] = value.value

    // Wrong flags cause treat-as-withdraw for any attribute (RFC 7606 §3 (c)).
    if (hasWrongFlags) {
      errors.push({
        code: raw.code,
        treatment: "withdraw",
        reason: `path attribute ${raw.code} has invalid flags 0x${raw.flags.toString(16)}`,
      })
    } else if (!value.ok && codec.malformed !== "reset") {
      errors.push({ code: raw.code, treatment: codec.malformed, reason: value.error })
    }
  }

  if (unknown.length > 0) found["unknown"] = unknown
  return ok({ attributes: joinAsPaths(found, context), errors })
}

/** Splits the path attributes without decoding them. A length error causes treat-as-withdraw (RFC 7606 §4). */
function* splitAttributes(bytes: Uint8Array, errors: AttributeError[]): Generator<Raw> {
  const view = toDataView(bytes)
  let at = 0
  while (at < bytes.length) {
    const flags = view.getUint8(at)
    const header = (flags & EXTENDED_LENGTH) === 0 ? 3 : 4
    if (bytes.length - at < header) {
      errors.push({ code: 0, treatment: "withdraw", reason: "the last path attribute has a truncated header" })
      return
    }

    const code = view.getUint8(at + 1)
    const length = header === 3 ? view.getUint8(at + 2) : view.getUint16(at + 2)
    if (length > bytes.length - at - header) {
      errors.push({
        code,
        treatment: "withdraw",
        reason: `path attribute ${code} declares ${length} octets, but fewer remain`,
      })
      return
    }

    const end = at + header + length
    yield {
      flags: flags & (OPTIONAL | TRANSITIVE | PARTIAL),
      code,
      value: bytes.subarray(at + header, end),
      whole: bytes.subarray(at, end),
    }
    at = end
  }
}

/** Merges AS4_PATH into AS_PATH, but only for a peer without 4-octet AS support (RFC 6793 §4.2.3, §6). */
function joinAsPaths({ as4Path, ...attributes }: PathAttributes, { fourOctet }: AttributeContext): PathAttributes {
  if (as4Path === undefined || fourOctet || attributes.asPath === undefined) return attributes
  return { ...attributes, asPath: mergeAs4Path(attributes.asPath, as4Path) }
}

const rejectAttributeList = (reason: string): ProtocolFailure =>
  toProtocolFailure(errorCode.update, updateSubcode.malformedAttributeList, reason)

/** Builds the error for a malformed attribute. This error resets the session (RFC 4271 §6.3, RFC 7606 §7.11). */
const rejectMalformed = (raw: Raw, reason: string): ProtocolFailure =>
  toProtocolFailure(
    errorCode.update,
    updateSubcode.optionalAttribute,
    `attribute ${raw.code}: ${reason}`,
    raw.whole.slice(),
  )

const rejectUnrecognized = (raw: Raw): ProtocolFailure =>
  toProtocolFailure(
    errorCode.update,
    updateSubcode.unrecognizedWellKnown,
    `the UPDATE has an unrecognized well-known attribute of type ${raw.code}`,
    raw.whole.slice(),
  )
