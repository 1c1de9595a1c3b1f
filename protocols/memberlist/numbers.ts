/** First byte of a message. hashicorp/memberlist has no registry: its `net.go` is the list. */
export const messageType = {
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
export const nodeState = { alive: 0, suspect: 1, dead: 2, left: 3 } as const

/**
 * Version bytes: lowest, highest and present protocol version, then the same for the application's. Every MetalLB
 * speaker sends exactly these. A list shorter than six bytes crashes memberlist 0.5.1, so nothing else is ever sent.
 */
export const versionBytes: Uint8Array = Uint8Array.of(1, 5, 2, 0, 0, 0)

export const limits = {
  /** Messages in one compound: its count is one byte. */
  compoundParts: 255,
  metaBytes: 512,
  /** Characters of a node's name: a Kubernetes node has no longer one. */
  nameLength: 253,
  /** Largest datagram there is. */
  packetBytes: 65_536,
  /** Maximum decompressed size of all parts of a packet. */
  packetInflatedBytes: 1 << 20,
  /** Messages of one packet, nested ones counted, bad ones too. A packet of 1400 bytes holds about 40. */
  packetMessages: 1024,
  /** Compound in compressed in compound …: real nodes nest two deep. */
  packetDepth: 6,
  /** Maximum size of a stream, as in memberlist. */
  streamBytes: 20 << 20,
} as const

/** Maximum number of members. Kubernetes supports 5000 nodes. */
export const maxRingSize = 8192

/** The size limits of one stream. */
export interface StreamLimits {
  /** Applies both before and after decompression. */
  readonly bytes: number
  /** Entries of a push/pull. */
  readonly nodes: number
}

/**
 * Returns stream limits that scale with the cluster. A push/pull entry takes 85 to 850 bytes, and up to 50% more after
 * compression. The constant part allows for unknown members.
 */
export const streamLimits = (knownNodes: number): StreamLimits => ({
  bytes: Math.min(limits.streamBytes, (128 << 10) + (knownNodes << 11)),
  nodes: 1024 + 2 * knownNodes,
})
