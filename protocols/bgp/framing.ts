import type { ProtocolError } from "./notification.ts"
import { checkHeader, bgpHeaderLength } from "./packet.ts"
import { concatBytes } from "./writer.ts"

export interface FramingResult {
  /** The complete messages, including their headers. They share memory with the input. */
  readonly messages: readonly Uint8Array[]
  /** The incomplete start of the next message. Pass it to the next call. */
  readonly rest: Uint8Array
  /** The error in a message header, if any. The rest of the stream cannot be parsed after it. */
  readonly error?: ProtocolError
}

/**
 * Splits a byte stream into messages (RFC 4271 §4.1, §6.1). An invalid header is rejected as soon as its 19 octets have arrived.
 */
export function takeFrames(buffered: Uint8Array, chunk: Uint8Array): FramingResult {
  const bytes = buffered.length === 0 ? chunk : concatBytes([buffered, chunk])
  const messages: Uint8Array[] = []
  let at = 0
  while (bytes.length - at >= bgpHeaderLength) {
    const length = checkHeader(bytes.subarray(at, at + bgpHeaderLength))
    if (!length.ok) return { messages, rest: new Uint8Array(0), error: length.error }
    if (bytes.length - at < length.value) break
    messages.push(bytes.subarray(at, at + length.value))
    at += length.value
  }
  // Copy the remainder, so that it does not keep a large receive buffer alive.
  return { messages, rest: bytes.slice(at) }
}

/** Splits a TCP byte stream into BGP messages, and buffers an incomplete one. It takes linear time even for one-byte chunks. */
export class FrameReader {
  #waiting = new Uint8Array(0)
  #length = 0
  /** Number of octets needed to complete the next header or message. */
  #need = bgpHeaderLength

  push(chunk: Uint8Array): Omit<FramingResult, "rest"> {
    const length = this.#length + chunk.length
    if (length < this.#need) {
      this.#keep(chunk, length)
      return { messages: [] }
    }
    const { rest, ...frames } = takeFrames(this.#waiting.subarray(0, this.#length), chunk)
    this.#waiting = new Uint8Array(rest)
    this.#length = rest.length
    const header = rest.length < bgpHeaderLength ? undefined : checkHeader(rest.subarray(0, bgpHeaderLength))
    this.#need = header?.ok === true ? header.value : bgpHeaderLength
    return frames
  }

  #keep(chunk: Uint8Array, length: number): void {
    if (length > this.#waiting.length) {
      const larger = new Uint8Array(Math.min(this.#need, 2 * length))
      larger.set(this.#waiting.subarray(0, this.#length))
      this.#waiting = larger
    }
    this.#waiting.set(chunk, this.#length)
    this.#length = length
  }
}
