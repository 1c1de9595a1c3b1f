import ava from "ava"
import type { Ip } from "../../../../protocols/ip.ts"
import { startSimulatedController as start } from "../../../support/allocator/simulated.ts"
import { node, peerNamed } from "../../../support/configuration.ts"
import { dualStack, holding } from "../../../support/service.ts"

const test = ava.serial
const nodeAt = (name: string, ip: string) => ({ ...node(name), internalIPs: [ip as Ip] })

test("a Service that requests an address is served first when a pool appears or the address is released", async (t) => {
  const { pools, create, remove, advance, addressOf } = await start(t, {})
  await create("a-any")
  await create("dns", { loadBalancerIP: "10.0.0.1" })
  pools({ p: ["10.0.0.1-10.0.0.2"] })
  await advance()
  t.deepEqual(["dns", "a-any"].map(addressOf), ["10.0.0.1", "10.0.0.2"])
  await create("b-any")
  await create("mail", { loadBalancerIP: "10.0.0.2" })
  await remove("a-any")
  t.is(addressOf("mail"), "10.0.0.2")
})

test("addresses with a known use are assigned only on request and never taken away, and a router's is not assigned", async (t) => {
  const { api, create, remove, restart, addressOf, warnings } = await start(t, {
    a: ["10.0.0.1-10.0.0.5"],
    b: ["10.0.1.1/32"],
  })
  api.putNode({ ...nodeAt("n1", "10.0.0.1"), externalIPs: ["10.0.0.2" as Ip] })
  api.configure({ peers: [peerNamed("tor", { myASN: 1, peerASN: 2, peerAddress: "10.0.0.3" })] })
  await create("external", { type: "ClusterIP", externalIPs: ["10.0.0.4"] })
  await create("foreign", { loadBalancerClass: "other", ...holding("10.0.0.5") })
  t.is(await create("first"), "10.0.1.1")
  await remove("first")
  t.is(await create("second"), "10.0.0.4", "any tenant can list an external IP, so it does not end a retention")
  t.deepEqual([await create("third"), await create("last")], ["10.0.1.1", ""])
  t.is(await create("named", { loadBalancerIP: "10.0.0.2" }), "10.0.0.2")
  await remove("foreign")
  t.is(addressOf("last"), "10.0.0.5")
  t.deepEqual([await create("router", { loadBalancerIP: "10.0.0.3" }), await create("none")], ["", ""])
  t.deepEqual(warnings(), [
    "AddressInUse: 10.0.0.4 is also an external IP of Service ns/external",
    'AllocationFailed: Failed to allocate IP for "ns/last": no available IPs',
    "AddressInUse: 10.0.0.2 is also the address of node n1",
    `AllocationFailed: Failed to allocate IP for "ns/router": 10.0.0.3 is also the address of BGPPeer tor, and a router's address is never assigned`,
    'AllocationFailed: Failed to allocate IP for "ns/none": no available IPs',
  ])
  api.putNode(nodeAt("n2", "10.0.1.1"))
  await restart()
  t.is(addressOf("third"), "10.0.1.1")
})

test("a pool that is the nodes' subnet does not start with the network address", async (t) => {
  const { api, create } = await start(t, { p: ["10.0.0.0/24"] })
  api.putNode(nodeAt("n1", "10.0.0.1"))
  t.is(await create("web"), "10.0.0.2")
})

test("a small pool at the start of the nodes' IPv6 subnet does not start with the routers' anycast address", async (t) => {
  const { api, create } = await start(t, { p: ["fc00:1::/124"] })
  api.putNode(nodeAt("n1", "fc00:1::99"))
  t.is(await create("web", { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }), "fc00:1::1")
})

test("excluded addresses are kept by their holders and never assigned again", async (t) => {
  const { create, remove, restart, annotatePools, addressOf, warnings, metrics } = await start(t, {
    p: ["10.0.0.0/29", "fc00::/64"],
  })
  await create("old")
  await annotatePools({ "troupe.dev/exclude": "10.0.0.0, 10.0.0.1-10.0.0.2,10.0.0.4/30, fc00::/65" })
  await restart()
  t.is(addressOf("old"), "10.0.0.0")
  t.like((await metrics()).pools[0]?.counters, { assigned: { ipv4: 1n }, available: { ipv4: 1n } })
  t.is(await create("new", dualStack), "10.0.0.3 fc00::8000:0:0:0")
  t.is(await create("named", { loadBalancerIP: "10.0.0.5" }), "")
  t.regex(warnings().join(), /10.0.0.5 is excluded by the annotation troupe.dev\/exclude of pool p/)
  await remove("old")
  t.is(await create("old"), "")
})

const twoPools = { four: ["10.0.0.0/30"], six: ["fc00::/126"] }
for (const annotations of [
  { "metallb.io/loadBalancerIPs": "10.0.0.0,fc00::" },
  { "metallb.io/address-pool": "six, four" },
])
  test(`a dual-stack Service uses two pools with ${Object.keys(annotations).join()}`, async (t) => {
    const { api, create, remove, restart, addressOf, metrics } = await start(t, twoPools)
    const inUse = async () => (await metrics()).pools.map((pool) => pool.inUse)
    const required = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
    t.is(await create("unnamed", required), "")
    t.is(await create("web", { ...required, annotations }), "10.0.0.0 fc00::")
    t.is(api.services.get("ns/web")?.annotations["metallb.io/ip-allocated-from-pool"], "four,six")
    t.is(await create("rival", { ...required, annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1,fc00::" } }), "")
    await restart()
    t.deepEqual([api.writes.filter(({ key }) => key === "ns/web").length, await inUse()], [1, [1n, 1n]])
    await remove("web")
    t.deepEqual([addressOf("rival"), await inUse()], ["10.0.0.1 fc00::", [1n, 1n]])
  })

test("a node's gateway is not assigned until it is no gateway any more", async (t) => {
  const { api, create, advance, addressOf, warnings } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
  api.configure({ gateways: [{ node: "n1", addresses: ["10.0.0.1" as Ip] }] })
  const annotations = { "metallb.io/address-pool": "p" }
  t.deepEqual([await create("a"), await create("b", { annotations })], ["10.0.0.2", ""])
  t.regex(warnings().join(), /no available IPs in pool p: 10.0.0.1 is also the gateway of node n1/)
  api.configure({ gateways: [] })
  await advance()
  t.is(addressOf("b"), "10.0.0.1")
})
