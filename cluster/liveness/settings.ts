/** How many other speakers on the same layer 2 network send heartbeat pings to each speaker, to detect its failure. */
export const numberOfSpeakersMonitoringEachNode = 3
/** The heartbeat ping interval. A node pings three speakers and acks the pings of three, so it sends 48 frames a second. */
export const layer2HeartbeatIntervalMs = 125
/** The refill rate of the token bucket for heartbeat frames. The size of the bucket is `heartbeatRateLimitBurstFrames`. */
export const maxHeartbeatFramesPerSecond = 57
export const heartbeatRateLimitBurstFrames = 12
/** The minimum timeout for a heartbeat ack. The actual timeout adapts to the measured round-trip time. */
export const minHeartbeatAckTimeoutMs = 15
/** The minimum number of unanswered heartbeat pings before another speaker is declared down because of a timeout. */
export const minMissedHeartbeatsToDeclareNodeDown = 6
/**
 * Extends the heartbeat failure timeout, so that a speaker process can stall for about 300 ms without causing a failover.
 * The extension does not apply if a TCP probe shows that the speaker has crashed or that its node is unreachable.
 */
export const maxSpeakerStallWithoutFailoverMs = 310
/** Extends the heartbeat timeout for a node from which no heartbeat has ever arrived on this layer 2 segment. */
export const extraTimeoutForFirstHeartbeatMs = 600
/** If a timer is late by more than this, the speaker assumes that its own process was paused. */
export const processPauseDetectionThresholdMs = 100
/**
 * A node that loses the election for an address keeps answering ARP and NDP until the new node answers, for at most
 * this long. The limit is generous, because the new node's speaker may still be starting.
 */
export const ipHandOverTimeoutAfterLostElectionMs = 10_000
/**
 * A node that can no longer be elected, for example because it is being drained, keeps answering ARP and NDP until the
 * new node answers, for at most this long.
 */
export const ipHandOverTimeoutForIneligibleNodeMs = 2000
/**
 * If a speaker fails but its node still forwards traffic, the next node postpones its gratuitous ARP and NDP for at
 * most this long. Announcing would move clients to the next node and break their open connections.
 */
export const maxGratuitousArpDelayAfterFailoverMs = 10_000
/** Time in which gossip normally resolves a disagreement about the election. */
export const expectedGossipConvergenceMs = 1000
/** The minimum time between two defences of an address against a host outside the cluster (DEFEND_INTERVAL, RFC 5227 §1.1). */
export const minIntervalBetweenDefensiveArpsMs = 10_000
