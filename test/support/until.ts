import { setTimeout as sleep } from "node:timers/promises"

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
