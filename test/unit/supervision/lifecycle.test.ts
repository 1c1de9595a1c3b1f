import test from "ava"
import type { Actor, SupervisionPolicy } from "../../../supervision/actor.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { type Inside, nodeAt, type Simulated, scripted, simulated, start } from "../../support/supervision/harness.ts"
import { until } from "../../support/until.ts"
import { expectCrashes } from "../../support/crashes.ts"

expectCrashes(/^(boom|chance|never|too late)$/)

const withinMs = 100_000
const patient: SupervisionPolicy = {
  strategy: "one_for_one",
  intensity: { restarts: 1_000, withinMs: 1_000 },
  backoff: { minMs: 10, maxMs: 10, jitter: 0 },
}
const boom: Inside = () => {
  throw new Error("boom")
}

/** Records the lifecycle events of child actors. */
function recorder() {
  const events: string[] = []
  const member = (name: string, more: Parameters<typeof scripted>[0] = {}) =>
    scripted({
      ...more,
      async start(context) {
        events.push(`${name} starts`)
        await more.start?.(context)
        events.push(`${name} ready`)
      },
      async stop() {
        await more.stop?.()
        events.push(`${name} stops`)
      },
    })
  return { events, member }
}
const after =
  (ms: number): Inside =>
  (context) =>
    new Promise((resolve) => void context.environment.timers.after(ms, resolve))

test("children start in order, each waiting for the one before, and stop in reverse before their parent", async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const { sim, system } = simulated(seed)
    const { events, member } = recorder()
    const parent = member("parent", {
      start(context) {
        context.spawn({ id: "a", actor: member("a", { start: after(50) }), config: undefined })
        context.spawn({ id: "b", actor: member("b"), config: undefined })
        context.spawn({ id: "c", actor: member("c", { start: after(10) }), config: undefined })
      },
    })
    system.spawn({ id: "parent", actor: parent, config: undefined })
    await sim.runUntil(() => events.includes("c ready"), { withinMs })
    t.deepEqual(
      events.filter((event) => !event.startsWith("parent")),
      ["a starts", "a ready", "b starts", "b ready", "c starts", "c ready"],
    )
    events.length = 0
    await sim.settle(system.stop(), { withinMs })
    t.deepEqual(events, ["c stops", "b stops", "a stops", "parent stops"])
  }
})

test("a child that never starts does not block independent siblings forever", async (t) => {
  const { sim, system } = simulated()
  const { events, member } = recorder()
  system.spawn({
    id: "a",
    actor: member("a", { start: () => new Promise(() => {}) }),
    config: undefined,
    shutdownMs: 5,
  })
  system.spawn({ id: "b", actor: member("b"), config: undefined })
  await sim.runUntil(() => events.includes("b ready"), { withinMs: 10_000 })
  await sim.settle(system.stop(), { withinMs })
  t.is(system.counters().actors, 0)
})

for (const [strategy, affected] of [
  ["one_for_one", ["b"]],
  ["rest_for_one", ["b", "c"]],
] as const) {
  test(`${strategy}: when b crashes, ${affected.join(", ")} restart`, async (t) => {
    const { sim, system } = simulated()
    const { events, member } = recorder()
    const parent = scripted({
      supervision: { ...patient, strategy },
      start(context) {
        for (const id of ["a", "b", "c"])
          context.spawn({ id, actor: member(id, { start: after(5) }), config: undefined })
      },
    })
    system.spawn({ id: "parent", actor: parent, config: undefined })
    await sim.runUntil(() => events.includes("c ready"), { withinMs })
    events.length = 0
    system.send(createActorRef<Inside>("/parent/b"), boom)
    await sim.runFor(500)
    const others = affected.filter((id) => id !== "b").toReversed()
    t.deepEqual(events, [
      "b stops",
      ...others.map((id) => `${id} stops`),
      ...affected.flatMap((id) => [`${id} starts`, `${id} ready`]),
    ])
    await sim.settle(system.stop(), { withinMs })
  })
}

