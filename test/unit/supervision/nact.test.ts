import test from "ava"
import type { Actor } from "../../../supervision/actor.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { scripted, start } from "../../support/supervision/harness.ts"
import { until } from "../../support/until.ts"
import type { WorkerMessage } from "./threads/worker.ts"

type CounterMessage =
  | { readonly kind: "add"; readonly by: number }
  | { readonly kind: "get"; readonly replyTo: ActorRef<number> }

const counter: Actor<undefined, number, CounterMessage> = {
  kind: "counter",
  start: () => 0,
  receive(sum, message, context) {
    if (message.kind === "add") return sum + message.by
    context.send(message.replyTo, sum)
    return sum
  },
}

const get = (replyTo: ActorRef<number>): CounterMessage => ({ kind: "get", replyTo })

test("nact reaches the actors of each system, and no longer after its stop", async (t) => {
  const [one, other] = [start().system, start().system]
  const ref = one.spawn({ id: "counter", actor: counter, config: undefined })
  other.spawn({ id: "counter", actor: counter, config: undefined })
  one.send(ref, { kind: "add", by: 2 })
  other.send(ref, { kind: "add", by: 3 })
  t.deepEqual(await one.ask(ref, get, 10_000), { ok: true, value: 2 })
  await one.stop()
  one.send(ref, { kind: "add", by: 1 })
  t.like(await one.ask(ref, get, 10_000), { ok: false, error: { kind: "exit", exit: { reason: "gone" } } })
  await t.notThrowsAsync(one.stop())
  t.deepEqual(await other.ask(ref, get, 10_000), { ok: true, value: 3 })
  await other.stop()
})

test("nact reaches an actor in another thread, also after its restart", async (t) => {
  const { system } = start()
  const url = new URL("./threads/worker.ts", import.meta.url).href
  const parent = scripted({
    start: (context) => void context.spawnThread({ id: "worker", entry: { kind: "module", url, config: {} } }),
  })
  system.spawn({ id: "parent", actor: parent, config: undefined })
  const child = createActorRef<WorkerMessage>("/parent/worker/child")
  const read = async () => {
    const reply = await system.ask<WorkerMessage, number>(child, (replyTo) => ({ kind: "get", replyTo }), 10_000)
    return reply.ok ? reply.value : undefined
  }
  await until(async () => (await read()) === 100)
  system.send(child, { kind: "add", by: 1 })
  t.is(await read(), 101)
  await system.kill(child.path)
  await until(async () => (await read()) === 100)
  await system.stop()
})
