/** The default of `--detection-time`. Snapshots and live migrations stop a virtual machine for up to a second. */
export const defaultDetectionMs = 1500
export const minDetectionMs = 100
export const maxDetectionMs = 60_000
/** The default of `--restart-time`. */
export const defaultRestartMs = 60_000

/** How many speakers ping each speaker. */
export const monitorsPerNode = 3
/** With the shortest interval, pings and acks take 48 frames a second. */
export const minPingIntervalMs = 125
export const getPingIntervalMs = (detectionMs: number): number =>
  Math.min(1000, Math.max(minPingIntervalMs, detectionMs / 10))
/** The token bucket for heartbeat frames. */
export const heartbeatFramesPerSecond = 57
export const heartbeatBurstFrames = 12
export const minAckTimeoutMs = 15
/** The age after which a heartbeat is no evidence. */
export const maxAgeMs = 2000
/** A timer that is later than this shows that the process was paused. */
export const maxTimerLagMs = 100
/** The time in which the speakers of a segment find each other. */
export const discoveryMs = 600
/** The interval between the announcements of a burst, as in MetalLB. */
export const burstIntervalMs = 1100
/** The minimum interval between two bursts for an address. */
export const burstMs = 3000
/** How long a node keeps answering for an address that it has lost, if it cannot hear its successor take over. */
export const handoverTimeoutMs = 10_000
/** The time that gossip normally needs to reach all speakers. */
export const gossipConvergenceMs = 1000
/** DEFEND_INTERVAL of RFC 5227 §1.1. */
export const defendIntervalMs = 10_000
