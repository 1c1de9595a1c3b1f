import { minAckTimeoutMs, minPingIntervalMs, monitorsPerNode } from "./settings.ts"

/** The unanswered pings after which a peer is silent. */
export const minMissedPings = 6

/** The times that apply to one suspect at one moment. */
export interface SuspectTiming {
  readonly nowMs: number
  /** How long to wait for one ack. */
  readonly timeoutMs: number
  /** How long the peer may be silent. */
  readonly detectionMs: number
  /** The interval between regular pings. */
  readonly intervalMs: number
  /** When the peer was last pinged. */
  readonly pingedMs: number
}

/** Another speaker cannot reach the peer either. */
interface Confirmation {
  readonly by: string
  readonly atMs: number
  /** That speaker has waited for the whole detection time. */
  readonly isFinal: boolean
}

const getRetryMs = (timeoutMs: number): number => Math.min(minPingIntervalMs, Math.max(minAckTimeoutMs, timeoutMs / 4))

/**
 * The evidence against a peer, from the first unanswered ping until an ack or the verdict.
 *
 *     first ping        silent                   detection time over        verdict
 *         ├─ quick retries ─┼───── regular pings ─────┼─ last chance: retries ─┤
 */
export class Suspicion {
  /** Moves forward when this node itself was paused or cut off. */
  sinceMs: number
  pings = 0
  /** When the detector has to look at the peer again. */
  dueMs: number
  /** When the detection time ran out. Infinity until then. */
  #expiredMs = Infinity
  /** The senders of alerts about the peer. An alert can be replayed, so they are asked again. */
  #monitors: readonly string[] = []
  #confirmation: Confirmation | undefined

  constructor(nowMs: number, timeoutMs: number) {
    this.sinceMs = nowMs
    this.dueMs = nowMs + timeoutMs
  }

  get isExpired(): boolean {
    return this.#expiredMs < Infinity
  }

  addMonitor(name: string): void {
    this.#monitors = [...this.#monitors, name].slice(-monitorsPerNode)
  }

  /** Returns the monitors in turn. With a random `offset`, not all nodes ask the same one. */
  pickMonitor(offset: number): string | undefined {
    if (this.#monitors.length === 0) return undefined
    return this.#monitors[(offset + this.pings) % this.#monitors.length]
  }

  confirm(confirmation: Confirmation): void {
    this.#confirmation = confirmation
    if (confirmation.isFinal || this.isExpired) this.dueMs = confirmation.atMs
  }

  /** Takes back the time in which this node itself was paused or cut off. */
  discount(lostMs: number, nowMs: number): void {
    this.sinceMs = Math.min(nowMs, this.sinceMs + lostMs)
    this.#expiredMs = Infinity
  }

  /** Returns true if the suspect counts as silent. */
  provesSilence({ nowMs, timeoutMs }: SuspectTiming): boolean {
    const waitedMs = nowMs - this.sinceMs
    if (this.#confirmation?.isFinal === true && waitedMs >= timeoutMs) return true
    // The first ping and the last one get a whole timeout.
    const neededMs = 2 * timeoutMs + (minMissedPings - 2) * getRetryMs(timeoutMs)
    return this.pings >= minMissedPings && waitedMs >= neededMs
  }

  /** Begins the last chance once the detection time has run out. */
  checkExpiry({ nowMs, detectionMs }: SuspectTiming): void {
    if (!this.isExpired && nowMs - this.sinceMs >= detectionMs) this.#expiredMs = nowMs
  }

  isLastChance(timing: SuspectTiming): boolean {
    return this.isExpired && !this.isOver(timing)
  }

  /** Returns true if the peer has missed its last chance. */
  isOver({ nowMs, timeoutMs, pingedMs }: SuspectTiming): boolean {
    return pingedMs >= this.#expiredMs && nowMs >= this.#expiredMs + 2 * timeoutMs
  }

  /** Returns a speaker that has just confirmed the silence, provided that it or this node has waited long enough. */
  findConfirmer(timing: SuspectTiming): string | undefined {
    if (this.#confirmation === undefined) return undefined
    const { by, atMs, isFinal } = this.#confirmation
    // An old confirmation would take the clients from a leader that only this node cannot reach.
    const isFresh = timing.nowMs - atMs <= 2 * timing.intervalMs
    return isFresh && (isFinal || this.isOver(timing)) ? by : undefined
  }

  /** Sets `dueMs`. A silent peer that lacks only a confirmation is looked at less often. */
  reschedule(timing: SuspectTiming, isSilent: boolean): void {
    const { nowMs, timeoutMs, detectionMs, intervalMs } = timing
    const isLongOver = isSilent && this.isOver(timing) && nowMs - this.#expiredMs >= 4 * timeoutMs
    this.dueMs = nowMs + (isLongOver ? intervalMs : getRetryMs(timeoutMs))
    if (nowMs - this.sinceMs < detectionMs) this.dueMs = Math.min(this.dueMs, this.sinceMs + detectionMs)
  }

  /** Returns false if the last ping is too recent for another. */
  mayRetry({ nowMs, timeoutMs, pingedMs }: SuspectTiming): boolean {
    return nowMs - pingedMs >= getRetryMs(timeoutMs)
  }
}
