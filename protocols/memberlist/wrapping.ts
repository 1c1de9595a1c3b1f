import { crc32 } from "node:zlib"
import { err, ok, type Result } from "../../common/result.ts"
import { type LzwError, lzwCompress, lzwDecompress } from "./lzw.ts"
import { type MsgpackError, MsgpackReader } from "./msgpack.ts"
import { MsgpackWriter } from "./msgpack-writer.ts"
import { memberlistMessageType } from "./numbers.ts"
import { bytesField, defineStruct, uint8Field } from "./struct.ts"

export type EnvelopeError =
  | MsgpackError
  | LzwError
  | { readonly kind: "compound-truncated"; readonly actual: number }
  | { readonly kind: "bad-checksum"; readonly expected: number; readonly actual: number }
  | { readonly kind: "unknown-compression"; readonly algorithm: number }
  | { readonly kind: "inflates-to-nothing" }
  | { readonly kind: "bad-label-header" }

/**
 * Bundles gossip messages into one compound message: the number of messages, their lengths, then the messages. A single message
 * is returned unchanged.
 */
export function encodeCompound(messages: readonly Uint8Array[]): Uint8Array {
  const [only] = messages
  if (only && messages.length === 1) return only
  const writer = new MsgpackWriter()
  writer.byte(memberlistMessageType.compound)
  writer.byte(messages.length)
  for (const message of messages) writer.u16(message.length)
  for (const message of messages) writer.bytes(message)
  return writer.finish()
}

/** A decoded bundle of gossip messages: the complete messages, and the number of messages that were cut off. */
export interface CompoundMessage {
  readonly parts: readonly Uint8Array[]
  readonly truncated: number
}
export function decodeCompound(bytes: Uint8Array): Result<CompoundMessage, EnvelopeError> {
  const count = bytes[1]
  if (count === undefined || bytes.length < 2 + 2 * count)
    return err({ kind: "compound-truncated", actual: bytes.length })
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const parts: Uint8Array[] = []
  let at = 2 + 2 * count
  for (let i = 0; i < count; i++) {
    const end = at + view.getUint16(2 + 2 * i)
    if (end > bytes.length) break
    parts.push(bytes.subarray(at, end))
    at = end
  }
  return ok({ parts, truncated: count - parts.length })
}

const compressed = defineStruct("compress", { Algo: uint8Field, Buf: bytesField })
const LZW = 0

export function encodeCompressed(message: Uint8Array): Uint8Array {
  const writer = new MsgpackWriter()
  writer.byte(memberlistMessageType.compress)
  compressed.write(writer, { algo: LZW, buf: lzwCompress(message) })
  return writer.finish()
}

export function decodeCompressed(bytes: Uint8Array, limit: number): Result<Uint8Array, EnvelopeError> {
  const reader = new MsgpackReader(bytes, 1)
  const { algo, buf } = compressed.read(reader)
  if (reader.error) return err(reader.error)
  if (algo !== LZW) return err({ kind: "unknown-compression", algorithm: algo })
  const plain = lzwDecompress(buf ?? new Uint8Array(), limit)
  if (!plain.ok) return plain
  return plain.value.length > 0 ? plain : err({ kind: "inflates-to-nothing" })
}

/** Prepends a CRC-32 (IEEE 802.3) to the message. */
export function encodeWithChecksum(message: Uint8Array): Uint8Array {
  const writer = new MsgpackWriter()
  writer.byte(memberlistMessageType.hasCrc)
  writer.u32(crc32(message))
  writer.bytes(message)
  return writer.finish()
}

/** Verifies the CRC-32 of a gossip message and removes it. A message without a checksum is returned unchanged. */
export function decodeWithChecksum(bytes: Uint8Array): Result<Uint8Array, EnvelopeError> {
  if (bytes[0] !== memberlistMessageType.hasCrc || bytes.length < 5) return ok(bytes)
  const actual = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getUint32(1)
  const message = bytes.subarray(5)
  const expected = crc32(message)
  return actual === expected ? ok(message) : err({ kind: "bad-checksum", expected, actual })
}

/**
 * Encodes the header that carries the gossip label (memberlist's cluster name) of at most 255 bytes. An empty label has no
 * header.
 */
export function encodeLabel(label: Uint8Array): Uint8Array {
  if (label.length === 0) return label
  return Buffer.concat([Uint8Array.of(memberlistMessageType.label, label.length), label])
}

/**
 * Returns the length of the header that carries the gossip label (memberlist's cluster name). Returns 0 if there is no such
 * header, and undefined if more bytes are needed.
 */
export function readLabelHeaderLength(bytes: Uint8Array): Result<number | undefined, EnvelopeError> {
  if (bytes[0] !== memberlistMessageType.label) return ok(bytes.length === 0 ? undefined : 0)
  const length = bytes[1]
  if (length === 0) return err({ kind: "bad-label-header" })
  return ok(length === undefined || bytes.length < 2 + length ? undefined : 2 + length)
}
