import test from "ava"
import {
  toReconcileResult,
  type ReconcileResult,
  type ReconcilerOptions,
  startReconciler,
} from "../../../../kubernetes/client/writers/reconciler.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import { memoryLog } from "../../../support/kubernetes/client/fake-api.ts"

const wrote: ReconcileResult = { kind: "done", hasWritten: true }

function start(reconcile: ReconcilerOptions["reconcile"], workers = 2) {
  const log = memoryLog()
  const { time, flush, pass } = clock()
  return { log, flush, pass, queue: startReconciler({ description: "things", workers, reconcile, log, time }) }
}

test("a key is reconciled once per burst, again if it is added meanwhile, and never concurrently", async (t) => {
  const open: (() => void)[] = []
  const started: string[] = []
  const { queue, flush } = start(async (key) => {
    started.push(key)
    await new Promise<void>((resolve) => open.push(resolve))
    return wrote
  })
  for (const key of ["a", "a", "b", "a", "c"]) queue.add(key)
  await flush()
  t.deepEqual(started, ["a", "b"])
  t.like(queue.counts(), { active: 2, depth: 1 })
  queue.add("a")
  queue.add("a")
  open.shift()?.()
  await flush()
  open.shift()?.()
  await flush()
  t.deepEqual(started, ["a", "b", "c", "a"])
  for (const done of open) done()
  await flush()
  t.like(queue.counts(), { active: 0, depth: 0, rounds: 4, writes: 4 })
  await queue.stop()
})

test("failures back off despite new events, and permanent ones for up to five minutes", async (t) => {
  let answer: ReconcileResult = { kind: "failed", reason: "no", isPermanent: false }
  let rounds = 0
  const { queue, pass, log } = start(async () => {
    rounds++
    return answer
  })
  const roundsWithin = async (ms: number) => {
    const before = rounds
    for (let passed = 0; passed < ms; passed += 1000) {
      queue.add("a")
      await pass(1000)
    }
    return rounds - before
  }

  // At 0, 0.25, 0.75, 1.75, 3.75, 7.75, 15.75 s, then every 12 s.
  t.is(await roundsWithin(27_000), 7)
  t.is(log.lines.length, 1, "after a start, a webhook that does not listen yet is no reason for a warning")
  t.is(await roundsWithin(3_000), 1)
  t.is(await roundsWithin(300_000), 25)

  answer = { kind: "failed", reason: "never", isPermanent: true }
  await roundsWithin(60_000)
  t.true((await roundsWithin(1_200_000)) <= 5)

  answer = wrote
  await roundsWithin(400_000)
  t.deepEqual(log.lines, [
    'info failed to write the things, will retry {"key":"a","reason":"no"}',
    'warn failed to write the things, will retry {"key":"a","reason":"no"}',
    'warn failed to write the things, will retry {"key":"a","reason":"never"}',
    "info recovered from the failure to write the things {}",
  ])
  await queue.stop()
})

test("a new desired state is written at once, and repeated repairs back off", async (t) => {
  let rounds = 0
  const { queue, pass } = start(async () => {
    rounds++
    return wrote
  })
  for (let i = 0; i < 100; i++) {
    queue.enqueue("a")
    await pass(1000)
  }
  t.is(rounds, 100)
  for (let i = 0; i < 100; i++) {
    queue.add("a")
    await pass(1000)
  }
  // Eight rounds are immediate, and the next ones wait 0.5 s, 1 s, 2 s … 30 s.
  t.true(rounds >= 110 && rounds <= 125, String(rounds))
  const before = rounds
  queue.enqueue("a")
  await pass(50)
  t.is(rounds, before + 1, "a write conflict does not delay a new desired state")
  await queue.stop()
})

test("a repair is delayed by at most half a minute, even if a later requeue is scheduled", async (t) => {
  let rounds = 0
  let undone = 0
  const { queue, pass } = start(async () => {
    rounds++
    return { kind: "done", hasWritten: true, requeueAfterMs: 12 * 3_600_000 }
  })
  queue.enqueue("a")
  for (let i = 0; i < 600; i++) {
    await pass(1000)
    // The watch delivers one event for each write.
    if (undone < rounds) queue.add("a")
    undone = rounds
  }
  t.true(rounds > 20 && rounds < 40, `${rounds} rounds in ten minutes`)
  await queue.stop()
})

test("Retry-After is respected, and a conflict is retried without a log line", async (t) => {
  const answers: ReconcileResult[] = [
    { kind: "conflict" },
    { kind: "failed", reason: "busy", isPermanent: false, retryAfterMs: 20_000 },
    wrote,
  ]
  let rounds = 0
  const { queue, pass, log } = start(async () => answers[rounds++] ?? wrote)
  queue.add("a")
  await pass(1_000)
  t.is(rounds, 2)
  t.deepEqual(log.lines.length, 1)
  await pass(18_000)
  t.is(rounds, 2)
  await pass(3_000)
  t.is(rounds, 3)
  await queue.stop()
})

test("an exception is logged and retried, and forget drops queued and running work", async (t) => {
  const signals: AbortSignal[] = []
  let open: (() => void) | undefined
  const { queue, flush, pass, log } = start(async (key, signal) => {
    signals.push(signal)
    if (key === "bad") throw new Error("a bug")
    await new Promise<void>((resolve) => (open = resolve))
    return { kind: "failed", reason: "too late", isPermanent: false }
  })
  queue.add("bad")
  queue.add("slow")
  await flush()
  t.true(log.lines[0]?.startsWith("error writing the things failed"))
  queue.forget()
  t.true(signals[1]?.aborted)
  open?.()
  await pass(60_000)
  t.is(signals.length, 2)
  t.like(queue.counts(), { depth: 0, delayed: 0, active: 0 })
  queue.add("slow")
  await flush()
  t.false(signals[2]?.aborted)
  const stopping = queue.stop()
  open?.()
  await stopping
  queue.add("slow")
  await pass(60_000)
  t.is(signals.length, 3)
})

test("API failures map to reconcile results", (t) => {
  const refused = (status: number) => toReconcileResult({ kind: "refused", status, reason: "", message: "m" })
  t.deepEqual(refused(409), { kind: "conflict" })
  t.deepEqual(refused(404), { kind: "conflict" })
  t.like(refused(403), { kind: "failed", isPermanent: true })
  t.like(refused(422), { kind: "failed", isPermanent: true })
  t.like(refused(429), { kind: "failed", isPermanent: false })
  t.like(refused(500), { kind: "failed", isPermanent: false })
  t.like(toReconcileResult({ kind: "unreachable", message: "m" }), { kind: "failed", isPermanent: false, reason: "m" })
})
