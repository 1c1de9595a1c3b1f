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
/** The time added to the heartbeat timeout, so that a briefly stalled speaker process does not cause a failover. */
export const maxSpeakerStallWithoutFailoverMs = 310
/**
 * The extra time to wait for another speaker's very first heartbeat on an interface, before declaring that speaker
 * down.
 */
export const extraTimeoutForFirstHeartbeatMs = 600
/** If a timer is late by more than this, the speaker assumes that its own process was paused. */
export const processPauseDetectionThresholdMs = 100
/**
 * A node that loses the election for an address keeps answering ARP and NDP until the new node answers, for at most
 * this long. The limit is generous, because the new node's speaker may still be starting.
 */
export const ipHandoverTimeoutAfterLostElectionMs = 10_000
/** How long a node that can no longer be elected, as in a drain, answers ARP and NDP while it waits for a successor. */
export const ipHandoverTimeoutForIneligibleNodeMs = 2000
/**
 * The longest delay of gratuitous ARP or NDP after a speaker fails on a node that stays up.
 * Meanwhile, clients keep using that node, so their connections survive.
 */
export const maxGratuitousArpDelayAfterFailoverMs = 10_000
/** The time that gossip normally needs until all speakers agree on which node announces an address. */
export const expectedGossipConvergenceMs = 1000
/** The minimum time between two defences of an address against a host outside the cluster (DEFEND_INTERVAL, RFC 5227 §1.1). */
export const minIntervalBetweenDefensiveArpsMs = 10_000
