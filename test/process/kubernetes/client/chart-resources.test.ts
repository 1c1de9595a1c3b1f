import test, { type ExecutionContext } from "ava"
import { ChartResourceWatcher } from "../../../../kubernetes/client/writers/chart-resources.ts"
import { getObjectAt, asString, asStringArray } from "../../../../common/json.ts"
import { pool } from "../../../support/cli/small-cluster.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { accelerated, memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const apiVersion = "metallb.io/v1beta1"
const item = (name: string, range: string) => ({ kind: "IPAddressPool", name, spec: { addresses: [range] } })

async function start(t: ExecutionContext, isLeader = () => true) {
  const { server, client } = await embeddedCluster(t)
  const { objects } = server
  const { cluster } = await client()
  const resources = new ChartResourceWatcher({
    cluster,
    namespace: ours,
    secretName: "values",
    hasSources: true,
    isLeader,
    onChecked: () => undefined,
    log: memoryLog(),
    time: accelerated(100),
  })
  t.teardown(() => resources.stop())
  return {
    objects,
    pools: () =>
      objects
        .list(apiVersion, "IPAddressPool")
        .map((object) => `${object.metadata.name} ${asStringArray(getObjectAt(object, "spec")["addresses"]).join()}`),
    /** Writes the Secret, and returns the message of the resulting Event. */
    apply: async (items: unknown): Promise<string> => {
      for (const { metadata } of objects.list("v1", "Event")) objects.delete("v1", "Event", metadata.name ?? "", ours)
      const data = { "resources.json": btoa(JSON.stringify(items)) }
      objects.put({ apiVersion: "v1", kind: "Secret", metadata: { name: "values", namespace: ours }, data })
      await until(() => objects.list("v1", "Event").length > 0, "an Event")
      return asString(getObjectAt(objects.list("v1", "Event")[0])["message"])
    },
  }
}

test("resources are created, updated, deleted and restored", async (t) => {
  const { objects, apply, pools } = await start(t)
  t.regex(await apply([item("a", "10.0.0.0/24"), item("b", "10.0.1.0/24")]), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24", "b 10.0.1.0/24"])
  await apply([item("a", "10.0.0.0/23")])
  t.deepEqual(pools(), ["a 10.0.0.0/23"])
  objects.delete(apiVersion, "IPAddressPool", "a", ours)
  await until(() => pools().length === 1, "the pool is back")
})

test("a user's object stays, even with a listed name or a copied annotation", async (t) => {
  const { objects, apply, pools } = await start(t)
  const annotations = { "chart.troupe.dev/generated-as": "values/a" }
  objects.put({ ...pool("mine", ["10.9.0.0/24"]), metadata: { name: "mine", namespace: ours, annotations } })
  t.regex(await apply([item("a", "10.0.0.0/24"), item("mine", "10.0.1.0/24")]), /^IPAddressPool mine already exists/)
  t.deepEqual(pools(), ["a 10.0.0.0/24", "mine 10.9.0.0/24"])
  await apply([])
  t.deepEqual(pools(), ["mine 10.9.0.0/24"])
})

test("a pool that an AddressSource has left stays, until the values list one of its name", async (t) => {
  const { objects, apply, pools } = await start(t)
  const labels = { "troupe.dev/address-source": "a" }
  objects.put({ ...pool("a", ["10.9.0.7/32"]), metadata: { name: "a", namespace: ours, labels } })
  await apply([])
  t.deepEqual(pools(), ["a 10.9.0.7/32"])
  t.regex(await apply([item("a", "10.0.0.0/24")]), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
})

test("edits of the source and the advertisement of addresses=dhcp stay", async (t) => {
  const { objects, apply } = await start(t)
  const kinds = [
    ["troupe.dev/v1beta1", "AddressSource", { dhcp: {} }],
    [apiVersion, "L2Advertisement", { ipAddressPools: ["a"] }],
  ] as const
  const items = kinds.map(([, kind, spec]) => ({ kind, name: "a", spec }))
  const list = () => kinds.flatMap(([version, kind]) => objects.list(version, kind))
  await apply(items)
  const nodeSelectors = [{ matchLabels: { rack: "1" } }]
  for (const object of list()) objects.put({ ...object, spec: { ...getObjectAt(object, "spec"), nodeSelectors } })
  t.regex(await apply([...items, item("b", "10.0.1.0/24")]), /are applied/)
  t.like(list(), [{ spec: { nodeSelectors } }, { spec: { nodeSelectors } }])
  await apply([])
  t.deepEqual(list(), [])
})

test("invalid values change nothing", async (t) => {
  const { objects, apply, pools } = await start(t)
  objects.put(pool("mine", ["10.9.0.0/24"]))
  await apply([item("a", "10.0.0.0/24")])
  for (const items of [[item("b", "10.0.0.300/24")], [item("b", "10.9.0.0/25")], [{ kind: "Pod", name: "b" }], {}]) {
    t.regex(await apply(items), /Nothing was changed/)
    t.deepEqual(pools(), ["a 10.0.0.0/24", "mine 10.9.0.0/24"])
  }
})

test("a standby controller writes nothing until it leads", async (t) => {
  const standby = { leads: false, polls: 0 }
  const { apply, pools } = await start(t, () => {
    standby.polls++
    return standby.leads
  })
  const applied = apply([item("a", "10.0.0.0/24")])
  await until(() => standby.polls >= 3 || pools().length > 0, "the standby has read the values")
  t.deepEqual(pools(), [])
  standby.leads = true
  await applied
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
})
