import test from "ava"
import type { Actor } from "../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../supervision/system.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { createSlots, slot } from "../../support/supervision/threads/slots.ts"
import { until } from "../../support/until.ts"
import { expectCrashes } from "../../support/crashes.ts"

expectCrashes(/^the worker thread /)

test("workers that hang while loading do not pile up, and the thread restarts when they exit", async (t) => {
  const config = createSlots()
  const workers = () => Atomics.load(config, slot.workers)
  const { timers } = createRealEnvironment()
  const environment = createRealEnvironment({
    timers: { ...timers, after: (ms, run) => timers.after(ms / 100, run) },
  })
  const log = memoryLog()
  const system = startActorSystem({ name: "test", environment, log })
  t.teardown(() => system.stop())

  const parent: Actor<undefined, undefined, never> = {
    kind: "parent",
    supervision: {
      strategy: "one_for_one",
      intensity: { restarts: 100, withinMs: 1 },
      backoff: { minMs: 1, maxMs: 1, jitter: 0 },
    },
    start(_, context) {
      const url = new URL("../../support/supervision/threads/hung-load.ts", import.meta.url).href
      context.spawnThread({ id: "worker", entry: { kind: "module", url, config } })
    },
    receive: (state) => state,
  }
  system.spawn({ id: "parent", actor: parent, config: undefined })

  const isWaiting = () => log.lines.some((line) => line.includes("hung worker threads"))
  await until(() => workers() >= (isWaiting() ? 2 : 3), "the restarts to pause")
  t.is(workers(), 2)

  Atomics.store(config, slot.mayStart, 1)
  Atomics.notify(config, slot.mayStart)
  await until(() => workers() > 2, "a new worker")
  t.is(Atomics.load(config, slot.lateStarts), 0, "a worker that was given up must not touch its successor's sockets")
})

test.serial("a worker that gets ready and exits while its parent is busy is restarted", async (t) => {
  const config = createSlots()
  const system = startActorSystem({ name: "test", environment: createRealEnvironment(), log: memoryLog() })
  t.teardown(() => system.stop())
  const parent: Actor<undefined, undefined, never> = {
    kind: "parent",
    start(_, context) {
      const url = new URL("../../support/supervision/threads/short-lived.ts", import.meta.url).href
      context.spawnThread({ id: "worker", entry: { kind: "module", url, config } })
    },
    receive: (state) => state,
  }
  system.spawn({ id: "parent", actor: parent, config: undefined })
  await until(() => Atomics.load(config, slot.workers) > 0, "a worker")
  Atomics.store(config, slot.mayStart, 1)
  Atomics.notify(config, slot.mayStart)
  t.not(Atomics.wait(config, slot.hasExited, 0, 30_000), "timed-out")
  // The thread needs a moment to end.
  Atomics.wait(config, slot.hasExited, 1, 300)
  await until(() => Atomics.load(config, slot.workers) > 1, "a new worker")
})
