import type { Backoff } from "../../../common/backoff.ts"
import { type Clock, systemClock } from "../../../common/clock.ts"

/** The client's clock, timers and randomness, which tests can replace. */
export interface Time extends Clock {
  /** Calls `run` after the delay. Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void
  /** Returns a uniformly distributed number in [0, 1). */
  random(): number
}

/** The system's clocks, timers and random numbers. */
export const systemTime: Time = {
  ...systemClock,
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return () => clearTimeout(timer)
  },
  random: Math.random,
}

/** Resolves after the delay, or at once when the signal aborts. */
export function sleep(time: Time, delayMs: number, signal: AbortSignal): Promise<void> {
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
export async function waitWithTimeout<T>(time: Time, timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  const timeout = Promise.withResolvers<undefined>()
  const cancel = time.after(timeoutMs, () => timeout.resolve(undefined))
  return Promise.race([work, timeout.promise]).finally(cancel)
}

/** The delays between retries of a request. */
export const apiBackoff: Backoff = { minMs: 250, maxMs: 30_000, jitter: 0.2 }

/** The delays for a request on which clients may wait. They let it succeed within 15 s of the API server's recovery. */
export const urgentBackoff: Backoff = { ...apiBackoff, maxMs: 12_000 }

/** Formats Unix milliseconds as `metav1.MicroTime`. */
export const formatMicroTimestamp = (wallMs: number): string => new Date(wallMs).toISOString().replace("Z", "000Z")
