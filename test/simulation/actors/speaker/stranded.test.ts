// While a pool is renamed or split, its addresses are in no pool.
import test from "ava"
import { poolNamed } from "../../../support/configuration.ts"
import { quickCluster, web } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"

test("an address that is in no pool fails over, and has one owner", async (t) => {
  const it = quickCluster(seed)
  it.api.configure({ bgpAdvertisements: [] })
  await it.settled()
  const before = await it.client.resolve(web, it.sim)
  it.api.configure({ pools: [poolNamed("first", { addresses: ["198.51.100.0/24"] })] })
  await it.sim.runFor(1_000)
  t.deepEqual(await it.client.resolve(web, it.sim), before)

  it.sim.network.killProcess(before[0] ?? "")
  await it.sim.runFor(10_000)
  const after = await it.client.resolve(web, it.sim)
  t.is(after.length, 1)
  t.notDeepEqual(after, before)
})
