import { err, ok, type Result } from "../../common/result.ts"
import { decrypt, type EncryptionError, encrypt, type EncryptionParameters } from "./encryption.ts"
import { decodeMessage, type MessageError, type GossipUdpMessage } from "./message.ts"
import { memberlistLimits, memberlistMessageType } from "./numbers.ts"
import {
  decodeWithChecksum,
  decodeCompound,
  decodeCompressed,
  encodeWithChecksum,
  encodeCompressed,
  encodeLabel,
  readLabelHeaderLength,
  type EnvelopeError,
} from "./wrapping.ts"

/** The options for encoding a gossip datagram: its cluster name (`label`), compression, checksum and encryption. */
export interface PacketEncodingOptions {
  readonly label: Uint8Array
  readonly shouldCompress: boolean
  readonly hasChecksum: boolean
  readonly encryption?: EncryptionParameters | undefined
}

/** The label (memberlist's cluster name) that received gossip packets must have, and the keys that decrypt them. */
export interface PacketSecurity {
  readonly label: Uint8Array
  /** The decryption keys, which are tried in order. An empty list disables encryption. */
  readonly keys: readonly Uint8Array[]
  /** Called with the key that decrypted the message. */
  readonly onKeyMatched?: (key: Uint8Array) => void
  /** If true, unencrypted packets are accepted too. This allows enabling encryption in a running cluster. */
  readonly acceptsPlaintext?: boolean
}

export type PacketError =
  | MessageError
  | EnvelopeError
  | EncryptionError
  | { readonly kind: "wrong-label" }
  | { readonly kind: "nested-too-deep" }

export interface GossipPacket {
  readonly messages: readonly GossipUdpMessage[]
  /** The errors of those messages in the packet that could not be decoded. The packet's other messages are still valid. */
  readonly errors: readonly PacketError[]
}

/** Builds a datagram from an encoded gossip message. `options` selects compression, checksum, encryption and cluster label. */
export function encodePacket(message: Uint8Array, options: PacketEncodingOptions): Uint8Array {
  let bytes = message
  if (options.shouldCompress) {
    const compressed = encodeCompressed(message)
    if (compressed.length < message.length) bytes = compressed
  }
  if (options.hasChecksum) bytes = encodeWithChecksum(bytes)
  if (options.encryption) bytes = encrypt(bytes, options.encryption, options.label)
  return options.label.length > 0 ? Buffer.concat([encodeLabel(options.label), bytes]) : bytes
}

/** Decrypts, decompresses and decodes a datagram. Never throws. */
export function decodePacket(bytes: Uint8Array, security: PacketSecurity): Result<GossipPacket, PacketError> {
  const header = readLabelHeaderLength(bytes)
  if (!header.ok) return header
  if (header.value === undefined) return err({ kind: bytes.length === 0 ? "empty" : "bad-label-header" })
  const label = header.value > 0 ? bytes.subarray(2, header.value) : bytes.subarray(0, 0)
  if (Buffer.compare(label, security.label) !== 0) return err({ kind: "wrong-label" })

  let plain = bytes.subarray(header.value)
  // Nothing marks a gossip packet as encrypted, so try to decrypt it whenever keys are configured.
  if (security.keys.length > 0) {
    const opened = decrypt(plain, security.keys, security.label, security.onKeyMatched)
    if (opened.ok) plain = opened.value
    else if (!security.acceptsPlaintext) return opened
  }
  const checked = decodeWithChecksum(plain)
  if (!checked.ok) return checked

  const messages: GossipUdpMessage[] = []
  const errors: PacketError[] = []
  let inflatable: number = memberlistLimits.packetInflatedBytes
  const unwrap = (part: Uint8Array, depth: number): void => {
    if (messages.length + errors.length >= memberlistLimits.packetMessages) return
    if (depth > memberlistLimits.packetDepth) {
      errors.push({ kind: "nested-too-deep" })
    } else if (part[0] === memberlistMessageType.compound) {
      const compound = decodeCompound(part)
      if (!compound.ok) return void errors.push(compound.error)
      for (const inner of compound.value.parts) unwrap(inner, depth + 1)
      if (compound.value.truncated > 0) errors.push({ kind: "compound-truncated", actual: part.length })
    } else if (part[0] === memberlistMessageType.compress) {
      const inflated = decodeCompressed(part, inflatable)
      if (!inflated.ok) return void errors.push(inflated.error)
      inflatable -= inflated.value.length
      unwrap(inflated.value, depth + 1)
    } else {
      const message = decodeMessage(part)
      if (message.ok) messages.push(message.value)
      else errors.push(message.error)
    }
  }
  unwrap(checked.value, 1)
  const [error] = errors
  return error && messages.length === 0 ? err(error) : ok({ messages, errors })
}
