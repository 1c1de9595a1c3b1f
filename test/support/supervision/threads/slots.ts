/** The numbers that a test shares with its workers, as indexes into an `Int32Array`. */
export const slot = {
  /** Counts the workers that have begun to load. */
  workers: 0,
  /** The workers wait until the test sets this to 1. */
  mayStart: 1,
  /** Counts the workers that were given up, and still created an environment. */
  lateStarts: 2,
  /** 1 once the first worker is about to exit. */
  hasExited: 3,
} as const

export const createSlots = (): Int32Array =>
  new Int32Array(new SharedArrayBuffer(Object.keys(slot).length * Int32Array.BYTES_PER_ELEMENT))
