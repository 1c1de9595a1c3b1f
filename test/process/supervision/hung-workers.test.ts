import test from "ava"
import type { Actor } from "../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../supervision/system.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { until } from "../../support/until.ts"
import { expectCrashes } from "../../support/crashes.ts"

expectCrashes(/^the worker thread /)

test("workers that hang while loading do not pile up, and the thread restarts when they exit", async (t) => {
  const config = new Int32Array(new SharedArrayBuffer(12))
  const workers = () => Atomics.load(config, 0)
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

  Atomics.store(config, 1, 1)
  Atomics.notify(config, 1)
  await until(() => workers() > 2, "a new worker")
  t.is(Atomics.load(config, 2), 0, "a worker that was given up must not touch its successor's sockets")
})

test.serial("a worker that gets ready and exits while its parent is busy is restarted", async (t) => {
  const config = new Int32Array(new SharedArrayBuffer(12))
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
  await until(() => Atomics.load(config, 0) > 0, "a worker")
  Atomics.store(config, 1, 1)
  Atomics.notify(config, 1)
  t.not(Atomics.wait(config, 2, 0, 30_000), "timed-out")
  // The thread needs a moment to end.
  Atomics.wait(config, 2, 1, 300)
  await until(() => Atomics.load(config, 0) > 1, "a new worker")
})
