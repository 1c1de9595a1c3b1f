/** The settings of the gossip protocol. They correspond to memberlist's configuration, with units added to the names. */
export interface SwimSettings {
  /** The interval between probes. Each probe checks one member. */
  readonly probeIntervalMs: number
  /** How long this node waits for a gossip member to answer a ping before it asks other members to ping that member. */
  readonly probeTimeoutMs: number
  /** Number of members that relay an indirect ping. */
  readonly indirectChecks: number
  readonly disableTcpPings: boolean
  /**
   * Scales how long gossip waits before it declares an unresponsive (suspected) node dead. For N nodes, the wait is at least
   * suspicionMult · max(1, log₁₀ N) · probeInterval, and at most suspicionMaxTimeoutMult times that.
   */
  readonly suspicionMult: number
  readonly suspicionMaxTimeoutMult: number
  /** The maximum factor by which a node lengthens its gossip probe interval when it appears to be slow or cut off itself. */
  readonly awarenessMaxMultiplier: number
  readonly gossipIntervalMs: number
  readonly gossipNodes: number
  /** How long gossip is still sent to a dead node. Afterwards, the node is removed from the member list. */
  readonly gossipToTheDeadMs: number
  /** The multiplier for retransmissions. A broadcast is sent retransmitMult · ⌈log₁₀(N + 1)⌉ times for N nodes. */
  readonly retransmitMult: number
  /** The interval between periodic full state exchanges (push/pull) with a random member. 0 disables them. */
  readonly pushPullIntervalMs: number
  readonly tcpTimeoutMs: number
  /** Gossip messages are bundled into UDP packets of up to this size. It corresponds to memberlist's `UDPBufferSize`. */
  readonly udpBufferBytes: number
  readonly enableCompression: boolean
  /** If true, unencrypted messages are rejected while a key is set. */
  readonly gossipVerifyIncoming: boolean
  /** If true, outgoing messages are encrypted while a key is set. */
  readonly gossipVerifyOutgoing: boolean
}

/** Selects one of memberlist's default timing profiles. */
export type SwimProfileName = "lan" | "wan" | "local"

const lan: SwimSettings = {
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  disableTcpPings: false,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  awarenessMaxMultiplier: 8,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToTheDeadMs: 30_000,
  retransmitMult: 4,
  pushPullIntervalMs: 30_000,
  tcpTimeoutMs: 10_000,
  udpBufferBytes: 1400,
  enableCompression: true,
  gossipVerifyIncoming: true,
  gossipVerifyOutgoing: true,
}

/** memberlist's profiles. MetalLB uses `lan`, or `wan` with `--ml-wan-config`. `local` is for a single machine. */
export const swimProfiles: Readonly<Record<SwimProfileName, SwimSettings>> = {
  lan,
  wan: {
    ...lan,
    probeIntervalMs: 5000,
    probeTimeoutMs: 3000,
    suspicionMult: 6,
    gossipIntervalMs: 500,
    gossipNodes: 4,
    gossipToTheDeadMs: 60_000,
    pushPullIntervalMs: 60_000,
    tcpTimeoutMs: 30_000,
  },
  local: {
    ...lan,
    probeTimeoutMs: 200,
    indirectChecks: 1,
    suspicionMult: 3,
    gossipIntervalMs: 100,
    gossipToTheDeadMs: 15_000,
    retransmitMult: 2,
    pushPullIntervalMs: 15_000,
    tcpTimeoutMs: 1000,
  },
}

/** Returns the gossip settings of a named profile. Partial settings override the `lan` profile, as in MetalLB. */
export function resolveSwimSettings(profile: SwimProfileName | Partial<SwimSettings>): SwimSettings {
  return typeof profile === "string" ? swimProfiles[profile] : { ...lan, ...profile }
}
