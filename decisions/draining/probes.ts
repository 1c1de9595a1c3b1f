import type { Peer } from "./segment.ts"

/** What the probes to one peer have shown. A probe takes the way of a passed packet, and the peer's kernel returns it. */
export interface ProbeRecord {
  /** True while packets may be passed to the peer. */
  readonly isReachable: boolean
  /** The probes in a row that have not come back. Unlike a time, a count does not grow while this node is paused. */
  readonly misses: number
  readonly checkedMs: number
}

/** How long a probe may take. It is also the shortest interval. */
export const probeTimeoutMs = 100
/** The interval after a miss. */
export const probeIntervalMs = 500
/** The interval of the rounds, and of the probes to a node that may get packets soon. */
export const roundMs = 1_800
/** The interval of all other probes. Intrusion detection reports each. */
export const restIntervalMs = 7 * roundMs
/** How long a move, a passed packet or a silent node keeps the probes frequent. */
export const busyMs = 30_000
/** The kernel gives the age of an answer in ticks of up to 10 ms, and timers are not exact. */
export const slackMs = 20
/**
 * The misses after which a peer gets no more packets. For a node that is up, that takes 4 to 5.8 s: longer than a pause, and
 * shorter than the 6.2 s at which a client's fifth retransmission asks for its reset.
 */
const maxMisses = { up: 9, leaving: 2, down: 0 }
/** A new peer needs a moment to learn this node's MACs from gossip. */
const firstProbes = 10

export const newRecord: ProbeRecord = { isReachable: false, misses: 0, checkedMs: Number.NEGATIVE_INFINITY }

/** Returns true while it is too early to say whether the peer returns probes. */
export const isUndecided = ({ isReachable, misses }: ProbeRecord): boolean => !isReachable && misses < firstProbes

/**
 * Returns the time until the next probe to a peer, which may be negative.
 * @param isNeeded True if the peer is a hop of an address that this node announces, or soon may.
 */
export function getProbeDelayMs(
  peer: Peer,
  record: ProbeRecord,
  isNeeded: boolean,
  isBusy: boolean,
  nowMs: number,
): number {
  const isUrgent = isUndecided(record) || (peer.state === "leaving" && record.isReachable && isNeeded)
  if (isUrgent) return record.checkedMs - nowMs
  const isInDoubt = isNeeded && record.isReachable && record.misses > 0
  if (isInDoubt) return record.checkedMs + probeIntervalMs - probeTimeoutMs - slackMs - nowMs
  return getNextMultiple(record.checkedMs, isNeeded && isBusy ? roundMs : restIntervalMs) - nowMs
}

/** Returns the first multiple of the interval after a time. Work that is due at such times shares one round. */
export const getNextMultiple = (afterMs: number, intervalMs: number): number =>
  (Math.floor(afterMs / intervalMs) + 1) * intervalMs

/** Records the result of a probe. A late answer to an earlier probe counts too. Without any answer, its age is infinite. */
export function checkProbe(peer: Peer, record: ProbeRecord, answeredAgoMs: number, nowMs: number): ProbeRecord {
  if (nowMs - answeredAgoMs > record.checkedMs - slackMs) return { isReachable: true, misses: 0, checkedMs: nowMs }
  const misses = record.misses + 1
  return { isReachable: record.isReachable && misses < maxMisses[peer.state], misses, checkedMs: nowMs }
}
