/** The first byte of a message, as defined in `net.go` of hashicorp/memberlist. */
export const memberlistMessageType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  hasCrc: 12,
  error: 13,
  label: 244,
} as const

/** The codes for a member's state in a push/pull message, which carries a node's full member list. */
export const nodeState = { alive: 0, suspect: 1, dead: 2, left: 3 } as const

/** The six version bytes that a MetalLB speaker sends in gossip. memberlist 0.5.1 crashes if it receives fewer. */
export const memberlistVersionBytes: Uint8Array = Uint8Array.of(
  1, // The oldest supported version of the memberlist protocol.
  5, // The newest supported version of the memberlist protocol.
  2, // The version of the memberlist protocol in use.
  0, // The oldest supported version of an application protocol on top of memberlist. MetalLB sets none, so it is 0.
  0, // The newest supported version of an application protocol on top of memberlist. MetalLB sets none, so it is 0.
  0, // The current version of an application protocol on top of memberlist. MetalLB sets none, so it is 0.
)

/** The size limits of gossip messages. */
export const memberlistLimits = {
  /** The maximum number of gossip messages that one compound message can bundle. The number is stored in one byte. */
  compoundParts: 255,
  metaBytes: 512,
  /** Maximum length of a node name, as in Kubernetes. */
  nameLength: 253,
  /** Maximum size of a datagram. */
  packetBytes: 65_536,
  /** The maximum total size in bytes of the messages in one gossip datagram, after decompression. */
  packetInflatedBytes: 1 << 20,
  /** The maximum number of messages in one gossip datagram, far above normal use. Nested and invalid messages count too. */
  packetMessages: 1024,
  /** The maximum depth to which compound and compressed gossip messages may be nested. Normal senders use two levels. */
  packetDepth: 6,
  /** The maximum size in bytes of a gossip message over TCP, as in memberlist. */
  streamBytes: 20 << 20,
} as const

/** The maximum number of members in the gossip cluster. Kubernetes supports 5000 nodes. */
export const maxRingSize = 8192

/** The size limits of a gossip message that is received over TCP. */
export interface StreamLimits {
  /** The maximum size of the message in bytes. It applies both before and after decompression. */
  readonly bytes: number
  /** The maximum number of members in a push/pull message, which carries a node's full member list. */
  readonly nodes: number
}

/** Returns the size limits of a gossip message over TCP. They grow with the number of known nodes. */
export const computeStreamLimits = (knownNodes: number): StreamLimits => ({
  // Allow 2 KiB per node: its member list entry takes up to 850 bytes, and LZW compression can add 50% to that.
  bytes: Math.min(memberlistLimits.streamBytes, (128 << 10) + (knownNodes << 11)),
  nodes: 1024 + 2 * knownNodes,
})
