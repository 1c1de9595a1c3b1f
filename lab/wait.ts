import { UserError } from "../common/user-error.ts"
import { setTimeout } from "node:timers/promises"

/** Asks until there is an answer, other than undefined and false; past the limit an error that says what was waited for. */
export async function until<T>(
  what: string,
  limitMs: number,
  ask: () => Promise<T | undefined | false>,
  everyMs = 50,
): Promise<T> {
  const end = performance.now() + limitMs
  for (;;) {
    const answer = await ask()
    if (answer !== undefined && answer !== false) return answer
    if (performance.now() > end) throw new UserError(`waited ${(limitMs / 1000).toFixed(0)} s in vain for ${what}`)
    await setTimeout(everyMs)
  }
}

/** What the work gives; a complaint as soon as the signal says to stop. The work is not told. */
export async function unlessStopped<T>(stopped: AbortSignal | undefined, work: Promise<T>): Promise<T> {
  if (stopped === undefined) return work
  const heard = new AbortController()
  const interrupted = new Promise<never>((_, reject) => {
    const stop = () => reject(new UserError("interrupted"))
    if (stopped.aborted) stop()
    stopped.addEventListener("abort", stop, { signal: heard.signal })
  })
  try {
    return await Promise.race([work, interrupted])
  } finally {
    heard.abort()
  }
}
