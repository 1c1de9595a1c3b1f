import test, { type ExecutionContext } from "ava"
import type { Actor, ActorContext, Exit } from "../../../supervision/actor.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { nodeAt, type Running, start } from "../../support/supervision/harness.ts"
import { until } from "../../support/until.ts"
import type { SleeperMessage } from "../../support/supervision/threads/sleeper.ts"
import type { WorkerConfig, WorkerMessage } from "../../support/supervision/threads/worker.ts"
import { expectCrashes } from "../../support/crashes.ts"

expectCrashes(/cannot start|missing\.ts/)

const url = new URL("../../support/supervision/threads/worker.ts", import.meta.url).href

interface Seen {
  readonly started: ActorRef<WorkerMessage>[]
  readonly texts: string[]
  readonly exits: Exit[]
}
type ParentMessage =
  | { readonly started: ActorRef<WorkerMessage> }
  | { readonly exit: Exit }
  | { readonly run: (context: ActorContext<ParentMessage>) => void }
  | string

interface Options {
  readonly config?: WorkerConfig | Promise<WorkerConfig>
  readonly silentMs?: number
  readonly shutdownMs?: number
  readonly ids?: readonly string[]
}

/** `/parent` with a thread `worker`, or with each of `ids`. */
function withThread(
  t: ExecutionContext,
  options: Options = {},
): Running & Seen & { run(what: (context: ActorContext<ParentMessage>) => void): void } {
  const running = start()
  t.teardown(() => running.system.stop())

  const seen: Seen = { started: [], texts: [], exits: [] }
  const parent: Actor<undefined, undefined, ParentMessage> = {
    kind: "parent",
    supervision: {
      strategy: "one_for_one",
      intensity: { restarts: 100, withinMs: 1_000 },
      backoff: { minMs: 1, maxMs: 10, jitter: 0 },
    },
    start(_config, context) {
      for (const id of options.ids ?? ["worker"]) {
        context.spawnThread<WorkerMessage>({
          id,
          entry: { kind: "module", url, config: options.config ?? {} },
          shutdownMs: options.shutdownMs ?? 5_000,
          liveness: { everyMs: 50, silentMs: options.silentMs ?? 10_000 },
          started: (child) => ({ started: child }),
        })
      }
      return undefined
    },
    receive(state, message, context) {
      if (typeof message === "string") seen.texts.push(message)
      else if ("started" in message) seen.started.push(message.started)
      else if ("exit" in message) seen.exits.push(message.exit)
      else message.run(context)
      return state
    },
  }

  const ref = running.system.spawn({ id: "parent", actor: parent, config: undefined })
  return { ...running, ...seen, run: (what) => running.system.send(ref, { run: what }) }
}

const worker = createActorRef<WorkerMessage>("/parent/worker")
const parentText = createActorRef<string>("/parent")
const get = (replyTo: ActorRef<number>): WorkerMessage => ({ kind: "get", replyTo })

test.serial("messages, asks and the tree cross into a thread and back", async (t) => {
  const running = withThread(t)
  const { system } = running
  // The parent handles this right after its start, long before the worker has loaded.
  running.run((context) => context.send(worker, { kind: "add", by: 1 }))
  await until(() => running.started.length === 1)
  t.deepEqual(running.started[0], { thread: "worker", path: "/parent/worker", uid: 0 })
  for (let n = 0; n < 999; n++) system.send(worker, { kind: "add", by: 1 })
  t.deepEqual(await system.ask(worker, get, 10_000), { ok: true, value: 1_000 })
  t.deepEqual(await system.ask(createActorRef<WorkerMessage>("/parent/worker/child"), get, 10_000), {
    ok: true,
    value: 100,
  })
  system.send(worker, { kind: "relay", to: parentText, text: "hello" })
  await until(() => running.texts.length === 1)
  t.deepEqual(running.texts, ["hello"])

  // A thread that is slow to answer is shown without its actors.
  let node = await nodeAt(running, "/parent/worker")
  await until(async () => (node = await nodeAt(running, "/parent/worker"))?.kind === "worker-root")
  t.is(node?.thread, "worker")
  t.is(node?.status, "running")
  t.deepEqual(
    node?.children.map(({ path, kind }) => ({ path, kind })),
    [{ path: "/parent/worker/child", kind: "worker-child" }],
  )
  await until(() => system.counters().actors === 3)
  await system.stop()
  t.is(system.counters().actors, 0)
  t.true(system.counters().messages > 1_000)
})

