import type { Time } from "../../../../kubernetes/client/connection/time.ts"

/** Creates a manually advanced clock. */
export function clock() {
  let nowMs = 0
  const timers = new Set<{ atMs: number; run: () => void }>()
  /** The delays of all timers that were set. */
  const delays = new Set<number>()

  const time: Time = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    random: () => 0.5,
    after(delayMs, run) {
      const timer = { atMs: nowMs + delayMs, run }
      delays.add(delayMs)
      timers.add(timer)
      return () => void timers.delete(timer)
    },
  }

  const nextIteration = () => new Promise((resolve) => setImmediate(resolve))
  return {
    time,
    delays,
    flush: nextIteration,
    pass: async (ms: number) => {
      for (const endMs = nowMs + ms; nowMs < endMs; nowMs = Math.min(nowMs + 50, endMs)) {
        for (const timer of timers)
          if (timer.atMs <= nowMs) {
            timers.delete(timer)
            timer.run()
          }
        await nextIteration()
      }
    },
  }
}
