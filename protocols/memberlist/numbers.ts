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

/** State of a node in a push/pull entry. */
export const memberlistNodeState = { alive: 0, suspect: 1, dead: 2, left: 3 } as const

/**
 * The six version bytes that every MetalLB speaker sends: the minimum, maximum and current version of the memberlist protocol,
 * then of the application's protocol. Troupe always sends these, because fewer than six bytes crash memberlist 0.5.1.
 */
export const memberlistVersionBytes: Uint8Array = Uint8Array.of(1, 5, 2, 0, 0, 0)

/** The size limits of gossip messages. */
export const memberlistLimits = {
  /** Maximum number of messages in a compound message, whose count is one byte. */
  compoundParts: 255,
  metaBytes: 512,
  /** Maximum length of a node name, as in Kubernetes. */
  nameLength: 253,
  /** Maximum size of a datagram. */
  packetBytes: 65_536,
  /** Maximum decompressed size of all parts of a packet. */
  packetInflatedBytes: 1 << 20,
  /** Maximum number of messages in a packet, including nested and invalid ones. A packet of 1400 bytes holds about 40. */
  packetMessages: 1024,
  /** Maximum nesting of compound and compressed messages. Real nodes nest two levels deep. */
  packetDepth: 6,
  /** Maximum size of a stream, as in memberlist. */
  streamBytes: 20 << 20,
} as const

/** The maximum number of members in the gossip cluster. Kubernetes supports 5000 nodes. */
export const maxGossipMembers = 8192

/** The size limits of a gossip message that is received over TCP. */
export interface GossipStreamLimits {
  /** The maximum size of the message in bytes. It applies both before and after decompression. */
  readonly bytes: number
  /** Maximum number of entries in a push/pull. */
  readonly nodes: number
}

/**
 * Returns the size limits of a gossip TCP stream for a cluster of this size. One member's entry takes 85 to 850 bytes, and
 * compression can enlarge it by 50%. A fixed allowance covers members that this node does not know yet.
 */
export const computeGossipStreamLimits = (knownNodes: number): GossipStreamLimits => ({
  bytes: Math.min(memberlistLimits.streamBytes, (128 << 10) + (knownNodes << 11)),
  nodes: 1024 + 2 * knownNodes,
})