for (const [kind, error] of [
  ["throw", "worker failed"],
  ["exit", "the worker thread exited with code 7"],
  ["late-throw", "TypeError: thrown later"],
  ["late-reject", "rejected later"],
] as const) {
  test.serial(`a thread that ends by ${kind} is restarted with its state, and the reason is reported`, async (t) => {
    const running = withThread(t)
    await until(() => running.started.length === 1)
    running.system.send(worker, { kind: "add", by: 5 })
    running.system.send(worker, { kind })
    await until(() => running.started.length === 2)
    t.deepEqual(await running.system.ask(worker, get, 10_000), { ok: true, value: 0 })
    const node = await nodeAt(running, "/parent/worker")
    t.is(node?.restarts, 1)
    t.is(node?.lastError, error)
    await running.system.stop()
  })
}

test.serial("a thread that hangs is terminated and restarted", async (t) => {
  const running = withThread(t, { silentMs: 500 })
  await until(() => running.started.length === 1)
  running.system.send(worker, { kind: "hang" })
  await until(() => running.started.length === 2)
  t.regex(
    (await nodeAt(running, "/parent/worker"))?.lastError ?? "",
    /^the worker thread "[^"]+" was terminated because it did not respond for \d+ ms$/,
  )
  await running.system.stop()
})

test.serial("a hung thread shows as unreachable, and can be killed before its timeout", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  running.system.send(worker, { kind: "hang" })
  // The thread may answer a request for its tree before the actor gets its turn.
  await until(async () => (await nodeAt(running, "/parent/worker"))?.status === "unreachable")
  t.true(await running.system.kill("/parent/worker", "enough"))
  await until(() => running.started.length === 2)
  t.is((await nodeAt(running, "/parent/worker"))?.lastError, "enough")
})

test.serial("a busy parent thread does not make a worker count as hung", async (t) => {
  const running = withThread(t, { silentMs: 3_000 })
  await until(() => running.started.length === 1)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_500)
  t.deepEqual(await running.system.ask(worker, get, 10_000), { ok: true, value: 0 })
  t.is(running.started.length, 1)
  t.is(running.system.counters().restarts, 0)
  await running.system.stop()
})

test.serial("an ask across threads fails at once when the worker dies", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  const response = running.system.ask<WorkerMessage, number>(worker, (replyTo) => ({ kind: "never", replyTo }), 60_000)
  const inside = running.system.ask<WorkerMessage, number>(
    createActorRef<WorkerMessage>("/parent/worker/child"),
    (replyTo) => ({ kind: "never", replyTo }),
    60_000,
  )
  running.system.send(worker, { kind: "exit" })
  const [answer, answerInside] = await Promise.all([response, inside])
  for (const each of [answer, answerInside])
    t.like(each, { ok: false, error: { kind: "exit", exit: { reason: "crash" } } })
  await running.system.stop()
})

