import test from "ava"
import * as fc from "fast-check"
import type { SupervisionPolicy } from "../../../supervision/actor.ts"
import {
  defaultPolicy,
  type SupervisorEffect,
  onExit,
  type SupervisedChild,
  type Supervisor,
} from "../../../supervision/policy.ts"

const crash = { reason: "crash", error: "boom" } as const
/** The middle of the range: no jitter. */
const middle = { u32: () => 2 ** 31 }

function supervisor(
  policy: Partial<SupervisionPolicy>,
  children: Record<string, Partial<SupervisedChild>>,
): Supervisor {
  const all = Object.entries(children).map(([id, child]): [string, SupervisedChild] => [
    id,
    { failures: 0, readySinceMs: 0, ...child },
  ])
  return { policy: { ...defaultPolicy, ...policy }, children: new Map(all), recentMs: [] }
}

const abc = { a: {}, b: {}, c: {} }
const started = (ids: string[], afterMs = 20, failures = 1): SupervisorEffect => ({
  kind: "start",
  ids,
  afterMs,
  failures,
})

const strategies: [SupervisionPolicy["strategy"], string, SupervisorEffect[]][] = [
  ["one_for_one", "b", [started(["b"])]],
  ["rest_for_one", "a", [{ kind: "stop", ids: ["c", "b"] }, started(["a", "b", "c"])]],
  ["rest_for_one", "b", [{ kind: "stop", ids: ["c"] }, started(["b", "c"])]],
  ["rest_for_one", "c", [started(["c"])]],
]
for (const [strategy, id, expected] of strategies) {
  test(`${strategy}: ${id} of a, b, c crashes`, (t) => {
    t.deepEqual(onExit(supervisor({ strategy }, abc), id, crash, 10, middle)[1], expected)
  })
}

test("the exit of an unknown child changes nothing", (t) => {
  const before = supervisor({}, abc)
  t.deepEqual(onExit(before, "d", crash, 10, middle), [before, []])
})

test("the supervisor gives up exactly when restarts exceed the intensity within the window", (t) => {
  let now = supervisor({ intensity: { restarts: 3, withinMs: 1_000 } }, abc)
  for (const atMs of [0, 400, 800]) {
    const [next, effects] = onExit(now, "a", crash, atMs, middle)
    t.is(effects[0]?.kind, "start")
    now = next
  }
  const [, effects] = onExit(now, "b", crash, 999, middle)
  t.deepEqual(effects, [
    { kind: "give-up", error: "gave up restarting b after more than 3 failures within 1000 ms. Last failure: boom" },
  ])
  // The first has left the window.
  t.is(onExit(now, "b", crash, 1_000, middle)[1][0]?.kind, "start")
})

test("the back-off doubles up to its maximum and starts over after a quiet period", (t) => {
  const policy = { backoff: { minMs: 10, maxMs: 100, jitter: 0 }, intensity: { restarts: 100, withinMs: 500 } }
  const delays = [0, 1, 2, 3, 4, 40].map((failures) => {
    const [, effects] = onExit(supervisor(policy, { a: { failures, readySinceMs: 100 } }), "a", crash, 200, middle)
    return effects[0]?.kind === "start" ? [effects[0].afterMs, effects[0].failures] : undefined
  })
  t.deepEqual(delays, [
    [10, 1],
    [20, 2],
    [40, 3],
    [80, 4],
    [100, 5],
    [100, 41],
  ])
  const quiet = (readySinceMs: number | undefined, nowMs: number) =>
    onExit(supervisor(policy, { a: { failures: 3, readySinceMs } }), "a", crash, nowMs, middle)[1]
  t.deepEqual(quiet(100, 600), [started(["a"], 10, 1)])
  t.deepEqual(quiet(100, 599), [started(["a"], 80, 4)])
  // The child never became ready, so it had no quiet period.
  t.deepEqual(quiet(undefined, 10_000), [started(["a"], 80, 4)])
})

test("jitter stays within its share, and neither input nor children are changed", async (t) => {
  await fc.assert(
    fc.property(fc.nat(0xffffffff), fc.nat(12), (draw, failures) => {
      const before = supervisor({ backoff: { minMs: 10, maxMs: 1_000, jitter: 0.25 } }, { a: { failures }, b: {} })
      const copy = structuredClone(before)
      const [after, effects] = onExit(before, "a", crash, 10, { u32: () => draw })
      const base = Math.min(1_000, 10 * 2 ** failures)
      const [start] = effects
      t.true(start?.kind === "start" && start.afterMs >= base * 0.75 && start.afterMs <= base * 1.25)
      t.deepEqual(before, copy)
      t.is(after.children, before.children)
    }),
  )
})

test("unlimited intensity stores no restart times", (t) => {
  const before = supervisor({ intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 1_000 } }, abc)
  t.deepEqual(onExit(before, "a", crash, 10, middle)[0].recentMs, [])
})

test("an urgent child waits long only if its start failed", (t) => {
  const restart = (readySinceMs: number | undefined) =>
    onExit(supervisor({}, { a: { isUrgent: true, failures: 12, readySinceMs } }), "a", crash, 10, middle)[1]
  t.deepEqual(restart(9), [started(["a"], 320, 5)])
  t.deepEqual(restart(undefined), [started(["a"], 10_000, 13)])
})
