import { stripTypeScriptTypes } from "node:module"
import test from "ava"
import type { Actor } from "../../../supervision/actor.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { startActorSystem } from "../../../supervision/system.ts"
import { readBlocks } from "../../support/docs.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"

test("the README's actor counts, replies and logs", async (t) => {
  const source = stripTypeScriptTypes(readBlocks("../supervision/README.md")[0]?.text ?? "")
  const module: { counter: Actor<object, number, object> } = await import(
    `data:text/javascript,${encodeURIComponent(source)}`
  )
  const [sim, log] = [simulate(1), memoryLog()]
  const system = startActorSystem({ name: "readme", environment: sim.environment("node-1"), log })
  const counter = system.spawn({ id: "counter", actor: module.counter, config: { first: 40 } })
  system.send(counter, { kind: "add", amount: 2 })
  const reply = system.ask(counter, (replyTo) => ({ kind: "read", replyTo }), 1_000)
  t.deepEqual(await sim.settle(reply, { withinMs: 1_000 }), { ok: true, value: 42 })
  await sim.runUntil(() => log.lines.join().includes('"count":42'), { withinMs: 2_000 })
  await sim.settle(system.stop(), { withinMs: 1_000 })
})