test.serial("threads reach each other, ask each other and watch each other", async (t) => {
  const running = withThread(t, { ids: ["a", "b"] })
  await until(() => running.started.length === 2)
  const { system } = running
  const [a, b] = [createActorRef<WorkerMessage>("/parent/a"), createActorRef<WorkerMessage>("/parent/b")]
  const answer = await system.ask<WorkerMessage, string>(a, (replyTo) => ({ kind: "ask", to: b, replyTo }), 10_000)
  t.deepEqual(answer, { ok: true, value: "got 0" })
  const missing = createActorRef<WorkerMessage>("/parent/c")
  t.deepEqual(
    await system.ask<WorkerMessage, string>(a, (replyTo) => ({ kind: "ask", to: missing, replyTo }), 10_000),
    {
      ok: true,
      value: "failed: exit",
    },
  )
  system.send(a, { kind: "watch", target: createActorRef("/parent/b/child"), notify: parentText })
  system.send(a, { kind: "watch", target: missing, notify: parentText })
  await until(() => running.texts.length === 1)
  t.deepEqual(running.texts, ["/parent/c gone"])
  // A round trip through a proves that its watch was sent before b is killed.
  await system.ask<WorkerMessage, string>(a, (replyTo) => ({ kind: "ask", to: b, replyTo }), 10_000)
  system.send(b, { kind: "exit" })
  await until(() => running.texts.length === 2)
  t.is(running.texts[1], "/parent/b/child crash")
  await system.stop()
})

test.serial("a child inside a thread is restarted there, and can be killed from outside", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  const child = createActorRef<WorkerMessage>("/parent/worker/child")
  running.run((context) => context.watch(child, (exit) => ({ exit })))
  await running.system.ask(child, get, 10_000)
  t.true(await running.system.kill("/parent/worker/child", "test"))
  await until(() => running.exits.length === 1)
  t.like(running.exits[0], { path: "/parent/worker/child", reason: "crash", error: "test" })
  await until(async () => (await nodeAt(running, "/parent/worker/child"))?.restarts === 1)
  t.false(await running.system.kill("/parent/worker/missing"))
  t.false(await running.system.kill("/parent/missing/either"))
  t.is(running.started.length, 1)
  await running.system.stop()
})

test.serial("killing a thread actor terminates its worker", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  const before = await nodeAt(running, "/parent/worker")
  t.true(await running.system.kill("/parent/worker", "chaos"))
  await until(() => running.started.length === 2)
  const after = await nodeAt(running, "/parent/worker")
  t.is(after?.lastError, "chaos")
  t.not(after?.uid, before?.uid)
  running.system.send({ ...worker, uid: before?.uid ?? 0 }, { kind: "add", by: 1 })
  t.is(running.system.deadLetters().stale, 1)
  await running.system.stop()
})

test.serial("a busy thread rejects excess messages, and the flow resumes afterwards", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  const { system } = running
  system.send(worker, { kind: "block", ms: 300 })
  for (let n = 0; n < 20_000; n++) system.send(worker, { kind: "add", by: 1 })
  const refused = system.deadLetters()["thread-busy"] ?? 0
  t.true(refused > 10_000 && refused < 20_000, `${refused} refused`)
  await until(async () => {
    const response = await system.ask(worker, get, 1_000)
    return response.ok && response.value === 20_000 - refused
  })
  await system.stop()
})

test.serial("a message that cannot be cloned is one dead letter and affects no other message", async (t) => {
  const running = withThread(t)
  await until(() => running.started.length === 1)
  const { system } = running
  system.send(worker, { kind: "add", by: 1 })
  system.send(worker, { kind: "add", by: 1, extra: () => {} } as WorkerMessage)
  system.send(worker, { kind: "add", by: 1 })
  t.deepEqual(await system.ask(worker, get, 10_000), { ok: true, value: 2 })
  t.deepEqual(system.deadLetters(), { "not-cloneable": 1 })
  await system.stop()
})

test.serial("a thread whose start fails is retried, and can be stopped meanwhile", async (t) => {
  const running = withThread(t, { config: { failStart: true } })
  await until(async () => ((await nodeAt(running, "/parent/worker"))?.restarts ?? 0) >= 2)
  t.is((await nodeAt(running, "/parent/worker"))?.lastError, "cannot start")
  t.is(running.started.length, 0)
  await running.system.stop()
  t.is(running.system.counters().actors, 0)
})

