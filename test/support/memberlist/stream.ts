import type { GossipTcpMessage } from "../../../protocols/memberlist/message.ts"
import { compressStream, sealStream, type StreamEncodingOptions } from "../../../protocols/memberlist/stream.ts"

/** Encodes a message as it appears on a gossip stream. */
export const encodeStream = (
  message: GossipTcpMessage,
  options: StreamEncodingOptions & { readonly shouldCompress: boolean },
): Uint8Array => sealStream(compressStream(message, options.shouldCompress), options)
