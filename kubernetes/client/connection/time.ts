/** Clocks, timers and randomness, which tests can replace. */
export interface ApiClientClock {
  /** Milliseconds since 1970, for Kubernetes timestamps. */
  wallMs(): number
  /** Milliseconds on a monotonic clock. */
  monotonicMs(): number
  /** Calls `run` after the delay. Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void
  /** Returns a uniformly distributed number in [0, 1). */
  random(): number
}

/** The system's clocks, timers and random numbers. */
export const systemClock: ApiClientClock = {
  wallMs: Date.now,
  monotonicMs: () => performance.now(),
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return () => clearTimeout(timer)
  },
  random: Math.random,
}

/** Resolves after the delay, or at once when the signal aborts. */
export function sleep(time: ApiClientClock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    const finish = () => {
      cancel()
      signal.removeEventListener("abort", finish)
      resolve()
    }
    const cancel = time.after(delayMs, finish)
    signal.addEventListener("abort", finish)
  })
}

/** Waits for `work`, and returns undefined if it takes longer than `timeoutMs`. The work is not cancelled. */
export async function waitWithTimeout<T>(
  time: ApiClientClock,
  timeoutMs: number,
  work: Promise<T>,
): Promise<T | undefined> {
  const timeout = Promise.withResolvers<undefined>()
  const cancel = time.after(timeoutMs, () => timeout.resolve(undefined))
  return Promise.race([work, timeout.promise]).finally(cancel)
}

/** Returns the delay before a retry. It is 0.25 s for retry 0 and doubles each time up to `capMs`, with ±20% jitter. */
export function computeBackoffMs(retryIndex: number, random: number, capMs = 30_000): number {
  return Math.min(250 * 2 ** retryIndex, capMs) * (0.8 + 0.4 * random)
}

/** Formats Unix milliseconds as `metav1.MicroTime`. */
export const formatMicroTimestamp = (wallMs: number): string => new Date(wallMs).toISOString().replace("Z", "000Z")