test("a failing start is retried until shutdown, and `stop` is not called for it", async (t) => {
  const environment = simulated()
  const { sim, system } = environment
  const { events, member } = recorder()
  const parent = scripted({
    supervision: patient,
    start: (context) => void context.spawn({ id: "a", actor: member("a", { start: boom }), config: undefined }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  await sim.runUntil(() => events.length >= 5, { withinMs })
  t.true(events.every((event) => event === "a starts"))
  t.like(await nodeAt(environment, "/parent/a"), { lastError: "boom" })
  await sim.settle(system.stop(), { withinMs: 50 })
  t.is(system.counters().actors, 0)
  t.false(events.includes("a stops"))
})

test("in real time, a start that always fails does not starve the thread's timers", async (t) => {
  const { system } = start()
  let attempts = 0
  const failing = scripted({
    start() {
      attempts++
      throw new Error("never")
    },
  })
  const parent = scripted({
    supervision: { ...patient, backoff: { minMs: 0, maxMs: 0, jitter: 0 }, intensity: { restarts: 1e9, withinMs: 1 } },
    start: (context) => void context.spawn({ id: "a", actor: failing, config: undefined }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  let ticks = 0
  const interval = setInterval(() => ticks++, 1)
  await until(() => attempts > 100 && ticks > 20)
  clearInterval(interval)
  await system.stop()
  t.is(system.counters().actors, 0)
})

test("an actor with priority does not wait for a thousand others, and does not starve them", async (t) => {
  const { system } = start()
  t.teardown(() => system.stop())
  let started = 0
  let handled = 0
  let handledBefore: number | undefined
  const ordinary: Actor<undefined, number, "go"> = {
    kind: "ordinary",
    start: () => started++,
    receive: () => handled++,
  }
  const restless: Actor<undefined, number, "go"> = {
    kind: "restless",
    start: () => started++,
    receive(state, message, context) {
      handledBefore ??= handled
      context.send(context.self, message)
      return state
    },
  }
  const refs = Array.from({ length: 1_000 }, (_, i) =>
    system.spawn({ id: `a${i}`, actor: ordinary, config: undefined }),
  )
  refs.push(system.spawn({ id: "first", actor: restless, config: undefined, hasPriority: true }))
  await until(() => started === refs.length)
  for (const ref of refs) system.send(ref, "go")
  await until(() => handled === 1_000)
  t.is(handledBefore, 0)
})

test("`stop` is called after a crash, with the last good state", async (t) => {
  const { sim, system } = simulated()
  const stopped: number[] = []
  const counter: Actor<undefined, number, "add" | "crash"> = {
    kind: "counter",
    start: () => 0,
    receive(state, message) {
      if (message === "crash") throw new Error("boom")
      return state + 1
    },
    stop: (state) => void stopped.push(state),
  }
  const ref = system.spawn({ id: "counter", actor: counter, config: undefined })
  for (const message of ["add", "add", "crash"] as const) system.send(ref, message)
  await sim.runUntil(() => stopped.length === 1, { withinMs })
  t.deepEqual(stopped, [2])
  await sim.runFor(100)
  await sim.settle(system.stop(), { withinMs })
  t.deepEqual(stopped, [2, 0])
})

test("a throw, a rejection and a late handler failure during a stop are contained", async (t) => {
  const { sim, system, log } = simulated()
  let stops = 0
  const bad = (stop: () => void | Promise<void>) => scripted({ stop })
  system.spawn({ id: "throws", actor: bad(boom as () => void), config: undefined })
  system.spawn({ id: "rejects", actor: bad(() => Promise.reject(new Error("no"))), config: undefined })
  const late = system.spawn({ id: "late", actor: scripted({ stop: () => void stops++ }), config: undefined })
  system.spawn({ id: "hangs", actor: bad(() => new Promise(() => {})), config: undefined, shutdownMs: 20 })
  await sim.runFor(1)
  system.send(late, async (context) => {
    await after(5)(context)
    throw new Error("too late")
  })
  await sim.runFor(1)
  await sim.settle(system.stop(), { withinMs: 100 })
  t.is(system.counters().actors, 0)
  t.is(stops, 1)
  t.is(log.lines.filter(({ message }) => message === "stop failed").length, 2)
  t.is(log.lines.filter(({ message }) => message.includes("did not finish its cleanup in time")).length, 1)
})

test("a stop waits for the handler in flight, but not longer than shutdownMs", async (t) => {
  const { sim, system } = simulated()
  const { events, member } = recorder()
  const slow = system.spawn({ id: "slow", actor: member("slow"), config: undefined, shutdownMs: 1_000 })
  const never = system.spawn({ id: "never", actor: member("never"), config: undefined, shutdownMs: 100 })
  await sim.runFor(1)
  system.send(slow, async (context) => {
    await after(500)(context)
    events.push("slow done")
  })
  system.send(never, () => new Promise(() => {}))
  await sim.runFor(1)
  events.length = 0
  const startMs = sim.nowMs()
  await sim.settle(system.stop(), { withinMs })
  t.deepEqual(events, ["never stops", "slow done", "slow stops"])
  t.true(sim.nowMs() - startMs < 600)
})

test("an actor runs one handler at a time, even across restarts", async (t) => {
  for (let seed = 1; seed <= 30; seed++) {
    const { sim, system } = simulated(seed)
    const inside = new Map<string, number>()
    let max = 0
    let handled = 0
    const work =
      (id: string, fail: boolean): Inside =>
      async (context) => {
        inside.set(id, (inside.get(id) ?? 0) + 1)
        max = Math.max(max, inside.get(id) ?? 0)
        await after(context.environment.random.u32() % 8)(context)
        inside.set(id, (inside.get(id) ?? 0) - 1)
        handled++
        if (fail) throw new Error("chance")
      }

    const parent = scripted({
      supervision: { ...patient, strategy: "rest_for_one" },
      start(context) {
        for (const id of ["a", "b", "c"]) context.spawn({ id, actor: scripted({}), config: undefined })
      },
    })
    system.spawn({ id: "parent", actor: parent, config: undefined })

    for (let n = 0; n < 60; n++) {
      const id = ["a", "b", "c"][n % 3] ?? "a"
      system.send(createActorRef<Inside>(`/parent/${id}`), work(id, n % 7 === 0))
      await sim.runFor(3)
    }
    await sim.settle(system.stop(), { withinMs })

    t.is(max, 1, `seed ${seed}`)
    t.true(handled > 10)
  }
})

test("stopping a parent stops its grandchildren first; their queued messages are dead letters", async (t) => {
  const { sim, system } = simulated()
  const { events, member } = recorder()
  const child = member("child", {
    start: (context) => void context.spawn({ id: "grandchild", actor: member("grandchild"), config: undefined }),
  })
  const top = scripted({
    start: (context) => void context.spawn({ id: "child", actor: child, config: undefined }),
  })
  const ref = system.spawn({ id: "top", actor: top, config: undefined })
  await sim.runUntil(() => events.includes("grandchild ready"), { withinMs })
  events.length = 0
  system.send(ref, (context) => {
    context.stop(createActorRef("/top/child"))
    for (let n = 0; n < 3; n++)
      context.send(createActorRef<Inside>("/top/child/grandchild"), () => void events.push("handled"))
  })
  await sim.runFor(100)
  t.deepEqual(
    events.filter((event) => event !== "handled"),
    ["grandchild stops", "child stops"],
  )
  t.is(system.counters().deadLetters + events.filter((event) => event === "handled").length, 3)
  t.is(system.counters().actors, 1)
  await sim.settle(system.stop(), { withinMs })
})

test("too many restarts crash the parent, and at the top they end the system", async (t) => {
  const { sim, system } = simulated()
  const parent = scripted({
    supervision: { ...patient, intensity: { restarts: 2, withinMs: 10_000 } },
    start: (context) => void context.spawn({ id: "child", actor: scripted({ start: boom }), config: undefined }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  const exit = await sim.settle(system.exited, { withinMs: 10_000_000 })
  t.is(exit.reason, "crash")
  t.regex(
    exit.error ?? "",
    /^gave up restarting parent after more than 10 failures .*child after more than 2 failures .*boom$/,
  )
  t.is(system.counters().actors, 0)
  t.is(system.counters().restarts, 10 + 2 * 11)
})

test("an id that is in use is refused", async (t) => {
  const { sim, system } = simulated()
  const spawn = () => system.spawn({ id: "a", actor: scripted({}), config: undefined })
  spawn()
  t.throws(spawn, { message: "internal error: the actor /a already exists" })
  await sim.settle(system.stop(), { withinMs })
})

test("a removed child releases its name immediately, and its successor starts after its exit", async (t) => {
  const { sim, system } = simulated()
  const { events, member } = recorder()
  const waits = () => new Promise<void>((resolve) => void sim.environment("other").timers.after(50, resolve))
  const spec = (name: string) => ({ id: "child", actor: member(name, { stop: waits }), config: undefined })
  const ref = system.spawn({
    id: "parent",
    actor: scripted({ start: (context) => void context.spawn(spec("first")) }),
    config: undefined,
  })
  await sim.runUntil(() => events.includes("first ready"), { withinMs })
  events.length = 0
  system.send(ref, (context) => {
    for (const name of ["second", "third"]) {
      context.stop(createActorRef("/parent/child"))
      const child = context.spawn(spec(name))
      context.send(child, () => void events.push(`to ${name}`))
    }
  })
  await sim.runFor(500)
  t.deepEqual(events, ["first stops", "third starts", "third ready", "to third"])
  await sim.settle(system.stop(), { withinMs })
})

test("`started` is sent after each start, with a reference that survives restarts", async (t) => {
  const { sim, system } = simulated()
  const started: ActorRef<Inside>[] = []
  type Message = { readonly started: ActorRef<Inside> }
  const parent: Actor<undefined, undefined, Message> = {
    kind: "parent",
    start(_config, context) {
      context.spawn({
        id: "child",
        actor: scripted({ start: after(10) }),
        config: undefined,
        started: (child) => ({ started: child }),
      })
      return undefined
    },
    receive(state, message) {
      started.push(message.started)
      return state
    },
  }
  system.spawn({ id: "parent", actor: parent, config: undefined })
  for (let times = 1; times <= 3; times++) {
    await sim.runUntil(() => started.length === times, { withinMs })
    t.deepEqual(started.at(-1), { thread: "main", path: "/parent/child", uid: 0 })
    system.send(createActorRef<Inside>("/parent/child"), boom)
  }
  await sim.settle(system.stop(), { withinMs })
})

test("an id may be any text, such as a namespaced name or an IPv6 address", async (t) => {
  const environment = simulated()
  for (const id of ["default/web", "2001:db8::1", "a!2f!b", "a/b", "ü"]) {
    const ref = environment.system.spawn({ id, actor: scripted({}), config: undefined })
    t.is(ref.path, `/${id}`)
  }
  t.throws(() => environment.system.spawn({ id: "", actor: scripted({}), config: undefined }), {
    message: /with an empty ID/,
  })
  await environment.sim.runFor(1)
  t.is((await nodeAt(environment, "/default/web"))?.status, "running")
  await environment.sim.settle(environment.system.stop(), { withinMs })
})

test("the tree shows running and restarting actors and their errors; a kill is a crash", async (t) => {
  const environment: Simulated = simulated()
  const { sim, system } = environment
  const parent = scripted({
    supervision: { ...patient, backoff: { minMs: 100, maxMs: 100, jitter: 0 } },
    start: (context) => void context.spawn({ id: "child", actor: scripted({}), config: undefined }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  await sim.runFor(1)
  t.true(await system.kill("/parent/child", "chaos"))
  await sim.runFor(1)
  t.like(await nodeAt(environment, "/parent/child"), { status: "restarting", restarts: 0, lastError: "chaos", uid: 0 })
  t.false(await system.kill("/parent/child"))
  t.false(await system.kill("/missing"))
  await sim.runFor(200)
  const tree = await system.snapshot()
  t.like(tree, { path: "/", kind: "system", thread: "main", status: "running" })
  t.like(tree.children[0]?.children[0], { path: "/parent/child", kind: "scripted", status: "running", restarts: 1 })
  t.deepEqual(structuredClone(tree), tree)
  await sim.settle(system.stop(), { withinMs })
})

test("inline thread definitions run in the same thread, for the simulator", async (t) => {
  const environment = simulated()
  const parent = scripted({
    start: (context) =>
      void context.spawnThread({ id: "child", entry: { kind: "inline", actor: scripted({}), config: undefined } }),
  })
  environment.system.spawn({ id: "parent", actor: parent, config: undefined })
  await environment.sim.runFor(1)
  t.like(await nodeAt(environment, "/parent/child"), { status: "running", thread: "main" })
  await environment.sim.settle(environment.system.stop(), { withinMs })
})

test("the restart of an urgent child does not wait for a sibling that is starting", async (t) => {
  const { sim, system } = simulated()
  const { events, member } = recorder()
  system.spawn({ id: "urgent", actor: member("urgent"), config: undefined, isUrgent: true })
  system.spawn({ id: "slow", actor: member("slow", { start: after(3_000) }), config: undefined })
  await sim.runFor(1)
  await system.kill("/urgent")
  await sim.runUntil(() => events.length >= 6, { withinMs })
  t.deepEqual(events.slice(2), ["slow starts", "urgent stops", "urgent starts", "urgent ready"])
})

test("a request to a crashed actor fails at once, without waiting for its cleanup", async (t) => {
  const { sim, system } = simulated()
  const actor = scripted({ stop: () => new Promise<void>(() => {}) })
  const ref = system.spawn({ id: "slow", actor, config: undefined })
  system.send(ref, boom)
  await sim.runFor(1)
  const crashedMs = sim.nowMs()
  const reply = system.ask<Inside, never>(ref, () => () => undefined, 60_000)
  t.like(await sim.settle(reply, { withinMs }), { error: { kind: "exit", exit: { reason: "crash" } } })
  t.true(sim.nowMs() - crashedMs < 10)
  await sim.settle(system.stop(), { withinMs })
})
