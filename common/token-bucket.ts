/** A rate limit that gains one token per `refillMs`, and holds at most `burst`. Times are monotonic. */
export class TokenBucket {
  readonly #burst: number
  readonly #refillMs: number
  /** Tokens accumulate from this time on. */
  #emptyMs: number

  /** The bucket starts full, unless `emptyMs` says when it was empty. */
  constructor(burst: number, refillMs: number, emptyMs = -Infinity) {
    this.#burst = burst
    this.#refillMs = refillMs
    this.#emptyMs = emptyMs
  }

  /** Returns the time from which the bucket holds this many tokens. */
  readyMs(tokens = 1): number {
    return this.#emptyMs + tokens * this.#refillMs
  }

  /** Takes one token. Returns false if there is none. */
  take(nowMs: number): boolean {
    if (nowMs < this.readyMs()) return false
    this.#emptyMs = Math.max(this.#emptyMs, nowMs - this.#burst * this.#refillMs) + this.#refillMs
    return true
  }
}
