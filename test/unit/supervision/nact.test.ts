import test from "ava"
import { type ActorContext, dispatch, query, type Ref, spawn, stop } from "nact"
import type { Actor } from "../../../supervision/actor.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { nodeAt, scripted, simulated, start, until } from "../../support/supervision/harness.ts"
import type { WorkerMessage } from "./threads/worker.ts"

type CounterMessage =
  | { readonly kind: "add"; readonly by: number }
  | { readonly kind: "get"; readonly replyTo: ActorRef<number> }

/** An ordinary Troupe actor. */
const counter: Actor<undefined, number, CounterMessage> = {
  kind: "counter",
  start: () => 0,
  receive(sum, message, context) {
    if (message.kind === "add") return sum + message.by
    context.send(message.replyTo, sum)
    return sum
  },
}

function withCounter() {
  const running = start()
  const ours = running.system.spawn({ id: "counter", actor: counter, config: undefined })
  return { ...running, ours, counter: running.system.nactRef(ours) }
}
const sum = (counter: Ref<CounterMessage>) =>
  query(counter, (replyTo: Ref<number>): CounterMessage => ({ kind: "get", replyTo }), 10_000)

test("dispatch and query reach our actors, and a wrong message does not compile", async (t) => {
  const { system, counter } = withCounter()
  dispatch(counter, { kind: "add", by: 2 })
  dispatch(counter, { kind: "add", by: 3 })
  // @ts-expect-error: the counter knows no such message
  const wrong = () => dispatch(counter, { kind: "subtract", by: 3 })
  t.is(typeof wrong, "function")
  t.is(await sum(counter), 5)
  await system.stop()
  await t.throwsAsync(sum(counter), { message: /stopped/ })
})

test("stop: the supervisor starts a permanent actor again, and the same reference finds it", async (t) => {
  const { system, counter } = withCounter()
  dispatch(counter, { kind: "add", by: 2 })
  t.is(await sum(counter), 2)
  stop(counter)
  await until(() => system.counters().restarts === 1)
  await until(async () => (await sum(counter).catch(() => undefined)) === 0)
  await system.stop()
  t.pass()
})

interface Greeting {
  readonly name: string
  readonly replyTo: Ref<string>
}
type GreeterContext = ActorContext<Greeting, Ref<CounterMessage>>

/** A plain function, as in nact's documentation. */
function greet(greeted: number, { name, replyTo }: Greeting, { name: own }: GreeterContext): number {
  if (name === "") throw new Error("empty name")
  dispatch(replyTo, `${own} greets ${name}, number ${greeted + 1}`)
  return greeted + 1
}

test("spawn: a plain nact actor runs below a Troupe actor, replies to it, and is restarted after a crash", async (t) => {
  const running = withCounter()
  const { system, log } = running
  const greeter = spawn(running.counter, greet, "greeter", { initialState: 0 })
  const request = (name: string) =>
    system.ask<Greeting, string>(greeter, (replyTo) => ({ name, replyTo: replyTo as Ref<string> }), 10_000)
  t.deepEqual(await request("Ada"), { ok: true, value: "greeter greets Ada, number 1" })
  t.deepEqual(await request("Bob"), { ok: true, value: "greeter greets Bob, number 2" })
  t.like(await nodeAt(running, "/counter/greeter"), { kind: "nact", handled: 2, restarts: 0 })

  t.false((await request("")).ok)
  await until(() => system.counters().restarts === 1)
  t.deepEqual(await request("Ada"), { ok: true, value: "greeter greets Ada, number 1" })
  t.like(await nodeAt(running, "/counter/greeter"), { restarts: 1, lastError: "empty name" })
  t.is(log.lines.filter(({ message }) => message === "actor crashed").length, 1)
  t.throws(() => spawn(running.counter, greet, "greeter", { initialState: 0 }), { message: /already exists/ })

  stop(greeter)
  await until(async () => (await nodeAt(running, "/counter/greeter")) === undefined)
  await system.stop()
})

test("a plain nact actor knows its parent, its children and itself, and ends with its parent", async (t) => {
  const { system, counter } = withCounter()
  const ended: string[] = []
  const child = (state: undefined, _message: "go", context: ActorContext<"go", Ref<CounterMessage>>) => {
    dispatch(context.parent, { kind: "add", by: context.children.size })
    if (context.children.size === 0) {
      spawn(context.self, () => undefined, "grandchild", {
        afterStop: () => void ended.push("grandchild"),
      })
      dispatch(context.self, "go")
    }
    return state
  }
  const made = spawn(counter, child, "child", { afterStop: () => void ended.push("child") })
  dispatch(made, "go")
  await until(async () => (await sum(counter)) === 1)
  await system.stop()
  t.deepEqual(ended, ["grandchild", "child"])
  t.is(system.counters().actors, 0)
})

test("shutdownAfter: a plain nact actor without messages ends, and is not started again", async (t) => {
  const { sim, system, ...running } = simulated()
  const parent = system.nactRef(system.spawn({ id: "parent", actor: scripted({}), config: undefined }))
  const received: string[] = []
  const made = spawn(parent, (_: undefined, text: string) => void received.push(text), "made", { shutdownAfter: 1000 })
  const isAlive = () => system.counters().actors === 2
  dispatch(made, "first")
  await sim.runFor(900)
  dispatch(made, "second")
  await sim.runFor(900)
  t.true(isAlive())
  await sim.runFor(200)
  t.false(isAlive())
  t.deepEqual(received, ["first", "second"])
  t.deepEqual(running.dead, [])
  await sim.settle(system.stop(), { withinMs: 1000 })
})

test("dispatch, query and stop reach an actor in another thread", async (t) => {
  const { system } = start()
  const url = new URL("./threads/worker.ts", import.meta.url).href
  const parent = scripted({
    start: (context) => void context.spawnThread({ id: "worker", entry: { kind: "module", url, config: {} } }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  const child = system.nactRef(createActorRef<WorkerMessage>("/parent/worker/child"))
  const get = () => query(child, (replyTo: Ref<number>): WorkerMessage => ({ kind: "get", replyTo }), 10_000)
  await until(async () => (await get().catch(() => undefined)) === 100)
  dispatch(child, { kind: "add", by: 1 })
  t.is(await get(), 101)
  stop(child)
  await until(async () => (await get().catch(() => undefined)) === 100)
  t.throws(() => spawn(child, () => undefined, "mine"), { message: /in another thread/ })
  await system.stop()
})
