/** The number of nodes that monitor each node on a segment. */
export const monitorsPerNode = 3
/**
 * The time between two pings from a monitoring node. Three pings and three acks per interval make 48 frames a second.
 */
export const heartbeatIntervalMs = 125
/** Rate and size of the token bucket for heartbeat frames. Their sum is the most that a node sends in any second. */
export const heartbeatFramesPerSecond = 57
export const heartbeatBurstFrames = 12
/** Lower bound of the ack timeout, which follows the measured round trip. */
export const minAckTimeoutMs = 15
/** Number of unanswered pings that any timeout verdict requires. */
export const minMissedPings = 6
/**
 * The additional wait before a silent node whose kernel may still run counts as failed. A pause of 300 ms can end 65 ms
 * late on a busy machine.
 */
export const pauseToleranceMs = 310
/** The additional wait before a silent node that has never been seen on the segment counts as failed. */
export const peerDiscoveryMs = 600
/** The maximum lateness of a timer. One that fires later shows that this node was paused itself. */
export const maxTimerLagMs = 100
/** Maximum duration of a hand-over, by this node's new role. A better candidate that has just started needs longer. */
export const handOverTimeoutMs = { standby: 10_000, "handing-over": 2000 } as const
/**
 * The longest time for which a standby answers without announcing. Gossip finds a failed speaker sooner. If it has not,
 * the heartbeats are probably filtered, and an announcement makes the owner show itself.
 */
export const maxUnannouncedMs = 10_000
/** Time in which gossip normally resolves a disagreement about the election. */
export const gossipConvergenceMs = 1000
/** DEFEND_INTERVAL of RFC 5227 §1.1. */
export const defendIntervalMs = 10_000
