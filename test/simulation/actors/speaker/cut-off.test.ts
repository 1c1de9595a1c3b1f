import test from "ava"
import { quickCluster } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"

test("a node whose link is cut claims no ServiceL2Status, although it still reaches the API server", async (t) => {
  const hosts = ["alpha", "bravo", "charlie"]
  const it = quickCluster(seed, { extra: Object.fromEntries(hosts.map((host, i) => [host, [`192.0.2.${i + 1}`]])) })
  const listClaimants = () => hosts.filter((host) => it.api.serviceStatuses.get(`layer2 ${host}`)?.services.size)
  await it.settled()
  await it.sim.runFor(3_000)
  t.deepEqual(listClaimants(), ["charlie"])

  it.sim.network.setLink("charlie", "eth0", false)
  it.sim.network.partition("charlie", undefined, "tcp-udp")
  await it.sim.runFor(40_000)
  t.deepEqual(listClaimants(), ["bravo"])
})
