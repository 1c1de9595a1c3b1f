/** The number of nodes that monitor each node on a segment. */
export const heartbeatMonitorsPerNode = 3
/** The interval between heartbeat pings to a peer. With three pings and three acks each time, a node sends 48 frames a second. */
export const heartbeatIntervalMs = 125
/** The refill rate of the token bucket for heartbeat frames. The size of the bucket is `maxHeartbeatBurstFrames`. */
export const heartbeatFramesPerSecond = 57
export const maxHeartbeatBurstFrames = 12
/** The minimum timeout for a heartbeat ack. The actual timeout adapts to the measured round-trip time. */
export const minHeartbeatAckTimeoutMs = 15
/** The minimum number of unanswered pings before a peer is declared down because of a timeout. */
export const minMissedPingsForFailure = 6
/** The extra wait before a silent peer is declared down, so that a speaker that pauses for up to 300 ms causes no failover. */
export const speakerPauseToleranceMs = 310
/** The additional wait before a silent node that has never been seen on the segment counts as failed. */
export const peerDiscoveryGraceMs = 600
/** If a timer fires later than this, this node assumes that its own process was paused. */
export const processPauseThresholdMs = 100
/**
 * The longest time for which this node keeps answering for an address that it has lost, by its new role in the election. The
 * `standby` timeout is longer, because the new owner may be a speaker that is still starting.
 */
export const addressHandOverTimeoutMs = { standby: 10_000, "handing-over": 2000 } as const
/**
 * How long a standby node may answer ARP and NDP for a failed speaker without sending gratuitous announcements. Gossip normally
 * confirms the failure sooner. If it does not, the speaker is probably still running and will react to an announcement.
 */
export const maxUnannouncedTakeoverMs = 10_000
/** Time in which gossip normally resolves a disagreement about the election. */
export const gossipConvergenceMs = 1000
/** The minimum time between two defences of an address against a host outside the cluster (DEFEND_INTERVAL, RFC 5227 §1.1). */
export const addressDefendIntervalMs = 10_000
