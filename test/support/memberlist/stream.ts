import type { GossipTcpMessage } from "../../../protocols/memberlist/message.ts"
import {
  encodeAndCompressGossipTcpMessage,
  encryptAndFrameGossipTcpMessage,
  type GossipStreamEncodingOptions,
} from "../../../protocols/memberlist/stream.ts"

/** Encodes a message as it appears on a gossip stream. */
export const encodeStream = (
  message: GossipTcpMessage,
  options: GossipStreamEncodingOptions & { readonly shouldCompress: boolean },
): Uint8Array =>
  encryptAndFrameGossipTcpMessage(encodeAndCompressGossipTcpMessage(message, options.shouldCompress), options)
