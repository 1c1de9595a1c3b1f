import test, { type ExecutionContext } from "ava"
import { createLossFinder } from "../../../../decisions/values-loss.ts"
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
    createLossFinder,
    onChecked: () => undefined,
    log: memoryLog(),
    time: accelerated(100),
  })
  t.teardown(() => resources.stop())
  return {
    objects,
    /** Creates a Service that shows this address. No pool's status knows of it. */
    show: (ip: string) => {
      const metadata = { name: "web", namespace: "default" }
      const web = { apiVersion: "v1", kind: "Service", metadata, spec: { type: "LoadBalancer", ports: [{ port: 80 }] } }
      objects.put({ ...web, status: { loadBalancer: { ingress: [{ ip }] } } })
    },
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

const layer2 = (name: string, spec: object = {}) => ({ kind: "L2Advertisement", name, spec })
const bgp = { kind: "BGPAdvertisement", name: "bgp" }
const peer = { kind: "BGPPeer", name: "tor", spec: { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" } }
const used = item("a", "10.0.0.0/24")
const restrict = (serviceAllocation: object) => ({ ...used, spec: { ...used.spec, serviceAllocation } })
const forTeam = (team: string) => restrict({ namespaceSelectors: [{ matchLabels: { team } }] })

for (const [slip, before, after, loss] of [
  ["drop the pool", [used, layer2("x")], [item("b", "10.0.1.0/24"), layer2("x")], "IPAddressPool a"],
  ["rename the pool", [used], [item("b", "10.0.0.0/24")], "IPAddressPool a"],
  ["shrink the pool", [used], [item("a", "10.0.0.0/25")], "a range of IPAddressPool a"],
  ["drop the advertisement", [used, layer2("x")], [used], "the last L2Advertisement of IPAddressPool a"],
  ["advertise another pool", [used, layer2("x")], [used, layer2("x", { ipAddressPools: ["b"] })], "the last L2Adv"],
  ["drop the peer", [used, bgp, peer], [used, bgp], "the last BGPAdvertisement or BGPPeer of IPAddressPool a"],
  ["drop BGP beside layer 2", [used, layer2("x"), bgp, peer], [used, layer2("x")], "the last BGPAdvertisement"],
  ["drop the peer beside layer 2", [used, layer2("x"), bgp, peer], [used, layer2("x"), bgp], "the last BGPAdv"],
  ["drop layer 2 beside BGP", [used, layer2("x"), bgp, peer], [used, bgp, peer], "the last L2Advertisement"],
  ["reserve the pool for a namespace", [used], [restrict({ namespaces: ["shop"] })], "the access to IPAddressPool a"],
  ["select other namespaces", [forTeam("default")], [forTeam("shop")], "the access to IPAddressPool a"],
] as const)
  test(`values that ${slip} change nothing while a Service needs it`, async (t) => {
    const { objects, show, apply } = await start(t)
    const list = () =>
      ["IPAddressPool", "L2Advertisement", "BGPAdvertisement"].map((kind) => objects.list(apiVersion, kind))
    for (const name of ["default", "shop"])
      objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels: { team: name } } })
    await apply(before)
    show("10.0.0.200")
    const applied = list()
    t.regex(await apply(after), new RegExp(`^Nothing was changed, .* drop ${loss}.* default/web needs for 10.0.0.200`))
    t.deepEqual(list(), applied)
    objects.delete("v1", "Service", "web", "default")
    t.regex(await apply(after), /are applied/)
  })

test("values that avoid the address of a Service change nothing", async (t) => {
  const { show, apply } = await start(t)
  await apply([used])
  show("10.0.0.0")
  t.regex(await apply([{ ...used, spec: { ...used.spec, avoidBuggyIPs: true } }]), /^Nothing was changed/)
})

test("the values keep what another resource refers to", async (t) => {
  const { objects, apply } = await start(t)
  const community = { kind: "Community", name: "c", spec: { communities: [{ name: "local", value: "1:1" }] } }
  const profile = { kind: "BFDProfile", name: "fast" }
  const fastPeer = { ...peer, spec: { ...peer.spec, bfdProfile: "fast" } }
  await apply([used, community, profile, fastPeer])
  const metadata = { name: "mine", namespace: ours }
  objects.put({ apiVersion, kind: "BGPAdvertisement", metadata, spec: { communities: ["local"] } })
  t.regex(await apply([used, profile, fastPeer]), /^Nothing was changed.* BGPAdvertisement mine: .*local/)
  t.regex(await apply([used, community, fastPeer]), /^Nothing was changed.* BGPPeer tor: .*fast/)
  t.regex(await apply([used, community]), /are applied/)
})

test("a used pool can grow, get wholly new ranges, and change its advertisement", async (t) => {
  const { show, apply, pools } = await start(t)
  await apply([used, layer2("x")])
  show("10.0.0.200")
  for (const items of [
    [used, layer2("renamed")],
    [restrict({ namespaces: ["default"] }), layer2("x")],
    [item("a", "10.0.0.0/23"), layer2("x"), bgp, peer],
    [item("a", "10.7.0.0/24"), layer2("x"), bgp, peer],
  ])
    t.regex(await apply(items), /are applied/)
  t.deepEqual(pools(), ["a 10.7.0.0/24"])
})

test("an edit stays until its item changes, and after that while a Service needs it", async (t) => {
  const { objects, show, apply, pools } = await start(t)
  await apply([used])
  for (const object of objects.list(apiVersion, "IPAddressPool"))
    objects.put({ ...object, spec: { addresses: ["10.0.0.0/24", "10.5.0.0/24"] } })
  t.regex(await apply([used, layer2("x")]), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24,10.5.0.0/24"])
  show("10.5.0.1")
  t.regex(await apply([item("a", "10.0.0.0/23"), layer2("x")]), /drop a range of IPAddressPool a/)
  objects.delete("v1", "Service", "web", "default")
  await apply([item("a", "10.0.0.0/23")])
  t.deepEqual(pools(), ["a 10.0.0.0/23"])
})

test("a detached pool keeps the advertisement of the values", async (t) => {
  const { objects, show, apply } = await start(t)
  await apply([used, layer2("x")])
  objects.put(pool("a", ["10.0.0.0/24"]))
  show("10.0.0.200")
  t.regex(await apply([]), /the last L2Advertisement/)
})

test("the values keep the source of a pool that a Service uses", async (t) => {
  const { objects, show, apply, pools } = await start(t)
  await apply([{ kind: "AddressSource", name: "a", spec: { dhcp: {} } }, layer2("x")])
  const labels = { "troupe.dev/address-source": "a" }
  objects.put({ ...pool("a", ["10.9.0.7/32"]), metadata: { name: "a", namespace: ours, labels } })
  show("10.9.0.7")
  t.regex(await apply([layer2("x")]), /drop IPAddressPool a/)
  t.regex(await apply([item("a", "10.9.0.0/24"), layer2("x")]), /are applied/)
  t.deepEqual([pools(), objects.list("troupe.dev/v1beta1", "AddressSource")], [["a 10.9.0.0/24"], []])
})

test("without the Secret, the resources stay, and an Event says so", async (t) => {
  const { objects, apply, pools } = await start(t)
  await apply([used])
  objects.delete("v1", "Secret", "values", ours)
  await until(() => objects.list("v1", "Event").some((event) => getObjectAt(event)["reason"] === "ValuesMissing"))
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
  t.is(objects.list(apiVersion, "IPAddressPool")[0]?.metadata.ownerReferences, undefined)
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
