/** Silences with fewer rounds of pings between them are one series. After an outage or a stall, all pings are answered. */
const seriesRounds = 6
/** After the first silence of a series, a verdict takes as long as gossip's. Each further one doubles that. */
export const firstPatienceMs = 6000
const maxPatienceMs = 20_000
/** A speaker is gone once it has sent nothing for this many times its longest gap. */
const gapsPerVerdict = 4

/** The recent losses on the path to one speaker. Where most frames are lost, each verdict would move the addresses twice. */
export class LossyPath {
  /** When its last heartbeat of any kind arrived. */
  seenMs = -Infinity
  #silences = 0
  /** A silence that begins later starts a new series. */
  #endMs = -Infinity
  #longestGapMs = 0

  onFrame(nowMs: number): void {
    this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.seenMs)
    this.seenMs = nowMs
  }

  /** Records a silence in which pings or their acks were lost. */
  add(sinceMs: number, nowMs: number, roundMs: number): void {
    if (sinceMs >= this.#endMs) this.#silences = this.#longestGapMs = 0
    this.#silences++
    this.#endMs = nowMs + seriesRounds * roundMs
  }

  /** Returns the detection time for a silence that has begun at `sinceMs`. */
  extend(detectionMs: number, sinceMs: number, nowMs: number): number {
    const isGone = nowMs - this.seenMs >= Math.max(detectionMs, gapsPerVerdict * this.#longestGapMs)
    if (isGone || sinceMs >= this.#endMs) return detectionMs
    return Math.max(detectionMs, Math.min(maxPatienceMs, firstPatienceMs * 2 ** (this.#silences - 1)))
  }
}
