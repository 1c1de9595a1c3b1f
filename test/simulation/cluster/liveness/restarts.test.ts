import test from "ava"
import { quickCluster, web } from "../../../support/liveness/cluster.ts"

for (const thread of ["cluster", "layer2"])
  test(`heartbeats keep a rotated key when the ${thread} thread restarts`, async (t) => {
    const it = quickCluster(1, { keyOf: () => "first" })
    await it.settled()
    for (const host of it.hosts) it.rotateKey(host, "second")
    await it.sim.runFor(3000)
    t.true(await it.killActor("charlie", `/speaker/${thread}`))
    await it.sim.runFor(20_000)
    t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
    const { heartbeats = {} } = (await it.metrics("bravo"))?.layer2?.liveness ?? {}
    t.true(Object.values(heartbeats).some(({ responsive }) => responsive.includes("charlie")))
  })

for (const others of [[], ["announcer"]])
  test(`a takeover outlives a crash of ${["layer2", ...others].join(" and ")}`, async (t) => {
    const it = quickCluster(1)
    await it.settled()
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 1000)
    for (const id of ["layer2", ...others]) t.true(await it.killActor("bravo", `/speaker/${id}`))
    await it.sim.runFor(40)
    t.deepEqual(await it.client.resolve(web, it.sim), ["bravo"])
  })

test("an announcer that crashes during the shutdown does not take its address back", async (t) => {
  const it = quickCluster(1)
  await it.settled()
  void it.leave("charlie")
  await it.sim.runFor(1)
  t.true(await it.killActor("charlie", "/speaker/announcer"))
  await it.answeredBy("bravo", 100)
  for (let i = 0; i < 50; i++) t.deepEqual(await it.client.resolve(web, it.sim), ["bravo"])
})
