/**
 * Limits for all inbound gossip TCP connections together. When a limit is reached, an old connection is closed, so that idle
 * connections cannot lock members out.
 */
export const inboundStreamLimits = {
  /** The maximum number of concurrent inbound gossip TCP connections, as in memberlist. */
  streams: 128,
  /**
   * The maximum number of gossip TCP connections from one address. A node needs one or two, but nodes behind NAT share an
   * address.
   */
  streamsPerAddress: 16,
  /** The maximum buffered bytes of incomplete gossip requests and unread replies. A list of 5000 members takes 3 MiB. */
  bytes: 32 << 20,
} as const

export interface StreamUsage {
  readonly address: string
  readonly heldBytes: number
}

/**
 * Selects the inbound gossip connection to close when a limit is reached: the oldest one from the IP address with the
 * highest usage.
 */
export function selectEviction<G extends StreamUsage>(
  /** The inbound gossip connections, oldest first. */
  streams: readonly G[],
  getUsage: (stream: G) => number,
  isMemberAddress: (address: string) => boolean,
): G | undefined {
  const weights = new Map<string, number>()
  for (const stream of streams) weights.set(stream.address, (weights.get(stream.address) ?? 0) + getUsage(stream))
  const nonMembers = [...weights].filter(([address]) => !isMemberAddress(address))
  // Disconnect unknown hosts before gossip members.
  const candidates = nonMembers.some(([, weight]) => weight > 0) ? nonMembers : [...weights]
  const [heaviest] = candidates.reduce((max, entry) => (entry[1] > max[1] ? entry : max), ["", 0])
  return streams.find((stream) => stream.address === heaviest && getUsage(stream) > 0)
}
