import test from "ava"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import type { MemoryClusterApi } from "../../../support/memory-cluster-api.ts"
import { dualStack, service } from "../../../support/service.ts"
import { until } from "../../../support/until.ts"
import { startController, type RunningController, injectWriteFailures } from "../../../support/allocator/running.ts"
import { isNightly } from "../../../support/requires.ts"

/*
 * Each decision causes one Event. A reconcile must see a decision that is queued behind a write in flight, or it would
 * repeat the Event.
 */

const reported = ({ events }: MemoryClusterApi) =>
  events.map(({ key, reason, message }) => `${key} ${reason}: ${message}`)

/** Delays write responses until the returned function is called. */
function held(api: MemoryClusterApi): () => void {
  let answer = () => {}
  api.beforeAnswer = () => new Promise<void>((resolve) => (answer = resolve))
  return () => {
    api.beforeAnswer = () => undefined
    answer()
  }
}

/** Reconciles the Service during a write, then waits for its address. */
async function reconcileDuringWrite(
  { api, addresses, metrics, system }: RunningController,
  answer: () => void,
): Promise<void> {
  const { reconciles } = await metrics()
  api.changeService("ns/web", { labels: { a: "b" } })
  await until(async () => (await metrics()).reconciles > reconciles)
  answer()
  await until(() => addresses("ns/web") === "10.0.0.0")
  await until(() => api.events.some(({ uid }) => uid === api.services.get("ns/web")?.uid))
  await system.stop()
}

test("one Event is sent if a pool appears during a status write and the watch overtakes the response", async (t) => {
  const running = startController({})
  const { api, pools } = running
  const answer = held(api)
  api.putService(service("ns/web"))
  await until(() => api.writes.length === 1)
  pools({ p: ["10.0.0.0/30"] })
  await until(async () => (await running.explain("ns/web"))?.assignment !== undefined)
  await reconcileDuringWrite(running, answer)
  t.deepEqual(reported(api), ['ns/web IPAllocated: Assigned IP ["10.0.0.0"]'])
})

test("one Event is sent if a Service is recreated during its predecessor's status write", async (t) => {
  const running = startController({ p: ["10.0.0.0/30"] })
  const { api } = running
  const answer = held(api)
  api.putService(service("ns/web"))
  await until(() => api.writes.length === 1)
  await until(() => api.events.length === 1)
  api.deleteService("ns/web")
  api.putService(service("ns/web"))
  await until(async () => (await running.explain("ns/web"))?.service.uid === api.services.get("ns/web")?.uid)
  await reconcileDuringWrite(running, answer)
  t.deepEqual(reported(api), Array(2).fill('ns/web IPAllocated: Assigned IP ["10.0.0.0"]'))
})

const layouts = [
  { a: ["10.0.0.0/27"], b: ["10.0.1.0/27", "fc00::/123"] },
  { a1: ["10.0.0.0/28"], a2: ["10.0.0.16/28"], b: ["10.0.1.0/27", "fc00::/123"] },
  { a: ["10.0.0.0/27"], b: ["10.0.1.0/27", "fc00::/123"], c: ["10.0.2.0/32"] },
]

for (let seed = 1; seed <= (isNightly ? 100 : 20); seed++)
  test.serial(`delayed and failed writes never duplicate an Event; seed ${seed}`, async (t) => {
    const simulator = simulate(seed)
    const environment = simulator.environment("controller")
    const { api, addresses, pools, system } = startController({}, { environment })
    injectWriteFailures(api, environment)

    const below = (n: number) => environment.random.u32() % n
    for (let step = 0; step < 150; step++) {
      const keys = [...api.services.keys()]
      const key = keys[below(Math.max(keys.length, 1))]
      const choice = below(100)
      if (choice < 40) api.putService(service(`ns/s${below(12)}`, choice < 12 ? dualStack : {}))
      else if (choice < 50 && key !== undefined) api.deleteService(key)
      else if (choice < 70 && key !== undefined) api.changeService(key, { labels: { step: String(step) } })
      else if (choice < 80) pools(layouts[below(layouts.length)] ?? {})
      await simulator.runFor(below(50))
    }

    api.beforeWrite = () => undefined
    pools(layouts[0] ?? {})
    await simulator.runUntil(() => [...api.services.keys()].every((key) => addresses(key) !== ""), {
      withinMs: 120_000,
    })

    const assigned = api.events
      .filter(({ reason }) => reason === "IPAllocated")
      .map(({ uid, message }) => `${uid} ${message}`)
    t.true(assigned.length > 10)
    t.deepEqual(
      assigned.filter((one, i) => assigned.indexOf(one) < i),
      [],
    )
    await simulator.settle(system.stop(), { withinMs: 60_000 })
  })
