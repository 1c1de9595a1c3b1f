/** How many other speakers on the same layer 2 network send heartbeat pings to each speaker, to detect its failure. */
export const monitorsPerNode = 3
/** The heartbeat ping interval. A node pings three speakers and acks the pings of three, so it sends 48 frames a second. */
export const heartbeatIntervalMs = 125
/** The refill rate of the token bucket for heartbeat frames. The size of the bucket is `heartbeatBurstFrames`. */
export const heartbeatFramesPerSecond = 57
export const heartbeatBurstFrames = 12
/** The minimum timeout for a heartbeat ack. The actual timeout adapts to the measured round-trip time. */
export const minAckTimeoutMs = 15
/** The minimum number of unanswered heartbeat pings before another speaker is declared down because of a timeout. */
export const minMissedPings = 6
/** The time added to the heartbeat timeout, so that a briefly stalled speaker process does not cause a failover. */
export const pauseToleranceMs = 310
/**
 * The extra time to wait for another speaker's very first heartbeat on an interface, before declaring that speaker
 * down.
 */
export const peerDiscoveryMs = 600
/** If a timer is late by more than this, the speaker assumes that its own process was paused. */
export const maxTimerLagMs = 100
/**
 * A node that loses the election for an address keeps answering ARP and NDP until the new node answers, for at most
 * this long. The limit is generous, because the new node's speaker may still be starting.
 */
export const handoverTimeoutMs = 10_000
/** How long a node that can no longer be elected, as in a drain, answers ARP and NDP while it waits for a successor. */
export const ineligibleHandoverMs = 2000
/**
 * The longest delay of gratuitous ARP or NDP after a speaker fails on a node that stays up.
 * Meanwhile, clients keep using that node, so their connections survive.
 */
export const maxUnannouncedMs = 10_000
/** The time that gossip normally needs until all speakers agree on which node announces an address. */
export const gossipConvergenceMs = 1000
/** The minimum time between two defences of an address against a host outside the cluster (DEFEND_INTERVAL, RFC 5227 §1.1). */
export const defendIntervalMs = 10_000
