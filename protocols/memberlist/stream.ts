import { err, ok, type Result } from "../../common/result.ts"
import { decrypt, type EncryptionError, encrypt, getEncryptedLength, type EncryptionParameters } from "./encryption.ts"
import {
  decodeGossipTcpMessage,
  encodeGossipTcpMessage,
  type MessageError,
  initialPushPullProgress,
  type GossipTcpMessage,
} from "./message.ts"
import { MsgpackWriter } from "./msgpack-writer.ts"
import { maxRingSize, memberlistMessageType, type StreamLimits, computeStreamLimits } from "./numbers.ts"
import type { PacketSecurity } from "./packet.ts"
import {
  decodeCompressed,
  encodeCompressed,
  encodeLabel,
  readLabelHeaderLength,
  type EnvelopeError,
} from "./wrapping.ts"

/** The direction of a message on a gossip TCP connection, which carries at most one request and one reply. */
export type StreamDirection = "request" | "reply"

export interface StreamEncodingOptions {
  readonly direction: StreamDirection
  readonly label: Uint8Array
  readonly encryption?: EncryptionParameters | undefined
}

export type StreamDecodeError =
  | MessageError
  | EnvelopeError
  | EncryptionError
  | { readonly kind: "wrong-label" }
  | { readonly kind: "encrypted-unexpectedly" }
  | { readonly kind: "not-encrypted" }
  /** The message arrived in too many small TCP chunks. Parsing it again after each chunk would take too much CPU time. */
  | { readonly kind: "too-many-pieces" }

/**
 * Encodes a gossip message for TCP, and optionally compresses it. This is separate from encryption, so that callers can cache the
 * result.
 */
export function compressStream(message: GossipTcpMessage, shouldCompress: boolean): Uint8Array {
  const plain = encodeGossipTcpMessage(message)
  return shouldCompress ? encodeCompressed(plain) : plain
}

/** Encrypts an encoded gossip message if `options` has a key. Prefixes a request with the label (memberlist's cluster name). */
export function sealStream(packed: Uint8Array, options: StreamEncodingOptions): Uint8Array {
  const { direction, label, encryption } = options
  const header = direction === "request" ? encodeLabel(label) : new Uint8Array()
  if (!encryption) return Buffer.concat([header, packed])
  const frame = encodeFrameHeader(getEncryptedLength(packed.length, encryption.version))
  // As in memberlist, the frame header and the cluster name (`label`) are AES-GCM's additional authenticated data.
  return Buffer.concat([header, frame, encrypt(packed, encryption, Buffer.concat([frame, label]))])
}

function encodeFrameHeader(length: number): Uint8Array {
  const writer = new MsgpackWriter()
  writer.byte(memberlistMessageType.encrypt)
  writer.u32(length)
  return writer.finish()
}

/** Returns the error text to send to the other node before closing a gossip connection, or undefined if none is to be sent. */
export const formatErrorReply = (error: StreamDecodeError): string | undefined => errorReplies[error.kind]

const decompressionFailed = "the gossip message cannot be decompressed"
const decryptionFailed = "the gossip message cannot be decrypted"
const errorReplies: Partial<Record<StreamDecodeError["kind"], string>> = {
  "encrypted-unexpectedly": "the gossip message is encrypted, but this node has no encryption key",
  "not-encrypted": "the gossip message is not encrypted, but this node requires encryption",
  "no-key-fits": "none of this node's keys can decrypt the gossip message",
  "lzw-bad-code": decompressionFailed,
  "lzw-truncated": decompressionFailed,
  "inflates-too-far": decompressionFailed,
  "inflates-to-nothing": decompressionFailed,
  "unknown-compression": decompressionFailed,
  "too-long": decryptionFailed,
  "ciphertext-too-short": decryptionFailed,
  "unknown-encryption-version": decryptionFailed,
  "bad-padding": decryptionFailed,
}

/**
 * Limits the CPU time for a gossip message that arrives in TCP chunks, each of which can cause bytes to be reparsed.
 * The decoder rejects the message once it has parsed about this many times as many bytes as it has received.
 * Normal traffic stays within half of this limit.
 */
const maxReparseFactor = 4
/**
 * The number of bytes that the decoder may always parse for one gossip message, on top of its size-based limit.
 * A message that arrives in tiny TCP chunks is parsed many times. This allowance lets a small message pass anyway.
 */
const reparseAllowanceBytes = 64 << 10
/** The room for the label and encryption headers, in bytes. It is added to the size limit of a gossip message over TCP. */
const headerBytes = 1024

/** Decodes one gossip message from a TCP stream that arrives in chunks of any size. Never throws. */
export class StreamDecoder {
  readonly #security: PacketSecurity
  readonly #direction: StreamDirection
  readonly #limits: StreamLimits
  readonly #progress = initialPushPullProgress()
  #buffer = new Uint8Array()
  #length = 0
  /** The number of bytes that must be buffered before decoding is tried again. */
  #need = 1
  #parsedBytes = 0

