import { spawnSync } from "node:child_process"
import { fileURLToPath } from "node:url"
import test from "ava"
import type { Actor, AskFailure, ActorContext, Exit, MailboxLimits } from "../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef, startActorSystem } from "../../../supervision/system.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { type Inside, nodeAt, recordingLog, scripted, simulated, start } from "../../support/supervision/harness.ts"
import { expectCrashes } from "../../support/crashes.ts"

expectCrashes(/^boom$/)

const withinMs = 100_000
const boom: Inside = () => {
  throw new Error("boom")
}

/** An actor that records messages, and calls those that are functions. */
type TestMessage = string | ((context: ActorContext<TestMessage>) => void | Promise<void>)
function listener(): { readonly received: string[]; readonly actor: Actor<undefined, undefined, TestMessage> } {
  const received: string[] = []
  const actor: Actor<undefined, undefined, TestMessage> = {
    kind: "listener",
    start: () => undefined,
    receive(_state, message, context) {
      if (typeof message === "function") return message(context) as undefined
      received.push(message)
      return undefined
    },
  }
  return { received, actor }
}
function listening(mailbox?: MailboxLimits) {
  const environment = simulated()
  const { received, actor } = listener()
  const ref = environment.system.spawn({
    id: "listener",
    actor,
    config: undefined,
    ...(mailbox === undefined ? {} : { mailbox }),
  })
  const stop = () => environment.sim.settle(environment.system.stop(), { withinMs })
  return { ...environment, received, ref, stop }
}

test("messages arrive in order and one at a time", async (t) => {
  const { sim, system, ref, received, stop } = listening()
  await sim.runFor(1)
  system.send(ref, async (context) => {
    for (const message of ["a", "b"]) context.send(context.self, message)
    await new Promise<void>((resolve) => void context.environment.timers.after(10, resolve))
    received.push("done")
  })
  await sim.runFor(100)
  t.deepEqual(received, ["done", "a", "b"])
  await stop()
})

for (const [overflow, kept] of [
  ["drop-newest", ["1", "2", "3"]],
  ["drop-oldest", ["3", "4", "5"]],
] as const) {
  test(`a full mailbox with ${overflow} counts each dropped message as a dead letter`, async (t) => {
    const environment = listening({ capacity: 3, overflow })
    const { sim, system, ref, received, stop } = environment
    await sim.runFor(1)
    system.send(ref, (context) => {
      for (const message of ["1", "2", "3", "4", "5"]) context.send(context.self, message)
    })
    await sim.runFor(1)
    t.deepEqual(received, kept)
    t.deepEqual((await nodeAt(environment, "/listener"))?.mailbox, { length: 0, capacity: 3, refused: 2 })
    t.deepEqual(system.deadLetters(), { "mailbox-full": 2 })
    t.is(system.counters().deadLetters, 2)

    // An idle actor has the same limit as a busy one.
    for (const message of ["1", "2", "3", "4", "5"]) system.send(ref, message)
    t.deepEqual((await nodeAt(environment, "/listener"))?.mailbox, { length: 3, capacity: 3, refused: 4 })
    await sim.runFor(1)
    t.deepEqual(received, [...kept, ...kept])
    await stop()
  })
}

test("a timer keeps its place in a full mailbox", async (t) => {
  const { sim, system, ref, received, stop } = listening({ capacity: 1, overflow: "drop-oldest" })
  await sim.runFor(1)
  system.send(ref, async (context) => {
    context.timers.set("x", 5, "timer")
    await new Promise<void>((resolve) => void context.environment.timers.after(10, resolve))
    for (const message of ["1", "2", "3"]) context.send(context.self, message)
  })
  await sim.runFor(100)
  t.deepEqual(received, ["timer", "3"])
  await stop()
})

test("falsy messages are delivered", async (t) => {
  const { sim, system } = simulated()
  const received: unknown[] = []
  const actor: Actor<undefined, undefined, unknown> = {
    kind: "any",
    start: () => undefined,
    receive(_state, message) {
      received.push(message)
      return undefined
    },
  }
  const ref = system.spawn({ id: "any", actor, config: undefined })
  const falsy = [0, "", false, null, undefined]
  for (const message of falsy) system.send(ref, message)
  await sim.runFor(1)
  t.deepEqual(received, falsy)
})

test("messages to unknown, stopped and stale actors are dead letters; uid 0 survives a restart", async (t) => {
  const { sim, system, ref, received, stop } = listening()
  await sim.runFor(1)
  let before: ActorRef<TestMessage> = ref
  system.send(ref, (context) => {
    before = context.self
  })
  system.send(ref, boom)
  system.send(ref, "queued behind the crash")
  await sim.runFor(1_000)
  t.not(before.uid, 0)
  system.send(before, "for the dead")
  system.send(ref, "for the current incarnation")
  system.send(createActorRef<TestMessage>("/missing"), "for a missing actor")
  await sim.runFor(1)
  t.deepEqual(received, ["for the current incarnation"])
  t.deepEqual(system.deadLetters(), { stopped: 1, stale: 1, "no-such-actor": 1 })
  await stop()
})

