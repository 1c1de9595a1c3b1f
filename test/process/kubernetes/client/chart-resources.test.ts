import test, { type ExecutionContext } from "ava"
import { needsUsers, planValues } from "../../../../decisions/values.ts"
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
  /** For each check so far, whether it has failed. */
  const checks: boolean[] = []
  const resources = new ChartResourceWatcher({
    cluster,
    namespace: ours,
    secretName: "values",
    hasSources: true,
    isLeader,
    rules: { needsUsers, planValues },
    onChecked: (error, isRefused) => void checks.push(isRefused || error !== undefined),
    log: memoryLog(),
    time: accelerated(100),
  })
  t.teardown(() => resources.stop())
  return {
    objects,
    checks,
    /** Creates a Service that shows this address. No pool's status knows of it. */
    show: (ip: string, more: object = {}) => {
      const metadata = { name: "web", namespace: "default", ...more }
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

test("resources are created, updated and restored, and never deleted", async (t) => {
  const { objects, apply, pools } = await start(t)
  t.regex(await apply([item("a", "10.0.0.0/24"), item("b", "10.0.1.0/24")]), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24", "b 10.0.1.0/24"])
  await apply([item("a", "10.0.0.0/25")])
  t.deepEqual(pools(), ["a 10.0.0.0/25", "b 10.0.1.0/24"])
  objects.delete(apiVersion, "IPAddressPool", "a", ours)
  await until(() => pools().length === 2, "the pool is back")
})

test("a user's object stays, even with a listed name or a copied annotation", async (t) => {
  const { objects, apply, pools } = await start(t)
  const annotations = { "chart.troupe.dev/generated-as": "values/a" }
  objects.put({ ...pool("mine", ["10.9.0.0/24"]), metadata: { name: "mine", namespace: ours, annotations } })
  t.regex(await apply([item("a", "10.0.0.0/24"), item("mine", "10.0.1.0/24")]), /^IPAddressPool mine already exists/)
  t.deepEqual(pools(), ["a 10.0.0.0/24", "mine 10.9.0.0/24"])
  t.notRegex(await apply([]), /mine/)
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

const onRack = (rack: string) => ({ nodeSelectors: [{ matchLabels: { rack } }] })
const withSpec = <T extends { readonly spec: object }>(one: T, more: object) => ({
  ...one,
  spec: { ...one.spec, ...more },
})

for (const [slip, changed, loss] of [
  ["replace the range", item("a", "10.7.0.0/24"), "its IP address"],
  ["shrink the pool", item("a", "10.0.0.128/25"), "its IP address"],
  ["avoid the address", withSpec(used, { avoidBuggyIPs: true }), "its IP address"],
  ["reserve the pool for a namespace", restrict({ namespaces: ["shop"] }), "its IP address"],
  ["select other namespaces", forTeam("shop"), "its IP address"],
  ["advertise another pool", layer2("x", { ipAddressPools: ["b"] }), "the layer 2 announcement of"],
  ["advertise from no node", layer2("x", onRack("typo")), "the layer 2 announcement of"],
  ["advertise to another peer", { ...bgp, spec: { peers: ["typo"] } }, "the BGP route to"],
  ["peer from no node", withSpec(peer, { ...onRack("typo"), password: "hunter2" }), "the BGP route to"],
] as const)
  test(`values that ${slip} are refused, and the others are applied`, async (t) => {
    const { objects, show, apply, pools, checks } = await start(t)
    const version = changed.kind === "BGPPeer" ? "metallb.io/v1beta2" : apiVersion
    const read = () => objects.list(version, changed.kind)[0]
    objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "n1", labels: { rack: "1" } } })
    for (const name of ["default", "shop"])
      objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels: { team: name } } })
    const before = [forTeam("default"), layer2("x", onRack("1")), bgp, peer]
    const other = item("b", "10.0.1.0/24")
    await apply(before)
    show("10.0.0.0")
    const spec = getObjectAt(read(), "spec")
    const message = await apply([...before.map((one) => (one.kind === changed.kind ? changed : one)), other])
    t.regex(message, new RegExp(`^${changed.kind} .* default/web would lose ${loss} 10.0.0.0.* kubectl .* patch `))
    t.notRegex(message + JSON.stringify(read()), /hunter2/)
    t.deepEqual([getObjectAt(read(), "spec"), pools().length, checks.at(-1)], [spec, 2, true])
    t.regex(await apply([...before, other]), /are applied/)
    t.notRegex(JSON.stringify(read()), /refused/)
  })

const used6 = item("a", "fd00::/120")
const peer6 = { ...withSpec(peer, { peerAddress: "fd01::1" }), name: "tor6" }
for (const [slip, before, after, patch] of [
  [
    "advertise only to the IPv4 router",
    [bgp, peer, peer6],
    [{ ...bgp, spec: { peers: ["tor"] } }, peer, peer6],
    '"/spec"',
  ],
  [
    "forget dualStackAddressFamily",
    [bgp, withSpec(peer, { dualStackAddressFamily: true })],
    [bgp, peer],
    '"/spec/dualStackAddressFamily","value":false',
  ],
  ["move a session to IPv4", [bgp, peer6], [bgp, { ...peer, name: "tor6" }], '"/spec/peerAddress","value":"192.0.2.1"'],
] as const)
  test(`values that ${slip} are refused for the sake of an IPv6 route`, async (t) => {
    const { show, apply } = await start(t)
    await apply([used6, ...before])
    show("fd00::1")
    t.regex(await apply([used6, ...after]), new RegExp(`would lose the BGP route to fd00::1.*"path":${patch}`))
  })

