import type { StreamMessage } from "../../../protocols/memberlist/message.ts"
import {
  encodeAndCompressStream,
  encryptAndLabelStream,
  type StreamEncodingOptions,
} from "../../../protocols/memberlist/stream.ts"

/** Encodes a message as it appears on a gossip stream. */
export const encodeStream = (
  message: StreamMessage,
  options: StreamEncodingOptions & { readonly shouldCompress: boolean },
): Uint8Array => encryptAndLabelStream(encodeAndCompressStream(message, options.shouldCompress), options)
