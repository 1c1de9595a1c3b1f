import test from "ava"
import { service } from "../../../support/service.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { until } from "../../../support/until.ts"
import { startController, type RunningController } from "../../../support/allocator/running.ts"
import { playChaos } from "./chaos.ts"

/** Records the sequence of distinct statuses of each Service. */
function recordStatuses(running: RunningController): Map<string, string[]> {
  const statuses = new Map<string, string[]>()
  const check = running.api.onService
  running.api.onService = (key, facts) => {
    check(key, facts)
    if (facts === undefined) return void statuses.delete(key)
    const now = facts.ingress.map(({ ip }) => ip).join(" ")
    const before = statuses.get(key) ?? []
    if (before.at(-1) !== now) statuses.set(key, [...before, now])
  }
  return statuses
}

const pools = { a: ["10.0.0.0/27"], b: ["10.0.1.0/27", "fc00::/123"], c: ["10.0.2.0/28"] }

for (const victim of [
  "/controller",
  "/controller/api",
  "/controller/writer",
  "/controller/allocator",
  "/controller/allocator/pools/a",
  "/controller/allocator/services/ns/s0",
])
  test(`after a crash of ${victim}, Services keep their addresses and allocation continues`, async (t) => {
    const running = startController(pools)
    const { api, addresses, system, duplicates, metrics } = running
    const statuses = recordStatuses(running)
    const keys = Array.from({ length: 12 }, (_, i) => `ns/s${i}`)
    for (const key of keys) api.putService(service(key))
    await until(() => keys.every((key) => addresses(key) !== ""))
    const before = keys.map(addresses)
    for (let round = 0; round < 3; round++) {
      await until(() => system.kill(victim))
      const late = `ns/late${round}`
      api.putService(service(late))
      await until(() => addresses(late) !== "")
    }
    await until(async () => (await metrics()).pools.reduce((n, { inUse }) => n + inUse, 0n) === 15n)
    await system.stop()
    t.deepEqual(keys.map(addresses), before)
    t.deepEqual(duplicates, [])
    for (const [key, all] of statuses) t.true(all.length <= 2, `${key}: ${all.join(" → ")}`)
  })

const rareSeeds = [
  // A manual pool returns for a Service that no longer requests it.
  [83, 114, 175_206_072, 809_835_969, 809_836_690],
  // A Service changes its request while its range is away, and changes it back.
  [2_068_898_876, 2_068_899_747],
  // The only Service in the records is deleted just as the leader changes.
  [2_068_899_133, 90_020_891, 1_964_454_849],
].flat()
for (const seed of [...Array.from({ length: 12 }, (_, i) => i + 1), ...rareSeeds])
  test.serial(`faults during Service churn never duplicate, move or give away an address; seed ${seed}`, async (t) => {
    t.deepEqual((await playChaos(seed)).violations, [])
  })

test("an address granted to a Service actor that then crashes is released", async (t) => {
  for (let steps = 1; steps <= 40; steps++) {
    const simulator = simulate(steps)
    const { api, addresses, system, metrics } = startController(pools, {
      environment: simulator.environment("controller"),
    })
    await simulator.runFor(100)
    api.putService(service("ns/web", { annotations: { "metallb.io/address-pool": "a" } }))
    let left = steps
    await simulator.runUntil(() => left-- <= 0, { withinMs: 1_000 }).catch(() => undefined)
    api.changeService("ns/web", { annotations: { "metallb.io/address-pool": "b" } })
    await simulator.settle(system.kill("/controller/allocator/services/ns/web"), { withinMs: 1_000 })
    await simulator.runUntil(() => addresses("ns/web") === "10.0.1.0", { withinMs: 10_000 })
    await simulator.runFor(1_000)
    const seen = await simulator.settle(metrics(), { withinMs: 1_000 })
    t.deepEqual(
      seen.pools.map(({ pool, inUse }) => `${pool} ${inUse}`),
      ["a 0", "b 1", "c 0"],
      `after ${steps} steps`,
    )
    await simulator.settle(system.stop(), { withinMs: 10_000 })
  }
})

test("waiting Services do not requeue each other while a pool restarts", async (t) => {
  const simulator = simulate(1)
  const { api, addresses, system } = startController(
    { a: ["10.0.0.0/32"] },
    { environment: simulator.environment("controller") },
  )
  for (const key of ["ns/a", "ns/b", "ns/c"]) api.putService(service(key))
  await simulator.runFor(100)
  await simulator.settle(system.kill("/controller/allocator/pools/a"), { withinMs: 1_000 })
  api.putService(service("ns/d"))
  const steps = simulator.trace.length
  await simulator.runUntil(() => simulator.trace.length > steps + 5_000 || simulator.nowMs() > 1_000, {
    withinMs: 2_000,
  })
  t.true(simulator.trace.length < steps + 5_000)
  t.is(["ns/a", "ns/b", "ns/c", "ns/d"].map(addresses).join(""), "10.0.0.0")
  await simulator.settle(system.stop(), { withinMs: 10_000 })
})
