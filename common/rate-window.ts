/** Counts the events of the last second. Unlike a token bucket, it can enforce a limit for every one-second window. */
export class RateWindow {
  readonly #timesMs: number[] = []

  /** Records `count` events and returns true, unless that would exceed `limit` events within one second. */
  tryAdd(nowMs: number, limit: number, count = 1): boolean {
    while (this.#timesMs.length > 0 && nowMs - (this.#timesMs[0] ?? nowMs) >= 1000) this.#timesMs.shift()
    if (this.#timesMs.length + count > limit) return false
    for (let i = 0; i < count; i++) this.#timesMs.push(nowMs)
    return true
  }
}