test("values that leave only nodes with the exclude label are refused", async (t) => {
  const { objects, show, apply } = await start(t)
  const addNode = (name: string, labels: Record<string, string>) =>
    objects.put({ apiVersion: "v1", kind: "Node", metadata: { name, labels } })
  addNode("worker", { rack: "1" })
  addNode("control-plane", { rack: "2", "node.kubernetes.io/exclude-from-external-load-balancers": "" })
  await apply([used, layer2("x")])
  show("10.0.0.1")
  t.regex(await apply([used, layer2("x", onRack("2"))]), /announcement of 10.0.0.1, unless the speakers ignore/)
  t.regex(await apply([used, layer2("x", onRack("1"))]), /are applied/)
})

test("values that select a Service with a shared address by its labels are refused", async (t) => {
  const { objects, show, apply } = await start(t)
  await apply([used, layer2("x")])
  const labels = { app: "web" }
  show("10.0.0.1", { labels, annotations: { "metallb.io/allow-shared-ip": "key" } })
  t.regex(await apply([used, layer2("x", { serviceSelectors: [{ matchLabels: labels }] })]), /would lose the layer 2/)
  t.deepEqual(getObjectAt(objects.list(apiVersion, "L2Advertisement")[0], "spec"), {})
})

test("a peer waits for its BFDProfile, because the speakers would reject the whole configuration", async (t) => {
  const { apply } = await start(t)
  await apply([peer])
  const withBfd = withSpec(peer, { bfdProfile: "fast" })
  t.regex(await apply([withBfd]), /^Nothing was changed.*fast/)
  t.regex(await apply([withBfd, { kind: "BFDProfile", name: "fast" }]), /are applied/)
})

const alias = (name: string) => ({ kind: "Community", name: "c", spec: { communities: [{ name, value: "1:1" }] } })
const profile = (echoMode: boolean) => ({ kind: "BFDProfile", name: "fast", spec: { echoMode } })
for (const [slip, others, before, after] of [
  ["shrink a pool below its aggregate", [{ ...bgp, spec: { aggregationLength: 24 } }], used, item("a", "10.0.0.0/28")],
  ["turn on echo mode for IPv6", [used6, bgp, withSpec(peer6, { bfdProfile: "fast" })], profile(false), profile(true)],
  ["rename a community in use", [used, { ...bgp, spec: { communities: ["x"] } }], alias("x"), alias("y")],
] as const)
  test(`values that ${slip} change nothing, because another resource would become invalid`, async (t) => {
    const { apply } = await start(t)
    t.regex(await apply([before, ...others]), /are applied/)
    t.regex(await apply([after, ...others]), /^Nothing was changed/)
  })

test("a user's resource that is invalid already does not block the values", async (t) => {
  const { objects, apply } = await start(t)
  objects.put({ apiVersion, kind: bgp.kind, metadata: { name: "mine", namespace: ours }, spec: { communities: ["x"] } })
  t.regex(await apply([used]), /are applied/)
})

test("an update keeps a user's label, and removes one that has left the values", async (t) => {
  const { objects, show, apply } = await start(t)
  const advertisement = layer2("x", { ipAddressPoolSelectors: [{ matchLabels: { zone: "lan" } }] })
  await apply([{ ...used, labels: { team: "shop" } }, advertisement])
  for (const { metadata, ...rest } of objects.list(apiVersion, "IPAddressPool"))
    objects.put({ ...rest, metadata: { ...metadata, labels: { ...metadata.labels, zone: "lan" } } })
  show("10.0.0.200")
  t.regex(await apply([item("a", "10.0.0.0/23"), advertisement]), /are applied/)
  t.deepEqual(objects.list(apiVersion, "IPAddressPool")[0]?.metadata.labels, { zone: "lan" })
})

test("the printed patch ends the refusal of a pool's new labels", async (t) => {
  const { objects, show, apply, checks } = await start(t)
  const advertisement = layer2("x", { ipAddressPoolSelectors: [{ matchLabels: { zone: "lan" } }] })
  await apply([{ ...used, labels: { zone: "lan" } }, advertisement])
  show("10.0.0.200")
  const labels = { zone: "dmz" }
  t.regex(await apply([{ ...used, labels }, advertisement]), /"path":"\/metadata\/labels","value":\{"zone":"dmz"\}/)
  for (const object of objects.list(apiVersion, "IPAddressPool"))
    objects.put({ ...object, metadata: { ...object.metadata, labels } })
  await until(() => checks.at(-1) === false, "the refusal has ended")
})

