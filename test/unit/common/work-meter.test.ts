import test from "ava"
import { type Histogram, createWorkQueueMeter } from "../../../common/work-meter.ts"

function metered() {
  let nowMs = 1_000
  const pass = (ms: number) => {
    nowMs += ms
  }
  return { meter: createWorkQueueMeter(() => nowMs), pass }
}

/** Returns the counts of the non-empty buckets, by bound. */
const filled = ({ bounds, counts }: Histogram) =>
  Object.fromEntries(counts.flatMap((count, i) => (count === 0 ? [] : [[bounds[i] ?? "+Inf", count]])))

test("a key is queued once, and its wait counts from the first add", (t) => {
  const { meter, pass } = metered()
  for (const key of ["a", "a", "b"]) meter.add(key)
  pass(50)
  meter.add("a")
  t.like(meter.read(), { depth: 2, adds: 2, active: 0 })
  pass(450)
  meter.begin("a")
  t.like(meter.read(), { depth: 1, active: 1 })
  t.deepEqual(filled(meter.read().queueSeconds), { 1: 1 })
  t.is(meter.read().queueSeconds.sum, 0.5)
})

test("work in progress is visible before it ends, and is counted by result", (t) => {
  const { meter, pass } = metered()
  meter.begin("a")
  pass(2_000)
  meter.begin("b")
  pass(1_000)
  t.like(meter.read(), { active: 2, unfinishedSeconds: 4, longestRunningSeconds: 3 })
  // A key that is added during its processing is queued again.
  meter.add("a")
  t.like(meter.read(), { active: 2, depth: 1 })
  meter.end("a", "error")
  meter.end("b", "success")
  t.like(meter.read(), { active: 0, unfinishedSeconds: 0, longestRunningSeconds: 0 })
  t.deepEqual(meter.read().results, { success: 1, error: 1, requeue_after: 0 })
  t.deepEqual(filled(meter.read().workSeconds), { 1: 1, 10: 1 })
  t.deepEqual(filled(meter.read().reconcileSeconds), { 1: 1, 3: 1 })
})

test("a duration above every bucket is counted, and dropped work is not", (t) => {
  const { meter, pass } = metered()
  meter.begin("slow")
  pass(5_000_000)
  meter.end("slow", "requeue_after")
  t.deepEqual(filled(meter.read().workSeconds), { "+Inf": 1 })
  meter.add("a")
  meter.begin("b")
  meter.drop("a")
  meter.drop("b")
  meter.end("b", "success")
  t.like(meter.read(), { depth: 0, active: 0, results: { success: 0, error: 0, requeue_after: 1 } })
})