test("resetting or cancelling a timer discards its message, even if it is already queued", async (t) => {
  const { sim, system, ref, received, stop } = listening()
  await sim.runFor(1)
  system.send(ref, async (context) => {
    context.timers.set("again", 5, "old")
    context.timers.set("gone", 5, "cancelled")
    context.timers.set("kept", 5, "kept")
    // Both are due and in the mailbox when this handler ends.
    await new Promise<void>((resolve) => void context.environment.timers.after(10, resolve))
    context.timers.set("again", 5, "new")
    context.timers.cancel("gone")
  })
  await sim.runFor(100)
  t.deepEqual(received, ["kept", "new"])
  await stop()
})

test("timers die with their actor and do not reach its successor", async (t) => {
  const { sim, system, ref, received, stop } = listening()
  await sim.runFor(1)
  system.send(ref, (context) => {
    context.timers.set("once", 500, "once")
    context.timers.every("every", 10, "tick")
    throw new Error("boom")
  })
  await sim.runFor(1_000)
  t.deepEqual(received, [])
  await stop()
})

test("a periodic timer keeps its schedule and skips ticks that a slow handler missed", async (t) => {
  const { sim, system, ref, received, stop } = listening()
  await sim.runFor(1)
  system.send(ref, (context) => {
    context.timers.every("tick", 10, "tick")
  })
  await sim.runFor(100)
  t.is(received.length, 10)
  system.send(ref, (context) => new Promise<void>((resolve) => void context.environment.timers.after(55, resolve)))
  await sim.runFor(56)
  t.is(received.length, 11)
  await sim.runFor(14)
  t.true(received.length === 12 || received.length === 13)
  system.send(ref, (context) => {
    t.throws(() => context.timers.every("zero", 0, "x"), { instanceOf: RangeError })
  })
  await sim.runFor(1)
  await stop()
})

interface WatchFixture {
  readonly exits: Exit[]
  readonly watcher: ActorRef<Message>
}
type Message = Exit | ((context: ActorContext<Message>) => void)
function startWatcher({ system }: ReturnType<typeof simulated>): WatchFixture {
  const exits: Exit[] = []
  const actor: Actor<undefined, undefined, Message> = {
    kind: "watcher",
    start: () => undefined,
    receive(_state, message, context) {
      if (typeof message === "function") message(context)
      else exits.push(message)
      return undefined
    },
  }
  return { exits, watcher: system.spawn({ id: "watcher", actor, config: undefined }) }
}
const watch =
  (target: ActorRef<never>): Message =>
  (context) =>
    context.watch(target, (exit) => exit)

test("a watch reports one exit, `gone` for a missing actor, and nothing after unwatch", async (t) => {
  const environment = simulated()
  const { sim, system } = environment
  const { exits, watcher } = startWatcher(environment)
  const target = system.spawn({ id: "target", actor: scripted({}), config: undefined })
  await sim.runFor(1)
  system.send(watcher, watch(target))
  system.send(watcher, watch(target))
  await sim.runFor(1)
  system.send(target, boom)
  await sim.runFor(1_000)
  t.like(exits, [{ path: "/target", reason: "crash", error: "boom" }])
  t.true((exits[0]?.uid ?? 0) > 0)

  system.send(target, boom)
  await sim.runFor(1_000)
  t.is(exits.length, 1)

  system.send(watcher, watch(createActorRef("/missing")))
  system.send(watcher, watch({ ...target, uid: exits[0]?.uid ?? 0 }))
  await sim.runFor(1)
  t.deepEqual(
    exits.slice(1).map(({ reason }) => reason),
    ["gone", "gone"],
  )

  system.send(watcher, watch(target))
  system.send(watcher, (context) => context.unwatch(target))
  await sim.runFor(1)
  system.send(target, boom)
  await sim.runFor(1_000)
  t.is(exits.length, 3)

  system.send(watcher, watch(target))
  await sim.runFor(1)
  await sim.settle(system.stop(), { withinMs })
})

type Request = { readonly replyTo: ActorRef<string> }
function answering(how: (request: Request, context: ActorContext<Request>) => void | Promise<void>) {
  const actor: Actor<undefined, undefined, Request> = {
    kind: "answerer",
    start: () => undefined,
    receive: (_state, request, context) => how(request, context) as undefined,
  }
  return { id: "answerer", actor, config: undefined }
}
const request = (replyTo: ActorRef<string>): Request => ({ replyTo })

test("ask returns a reply or times out, and a late reply is a dead letter", async (t) => {
  const { sim, system } = simulated()
  let delayMs = 10
  const ref = system.spawn(
    answering(async ({ replyTo }, context) => {
      await new Promise<void>((resolve) => void context.environment.timers.after(delayMs, resolve))
      context.send(replyTo, "yes")
    }),
  )
  t.deepEqual(await sim.settle(system.ask(ref, request, 50), { withinMs }), { ok: true, value: "yes" })
  delayMs = 100
  const late = await sim.settle(system.ask(ref, request, 50), { withinMs })
  t.deepEqual(late, { ok: false, error: { kind: "timeout" } })
  await sim.runFor(100)
  t.deepEqual(system.deadLetters(), { "late-reply": 1 })
  await sim.settle(system.stop(), { withinMs })
})

