import { setTimeout as sleep } from "node:timers/promises"
import type { ExecutionContext } from "ava"

/**
 * Polls until `check` returns neither undefined nor false, and returns that value.
 * @param details For the error: what is awaited, or a function that describes the last state.
 * @throws {Error} after `limitMs`. The default is generous, for slow machines. Pass less if a fallback timer would also
 * meet the condition within a minute.
 */
export async function until<T>(
  check: () => T | Promise<T>,
  details: string | (() => string) = check.toString(),
  limitMs = 60_000,
): Promise<Exclude<T, undefined | false>> {
  const endMs = performance.now() + limitMs
  for (;;) {
    const startMs = performance.now()
    const value = await check()
    if (value !== undefined && value !== false) return value as Exclude<T, undefined | false>
    if (startMs > endMs)
      throw new Error(`timed out after ${limitMs} ms: ${typeof details === "string" ? details : details()}`)
    // A slow check, such as one that starts a process, must leave the CPU to the code under test.
    await sleep(performance.now() - startMs > 1 ? 20 : 5)
  }
}

/**
 * Repeats `assertions` until all pass, and returns their result. They must use the `t` that they are given, and change nothing.
 * An exception counts as a failed assertion. After `limitMs`, the test ends with the last failure.
 */
export async function eventually<T>(
  t: ExecutionContext,
  assertions: (t: ExecutionContext) => T | Promise<T>,
  limitMs = 60_000,
): Promise<T> {
  const endMs = performance.now() + limitMs
  for (;;) {
    const isLast = performance.now() > endMs
    let result: T | undefined
    const attempt = await t.try(async (t) => {
      result = await assertions(t)
    })
    if (attempt.passed || isLast) {
      attempt.commit()
      // Unlike an assertion, `commit` lets a failed test go on.
      t.true(attempt.passed)
      return result as T
    }
    attempt.discard()
    await sleep(50)
  }
}