test.serial("a stop does not wait for a thread that hangs in a handler or in its start", async (t) => {
  const atWork = withThread(t, { shutdownMs: 200 })
  await until(() => atWork.started.length === 1)
  atWork.system.send(worker, { kind: "hang" })
  const slow = withThread(t, { shutdownMs: 200, config: { slowStop: true } })
  await until(() => slow.started.length === 1)
  const atStart = withThread(t, { shutdownMs: 200, config: { hangAtStart: true } })
  await until(async () => (await nodeAt(atStart, "/parent/worker"))?.status === "starting")
  for (const { system } of [atWork, slow, atStart]) {
    await system.stop()
    t.is(system.counters().actors, 0)
  }
})

test.serial("a thread waits for its first configuration, and restarts at once after a crash", async (t) => {
  let arrives: (config: WorkerConfig) => void = () => {}
  const config = new Promise<WorkerConfig>((resolve) => {
    arrives = resolve
  })
  const running = withThread(t, { config })
  await until(async () => (await nodeAt(running, "/parent/worker"))?.status === "starting")
  t.is(running.started.length, 0)
  arrives({})
  await until(() => running.started.length === 1)
  await running.system.kill("/parent/worker", "for a test")
  await until(() => running.started.length === 2)

  // A stop that waited for this configuration would outlast the test.
  const never = withThread(t, { config: new Promise(() => {}), shutdownMs: 3_600_000 })
  await until(async () => (await nodeAt(never, "/parent/worker"))?.status === "starting")
  await never.system.stop()
  t.is(never.system.counters().actors, 0)
})

test.serial("a missing module crashes the actor and not the process", async (t) => {
  const running = start()
  const parent: Actor<undefined, undefined, never> = {
    kind: "parent",
    start(_config, context) {
      const missing = new URL("../../support/supervision/threads/missing.ts", import.meta.url).href
      context.spawnThread({ id: "worker", entry: { kind: "module", url: missing, config: {} } })
      return undefined
    },
    receive: (state) => state,
  }
  running.system.spawn({ id: "parent", actor: parent, config: undefined })
  await until(async () => /missing\.ts/.test((await nodeAt(running, "/parent/worker"))?.lastError ?? ""))
  await running.system.stop()
  t.is(running.system.counters().actors, 0)
})

requires(linux).serial("a thread that blocks in a system call still replies, restarts and stops", async (t) => {
  const running = start()
  t.teardown(() => running.system.stop())

  let started = 0
  const parent: Actor<undefined, undefined, "started"> = {
    kind: "parent",
    start(_config, context) {
      const entry = {
        kind: "module",
        url: new URL("../../support/supervision/threads/sleeper.ts", import.meta.url).href,
        config: {},
      } as const
      const liveness = { everyMs: 50, silentMs: 2_000 }
      context.spawnThread<SleeperMessage>({ id: "sleeper", entry, liveness, started: () => "started" as const })
      return undefined
    },
    receive(state) {
      started++
      return state
    },
  }
  running.system.spawn({ id: "parent", actor: parent, config: undefined })

  const sleeper = createActorRef<SleeperMessage>("/parent/sleeper")
  await until(() => started === 1)
  const after = (replyTo: ActorRef<number>): SleeperMessage => ({ kind: "after", ms: 3_000, replyTo })
  // This exceeds the hang timeout, so the thread must have answered pings meanwhile.
  const response = await running.system.ask(sleeper, after, 20_000)
  t.true(response.ok && response.value >= 3_000)
  t.is(started, 1)

  running.system.send(sleeper, { kind: "throw" })
  await until(() => started === 2)
  t.is((await nodeAt(running, "/parent/sleeper"))?.lastError, "woken")

  await running.system.stop()
  t.is(running.system.counters().actors, 0)
})
