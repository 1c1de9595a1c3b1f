export interface Clock {
  /** Returns monotonic time in fractional milliseconds, from an arbitrary origin. */
  monotonicMs(): number
  /** Returns Unix time in milliseconds. Use it for timestamps, never for durations. */
  wallMs(): number
}

export const systemClock: Clock = { monotonicMs: () => performance.now(), wallMs: () => Date.now() }