test("a refused update does not strike while its Service is recreated, and the next upgrade is judged anew", async (t) => {
  const { objects, show, apply, pools, checks } = await start(t)
  await apply([used])
  show("10.0.0.200")
  await apply([item("a", "10.7.0.0/24")])
  objects.delete("v1", "Service", "web", "default")
  const seen = checks.length
  await until(() => checks.length > seen + 1, "two more checks")
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
  t.regex(await apply([item("a", "10.7.0.0/24"), layer2("x")]), /are applied/)
  t.deepEqual(pools(), ["a 10.7.0.0/24"])
})

for (const [slip, before, after, kept] of [
  ["drop a pool", [used], [item("b", "10.0.1.0/24")], "ipaddresspool.metallb.io/a"],
  ["switch to BGP", [used, layer2("x")], [used, bgp, peer], "l2advertisement.metallb.io/x"],
  [
    "name only a second router",
    [used, bgp, peer],
    [used, bgp, { ...withSpec(peer, { peerAddress: "192.0.2.2" }), name: "second" }],
    "bgppeer.metallb.io/tor",
  ],
] as const)
  test(`values that ${slip} create what is new, and only warn of what they no longer list`, async (t) => {
    const { objects, show, apply, checks } = await start(t)
    await apply(before)
    show("10.0.0.200")
    t.regex(await apply(after), new RegExp(`^\\w+ \\w+ stays, .* kubectl -n ${ours} delete ${kept}$`))
    t.false(checks.at(-1))
    for (const { kind, name } of [...before, ...after]) {
      const all = objects.list(kind === "BGPPeer" ? "metallb.io/v1beta2" : apiVersion, kind)
      t.true(
        all.some(({ metadata }) => metadata.name === name),
        `${kind} ${name}`,
      )
    }
  })

test("the advice for a renamed pool is to keep its name", async (t) => {
  const { apply, pools } = await start(t)
  await apply([used, layer2("x")])
  const message = await apply([item("b", "10.0.0.0/24"), layer2("y")])
  t.regex(message, /^Nothing was changed.* list a again under that name$/)
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
})

test("a release with another name updates the resources of the earlier one", async (t) => {
  const { objects, apply, pools } = await start(t)
  const annotations = { "chart.troupe.dev/generated-as": "earlier/a" }
  objects.put({ ...pool("a", ["10.9.0.0/24"]), metadata: { name: "a", namespace: ours, annotations } })
  t.regex(await apply([used]), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24"])
})

test("a used pool can grow, give up unused addresses, and move to a new advertisement", async (t) => {
  const { show, apply, pools } = await start(t)
  await apply([used, layer2("x")])
  show("10.0.0.200")
  const split = [item("b", "10.0.1.0/24"), used]
  for (const items of [
    [restrict({ namespaces: ["default"] }), layer2("x")],
    [item("a", "10.0.0.0/23"), layer2("x")],
    [...split, layer2("x")],
    [...split, layer2("x", { ipAddressPools: ["b"] }), layer2("y")],
  ])
    t.regex(await apply(items), /are applied/)
  t.deepEqual(pools(), ["a 10.0.0.0/24", "b 10.0.1.0/24"])
})

test("an edit stays until its item changes, and after that while a Service needs it", async (t) => {
  const { objects, show, apply, pools } = await start(t)
  await apply([used])
  for (const object of objects.list(apiVersion, "IPAddressPool"))
    objects.put({ ...object, spec: { addresses: ["10.0.0.0/24", "10.5.0.0/24"] } })
  t.regex(await apply([used, layer2("x")]), /are applied/)
  show("10.5.0.1")
  t.regex(await apply([item("a", "10.0.0.0/23"), layer2("x")]), /would lose its IP address 10.5.0.1/)
  t.deepEqual(pools(), ["a 10.0.0.0/24,10.5.0.0/24"])
})

test("an update keeps a user's annotation, and removes one that has left the values", async (t) => {
  const { objects, apply } = await start(t)
  await apply([{ ...used, annotations: { team: "shop" } }])
  const excluded = { "troupe.dev/exclude": "10.0.0.7" }
  for (const { metadata, ...rest } of objects.list(apiVersion, "IPAddressPool"))
    objects.put({ ...rest, metadata: { ...metadata, annotations: { ...metadata.annotations, ...excluded } } })
  await apply([item("a", "10.0.0.0/23")])
  t.like(objects.list(apiVersion, "IPAddressPool")[0]?.metadata.annotations, { ...excluded, team: undefined })
})

test("a list of addresses replaces the pool of an AddressSource only once the source is deleted", async (t) => {
  const { objects, apply, pools } = await start(t)
  await apply([{ kind: "AddressSource", name: "a", spec: { dhcp: {} } }])
  const labels = { "troupe.dev/address-source": "a" }
  objects.put({ ...pool("a", ["10.9.0.7/32"]), metadata: { name: "a", namespace: ours, labels } })
  t.regex(
    await apply([item("a", "10.9.0.0/24")]),
    /delete addresssource.troupe.dev\/a\nIPAddressPool a stays unchanged/,
  )
  objects.delete("troupe.dev/v1beta1", "AddressSource", "a", ours)
  await until(() => pools().join() === "a 10.9.0.0/24", "the pool has the range")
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
