import test from "ava"
import { Actor as NactActor } from "nact/lib/actor.js"
import type { Actor } from "../../../supervision/actor.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { simulated, start } from "../../support/supervision/harness.ts"

type CounterMessage =
  { readonly kind: "add"; readonly by: number } | { readonly kind: "get"; readonly replyTo: ActorRef<number> }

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

test("two systems with the same paths are independent", async (t) => {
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

for (const method of ["dispatch", "processNext"] as const) {
  test.serial(`without nact's ${method}, a second message does not arrive`, async (t) => {
    const { sim, system } = simulated()
    const ref = system.spawn({ id: "counter", actor: counter, config: undefined })
    const increment = () => {
      system.send(ref, { kind: "add", by: 1 })
      return sim.settle(system.ask(ref, get, 100), { withinMs: 1_000 })
    }
    t.deepEqual(await increment(), { ok: true, value: 1 })
    const original = NactActor.prototype[method]
    t.teardown(() => void Object.assign(NactActor.prototype, { [method]: original }))
    Object.assign(NactActor.prototype, { [method]: () => {} })
    t.deepEqual(await increment(), { ok: false, error: { kind: "timeout" } })
  })
}
