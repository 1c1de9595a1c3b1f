/** A delay that starts at `minMs` and doubles with each retry, up to `maxMs`. */
export interface Backoff {
  readonly minMs: number
  readonly maxMs: number
  /** The largest random deviation, as a fraction: 0.2 means ±20%. It applies after `maxMs`. */
  readonly jitter?: number
}

/** Returns the delay before a retry, counted from 0. `random` is uniform in [0, 1), and is needed only with jitter. */
export const computeBackoffMs = ({ minMs, maxMs, jitter = 0 }: Backoff, retry: number, random = 0.5): number =>
  Math.min(maxMs, minMs * 2 ** Math.min(retry, 64)) * (1 + jitter * (2 * random - 1))
