import { UserError } from "../common/user-error.ts"
import { setTimeout } from "node:timers/promises"

/**
 * Polls until the result is neither undefined nor false. `description` is for the timeout error, as in "waiting for a route".
 * @throws {UserError} after `limitMs`.
 */
export async function pollUntil<T>(
  description: string,
  limitMs: number,
  poll: () => Promise<T | undefined | false>,
  everyMs = 50,
): Promise<T> {
  const end = performance.now() + limitMs
  for (;;) {
    const result = await poll()
    if (result !== undefined && result !== false) return result
    if (performance.now() > end) throw new UserError(`timed out after ${(limitMs / 1000).toFixed(0)} s ${description}`)
    await setTimeout(everyMs)
  }
}

/**
 * Returns the result of `work`.
 * @throws {UserError} as soon as `stopped` aborts. The work itself is not canceled.
 */
export async function abortable<T>(stopped: AbortSignal | undefined, work: Promise<T>): Promise<T> {
  if (stopped === undefined) return work
  const settled = new AbortController()
  const interrupted = new Promise<never>((_, reject) => {
    const stop = () => reject(new UserError("interrupted"))
    if (stopped.aborted) stop()
    stopped.addEventListener("abort", stop, { signal: settled.signal })
  })
  try {
    return await Promise.race([work, interrupted])
  } finally {
    settled.abort()
  }
}
