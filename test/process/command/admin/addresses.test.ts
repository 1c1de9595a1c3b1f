// `troupe addresses import` into a new cluster, with a real controller.
import test, { type ExecutionContext } from "ava"
import { exportAddresses, importAddresses } from "../../../../command/admin/addresses.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { parseAddressRecords, retentionConfigMap } from "../../../../config/address-records.ts"
import { addresses, namespace, pool, service, stage } from "../../../support/controller/processes.ts"
import { connectTo } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

async function start(t: ExecutionContext) {
  const fixture = await stage()
  t.teardown(fixture.close)
  const cluster = await connectTo(fixture.api)
  const restore = (backup: string) =>
    importAddresses(cluster, namespace, parseAddressRecords(backup).records, Date.now())
  return { ...fixture, cluster, restore }
}

test.serial(
  "newcomers get the addresses of deleted Services, the oldest first, and the others keep theirs",
  async (t) => {
    const { api, cluster, controller, restore } = await start(t)
    await restore(`
    default/dns 10.0.0.1
    default/web 10.0.0.2
    tests/later 10.0.0.3 2026-01-02T00:00:00.000Z
    tests/sooner 10.0.0.4 2026-01-01T00:00:00.000Z
    default/old 10.0.0.5 2026-01-03T00:00:00.000Z`)
    // A backup of a cluster that is half restored must say the same.
    await importAddresses(cluster, namespace, await exportAddresses(cluster, namespace), Date.now())

    api.objects.put(pool("lan", "10.0.0.1-10.0.0.5"))
    controller("one")
    for (const name of ["first", "second", "web", "dns"]) {
      api.objects.put(service(name))
      await until(() => addresses(api).get(name) !== "")
    }
    const expected = { first: "10.0.0.5", second: "10.0.0.4", web: "10.0.0.2", dns: "10.0.0.1" }
    t.deepEqual(Object.fromEntries(addresses(api)), expected)
  },
)

test.serial("an import is refused if the controller retains no addresses, also before the first pool", async (t) => {
  const { api, controller, restore } = await start(t)
  controller("one", "--address-retention=0")
  await until(
    () => "retention" in getObjectAt(api.objects.get("v1", "ConfigMap", retentionConfigMap, namespace), "data"),
  )
  await t.throwsAsync(restore("default/web 10.0.0.2"), { message: /^Nothing was imported.*--address-retention=0/ })
})
