import test from "ava"
import type { HostNetworkConfigReader } from "../../../../common/host-network.ts"
import { ok } from "../../../../common/result.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"

test("speakers report their gateway, and do not announce a Service that has its address", async (t) => {
  let gateway: string = web
  const host: Pick<HostNetworkConfigReader, "addresses" | "listRoutes" | "reach"> = {
    addresses: () => [],
    listRoutes: () =>
      ok([
        { table: 254, prefix: "10.244.1.0/24", interfaceIndex: 1, gateway: "10.0.0.2" },
        { table: 254, prefix: "0.0.0.0/0", interfaceIndex: 1, gateway },
      ]),
    reach: () => ok({ interfaceIndex: 1, gateway: "fe80::1" }),
  }
  const world = cluster(1, {
    environmentOf: (_, environment) => ({ ...environment, host: host as HostNetworkConfigReader }),
  })
  await world.settled()
  t.deepEqual(world.api.configurationReports.get("speaker-alpha")?.gateways, [web])
  t.deepEqual(await world.client.resolve(web, world.sim), [])
  gateway = "192.0.2.1"
  await world.sim.runFor(60_000)
  t.deepEqual(await world.client.resolve(web, world.sim), ["charlie"])
})
