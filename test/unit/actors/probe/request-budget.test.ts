import { setImmediate } from "node:timers/promises"
import test from "ava"
import { ProbeRateLimiter } from "../../../../actors/probe/request-budget.ts"

test("probes send four requests a second, and fail instead of waiting more than 15 seconds", async (t) => {
  const timers: { readonly atMs: number; readonly run: () => unknown }[] = []
  let nowMs = 0
  const budget = new ProbeRateLimiter({
    after(delayMs, run) {
      timers.push({ atMs: nowMs + delayMs, run })
      return () => undefined
    },
  })
  const sentAtMs = Array.from({ length: 64 }, () => budget.acquire().then(() => nowMs))
  await t.throwsAsync(budget.acquire(), { message: /probe queue is full/ })
  for (const timer of timers) {
    nowMs = timer.atMs
    timer.run()
    await setImmediate()
  }
  t.deepEqual(
    await Promise.all(sentAtMs),
    sentAtMs.map((_, i) => 1_000 * Math.floor(i / 4)),
  )
})