  constructor(
    security: PacketSecurity,
    direction: StreamDirection,
    limits: StreamLimits = computeStreamLimits(maxRingSize),
  ) {
    this.#security = security
    this.#direction = direction
    this.#limits = limits
  }

  /** True once the first bytes of the gossip message have arrived. */
  get hasStarted(): boolean {
    return this.#length > 0
  }

  /** The size in bytes of the buffer that holds the partly received gossip message. */
  get heldBytes(): number {
    return this.#buffer.length
  }

  /**
   * Adds received bytes. Returns the message or an error, or undefined if more bytes are needed. Do not call it after a result.
   */
  push(chunk: Uint8Array): Result<GossipTcpMessage, StreamDecodeError> | undefined {
    const result = this.#add(chunk) ?? this.#read()
    if (result !== undefined) this.#buffer = new Uint8Array()
    return result
  }

  #add(chunk: Uint8Array): { ok: false; error: StreamDecodeError } | undefined {
    const length = this.#length + chunk.length
    if (length > this.#limits.bytes + headerBytes) return this.#rejectLength(length)
    if (length > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(length, 2 * this.#buffer.length))
      larger.set(this.#buffer.subarray(0, this.#length))
      this.#buffer = larger
    }
    this.#buffer.set(chunk, this.#length)
    this.#length = length
    return undefined
  }

  #read(): Result<GossipTcpMessage, StreamDecodeError> | undefined {
    if (this.#length < this.#need) return undefined
    this.#parsedBytes += this.#length - this.#progress.offset
    // An incomplete message is parsed again when more data arrives.
    // Reject a sender that wastes CPU time with tiny chunks.
    if (this.#parsedBytes > reparseAllowanceBytes + maxReparseFactor * this.#length)
      return err({ kind: "too-many-pieces" })
    const result = this.#decode(this.#buffer.subarray(0, this.#length))
    return result ?? (this.#need > this.#limits.bytes + headerBytes ? this.#rejectLength(this.#need) : undefined)
  }

  #rejectLength(actual: number): { ok: false; error: StreamDecodeError } {
    return err({ kind: "too-long", actual, limit: this.#limits.bytes })
  }

  #decode(bytes: Uint8Array): Result<GossipTcpMessage, StreamDecodeError> | undefined {
    const { label, keys, acceptsPlaintext } = this.#security
    const header = this.#direction === "request" ? readLabelHeaderLength(bytes) : ok(0)
    if (!header.ok) return header
    if (header.value === undefined) return undefined
    if (this.#direction === "request") {
      const actual = header.value > 0 ? bytes.subarray(2, header.value) : bytes.subarray(0, 0)
      if (Buffer.compare(actual, label) !== 0) return err({ kind: "wrong-label" })
    }
    const body = bytes.subarray(header.value)
    if (body.length === 0) return undefined
    if (body[0] === memberlistMessageType.encrypt) return this.#decrypt(body, header.value)
    if (keys.length > 0 && !acceptsPlaintext) return err({ kind: "not-encrypted" })
    const message = this.#inflate(body)
    if (message.ok || message.error.kind !== "truncated") return message
    // The gossip message is incomplete. Wait until the header and the bytes that the decoder needs have arrived.
    this.#need = header.value + message.error.need
    return undefined
  }

  #decrypt(body: Uint8Array, headerLength: number): Result<GossipTcpMessage, StreamDecodeError> | undefined {
    const { label, keys, onKeyMatched } = this.#security
    if (keys.length === 0) return err({ kind: "encrypted-unexpectedly" })
    if (body.length < 5) return undefined
    const length = new DataView(body.buffer, body.byteOffset).getUint32(1)
    if (length > this.#limits.bytes) return this.#rejectLength(length)
    this.#need = headerLength + 5 + length
    if (body.length < 5 + length) return undefined
    const additional = Buffer.concat([body.subarray(0, 5), label])
    const plain = decrypt(body.subarray(5, 5 + length), keys, additional, onKeyMatched)
    return plain.ok ? this.#inflate(plain.value) : plain
  }

  /** Decompresses a gossip message if needed, and decodes it. A `truncated` error tells the caller to wait for more bytes. */
  #inflate(body: Uint8Array): Result<GossipTcpMessage, StreamDecodeError> {
    if (body[0] !== memberlistMessageType.compress) return decodeGossipTcpMessage(body, this.#limits, this.#progress)
    const plain = decodeCompressed(body, this.#limits.bytes)
    if (!plain.ok) return plain
    const message = decodeGossipTcpMessage(plain.value, this.#limits)
    return message.ok || message.error.kind !== "truncated" ? message : err({ kind: "lzw-truncated" })
  }
}