test("ask fails immediately if the target is missing or crashes, even during a slow cleanup", async (t) => {
  const { sim, system } = simulated()
  const kindOf = (response: { ok: true; value: string } | { ok: false; error: AskFailure }) =>
    response.ok ? response.value : response.error.kind === "exit" ? response.error.exit.reason : response.error.kind
  const startMs = sim.nowMs()
  t.is(kindOf(await sim.settle(system.ask(createActorRef<Request>("/missing"), request, 60_000), { withinMs })), "gone")
  const spec = answering(() => {
    throw new Error("boom")
  })
  const slowToStop = { ...spec.actor, stop: () => new Promise<void>(() => {}) }
  const ref = system.spawn({ ...spec, actor: slowToStop })
  t.is(kindOf(await sim.settle(system.ask(ref, request, 60_000), { withinMs })), "crash")
  // It is still cleaning up.
  t.is(kindOf(await sim.settle(system.ask(ref, request, 60_000), { withinMs })), "crash")
  t.true(sim.nowMs() - startMs < 10)
  await sim.settle(system.stop(), { withinMs })
})

test.serial("100,000 concurrent asks each get their own reply", async (t) => {
  const { system } = start()
  const ref = system.spawn({
    id: "echo",
    actor: {
      kind: "echo",
      start: () => undefined,
      receive: (_state: undefined, { n, replyTo }: { n: number; replyTo: ActorRef<number> }, context) => {
        context.send(replyTo, n)
        return undefined
      },
    },
    config: undefined,
    mailbox: { capacity: 100_000, overflow: "drop-newest" },
  })
  const asks = Array.from({ length: 100_000 }, (_, n) =>
    system.ask<{ n: number; replyTo: ActorRef<number> }, number>(ref, (replyTo) => ({ n, replyTo }), 60_000),
  )
  const answers = await Promise.all(asks)
  t.true(answers.every((answer, n) => answer.ok && answer.value === n))
  await system.stop()
})

for (const [costMs, limitMs] of [
  [0.01, 2.2],
  [1, 6],
  [50, 202],
] as const) {
  test(`a thousand busy actors at ${costMs} ms a message yield to the event loop within ${limitMs} ms`, (t) => {
    let nowMs = 0
    let callbacks: (() => void)[] = []
    const environment: Environment = {
      ...createRealEnvironment(),
      clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
      immediate(run) {
        callbacks.push(run)
        return () => {}
      },
    }
    const system = startActorSystem({ name: "slices", environment, log: recordingLog() })

    const handled = new Map<number, number>()
    const busy: Actor<number, number, "go"> = {
      kind: "busy",
      start(id, context) {
        context.send(context.self, "go")
        return id
      },
      receive(id, message, context) {
        nowMs += costMs
        handled.set(id, (handled.get(id) ?? 0) + 1)
        context.send(context.self, message)
        return id
      },
    }
    for (let id = 0; id < 1_000; id++) system.spawn({ id: `${id}`, actor: busy, config: id })

    let maxMs = 0
    for (let iteration = 0; iteration < 40_000; iteration++) {
      const due = callbacks
      callbacks = []
      const startMs = nowMs
      for (const run of due) run()
      maxMs = Math.max(maxMs, nowMs - startMs)
    }
    t.true(maxMs <= limitMs, `${maxMs} ms`)
    // Every actor has run.
    t.is(handled.size, 1_000)
  })
}

test("logs carry the actor's path; a crash is logged with its reason", async (t) => {
  const { sim, system, log } = simulated()
  const ref = system.spawn({ id: "a", actor: scripted({}), config: undefined })
  system.send(ref, (context) => context.log.info("hello", { n: 1 }))
  system.send(ref, boom)
  await sim.runFor(1)
  t.deepEqual(log.lines[0], { level: "info", message: "hello", fields: { actor: "/a", n: 1 } })
  t.like(log.lines[1], { level: "error", message: "actor crashed", fields: { actor: "/a", error: "boom" } })
})

test("after stop the process exits, although timers, asks, sockets and a thread were in use", (t) => {
  const module = fileURLToPath(new URL("../../support/supervision/threads/whole-process.ts", import.meta.url))
  const run = spawnSync(process.execPath, [module], { encoding: "utf8", timeout: 60_000 })
  t.deepEqual([run.status, run.stdout.trim(), run.stderr], [0, "stopped", ""])
})

test.serial("stopping a thread while it loads native code does not crash the process", (t) => {
  const module = fileURLToPath(new URL("../../support/supervision/threads/early-end.ts", import.meta.url))
  const run = spawnSync(process.execPath, [module], { encoding: "utf8", timeout: 90_000 })
  t.deepEqual([run.status, run.stdout.trim(), run.stderr], [0, "stopped", ""])
})
