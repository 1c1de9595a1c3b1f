import test from "ava"
import { sampleMembers } from "../../../../actors/announcer/outages.ts"
import { initialMembers } from "../../../../actors/announcer/members.ts"
import { endpoints, ip, node } from "../../../support/announcer/objects.ts"
import { bgpNamed, l2Named, peerNamed, poolNamed } from "../../../support/configuration.ts"
import { member, plain, pods, put, sessionReport, type Speaker, speaker } from "../../../support/speaker/harness.ts"

// This node is charlie. The only endpoint of each Service is on alpha.

const unannounced = async (harness: Speaker) =>
  (await harness.metrics()).unannounced?.map(({ service, reason }) => `${service} ${reason}`).sort()
const blockers = async (harness: Speaker) =>
  (await harness.metrics()).announced.map(({ protocol, blocker = "works" }) => `${protocol} ${blocker}`)
const on = (name: string) => ({ nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": name } }] })
const peerOn = (name: string) => plain.peers.map((peer) => ({ ...peer, spec: { ...peer.spec, ...on(name) } }))

async function withWeb(configuration: Partial<typeof plain>): Promise<Speaker> {
  const harness = await speaker()
  await harness.change((cluster) => {
    cluster.configure({ ...plain, ...configuration })
    put(cluster, "web", "192.0.2.12")
  })
  await harness.members("alpha", "bravo", "charlie")
  await harness.pass(10_000)
  return harness
}

for (const [mode, off] of [
  ["layer 2", { bgpAdvertisements: [] }],
  ["BGP", { l2Advertisements: [] }],
] as const)
  test(`${mode}: an address is reported only while no node can announce it`, async (t) => {
    const harness = await speaker()
    await harness.change((cluster) => {
      cluster.configure({ ...plain, ...off })
      put(cluster, "web", "192.0.2.12")
      put(cluster, "local", "192.0.2.13", { externalTrafficPolicy: "Local" })
    })
    t.deepEqual(await unannounced(harness), [], "the members are not known yet")
    await harness.members("alpha", "bravo", "charlie")
    await harness.pass(10_000)
    t.deepEqual(await unannounced(harness), [])
    await harness.members(member("alpha", "dead"), "bravo", "charlie")
    t.deepEqual(await unannounced(harness), ["default/local no-node"])
    await harness.change((cluster) => cluster.putEndpoints({ ...endpoints(), key: "default/web" }))
    t.deepEqual(await unannounced(harness), ["default/local no-node", "default/web no-endpoints"])
    const notReady = [{ addresses: ["10.244.0.1"], nodeName: "bravo", ready: false }]
    await harness.change((cluster) => cluster.putEndpoints({ key: "default/web", endpoints: notReady }))
    t.deepEqual(await unannounced(harness), ["default/local no-node", "default/web no-node"])
  })

test("a route that no BGPPeer carries is still announced, as in MetalLB, but it is an outage", async (t) => {
  const dangling = [bgpNamed("bgp", { peers: ["missing"] })]
  for (const fault of [{ peers: [] }, { peers: peerOn("nowhere") }, { bgpAdvertisements: dangling }]) {
    const harness = await withWeb({ l2Advertisements: [], ...fault })
    t.deepEqual([await blockers(harness), await unannounced(harness)], [["bgp no-peer"], ["default/web no-node"]])
  }
})

test("an address whose family no BGPPeer carries is an outage", async (t) => {
  const pools = [poolNamed("both", { addresses: ["192.0.2.0/24", "2001:db8::/64"] })]
  const ingress = [{ ip: ip("192.0.2.12") }, { ip: ip("2001:db8::12") }]
  const peerWith = (name: string, spec: object) => peerNamed(name, { myASN: 64_512, peerASN: 64_513, ...spec })
  const [four, six] = [peerWith("four", { peerAddress: "10.0.0.1" }), peerWith("six", { peerAddress: "fd00::1" })]
  const dualStack = peerWith("dual", { peerAddress: "10.0.0.1", dualStackAddressFamily: true })
  const harness = await withWeb({ pools })
  await harness.change((cluster) => put(cluster, "web", "192.0.2.12", { ingress }))

  for (const [peers, lost] of [
    [[four], ["2001:db8::12"]],
    [[six], ["192.0.2.12"]],
    [[four, six], []],
    [[dualStack], []],
    [[peerWith("unnumbered", { interface: "eth0" })], []],
  ] as const) {
    await harness.change((cluster) => cluster.configure({ ...plain, pools, l2Advertisements: [], peers }))
    await harness.pass(10_000)
    const metrics = await harness.metrics()
    const blocked = metrics.announced.filter(({ blocker }) => blocker === "no-peer")
    for (const reported of [blocked, metrics.unannounced ?? []])
      t.deepEqual<unknown, unknown>(
        reported.map(({ ip }) => ip),
        lost,
      )
  }
})

test("a node outside the BGPPeer or the BGPAdvertisement reports an address only if the selected nodes are down", async (t) => {
  for (const edge of [{ peers: peerOn("bravo") }, { bgpAdvertisements: [bgpNamed("bgp", on("bravo"))] }]) {
    const harness = await withWeb({ l2Advertisements: [], ...edge })
    t.deepEqual(await unannounced(harness), [])
    await harness.members("alpha", member("bravo", "dead"), "charlie")
    t.deepEqual(await unannounced(harness), ["default/web no-node"])
  }
})

test("the layer 2 leader reports nothing if only other nodes use BGP, or if only one address family does", async (t) => {
  const l2Advertisements = [l2Named("l2", on("charlie"))]
  const edge = await withWeb({ l2Advertisements, peers: peerOn("alpha") })
  await edge.change((cluster) => {
    cluster.putEndpoints({ ...endpoints("alpha", "charlie"), key: "default/local" })
    put(cluster, "local", "192.0.2.13", { externalTrafficPolicy: "Local" })
  })
  const split = await withWeb({
    pools: [...plain.pools, poolNamed("six", { addresses: ["2001:db8::/64"] })],
    l2Advertisements,
    bgpAdvertisements: [bgpNamed("bgp", { ipAddressPools: ["first"] })],
  })
  const ingress = [{ ip: ip("2001:db8::13") }, { ip: ip("192.0.2.13") }]
  await split.change((cluster) => put(cluster, "dual", "192.0.2.13", { ingress }))
  for (const harness of [edge, split]) {
    await harness.pass(10_000)
    t.deepEqual(await unannounced(harness), [])
    t.true((await blockers(harness)).filter((one) => one === "layer2 works").length >= 2)
  }
})

test("a leader that cannot answer is an outage, unless BGP still announces the address", async (t) => {
  const l2Advertisements = [l2Named("l2", { ...on("charlie"), interfaces: ["eth1"] })]
  const reports = [
    [{ interfaces: ["eth0"] }, "no-interface"],
    [{ interfaces: ["eth1", "br0"], masters: new Map([["eth1", "br0"]]) }, "no-interface"],
    [{ interfaces: ["eth0", "eth1"], foreign: ["eth1"] }, "no-interface"],
    [{ interfaces: ["eth1"], isDenied: true }, "no-net-raw"],
  ] as const
  const [alone, both] = [
    await withWeb({ l2Advertisements, bgpAdvertisements: [] }),
    await withWeb({ l2Advertisements }),
  ]
  for (const [report, blocker] of reports) {
    for (const harness of [alone, both]) await harness.layer2Report(report)
    t.deepEqual([await blockers(alone), await unannounced(alone)], [[`layer2 ${blocker}`], ["default/web no-node"]])
    t.deepEqual(await unannounced(both), ["default/web no-layer2"])
  }
  await both.layer2Report({ interfaces: ["eth1"] })
  t.deepEqual([await blockers(both), await unannounced(both)], [["bgp works", "layer2 works"], []])
  await both.change((cluster) => cluster.configure({ ...plain, l2Advertisements, peers: [] }))
  await both.pass(10_000)
  t.deepEqual(await unannounced(both), ["default/web no-bgp"])
})

test("a node outside the L2Advertisement reports an address only if all selected nodes are down", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => {
    cluster.putNode({ ...node("bravo"), labels: { edge: "yes" } })
    const l2Advertisements = [l2Named("edge", { nodeSelectors: [{ matchLabels: { edge: "yes" } }] })]
    cluster.configure({ ...plain, l2Advertisements, bgpAdvertisements: [] })
    put(cluster, "web", "192.0.2.12")
  })
  await harness.members("alpha", "bravo", "charlie")
  t.deepEqual(await unannounced(harness), [])
  await harness.members("alpha", member("bravo", "dead"), "charlie")
  t.deepEqual(await unannounced(harness), ["default/web no-node"])
})

test("a speaker is down only while it has a Pod", async (t) => {
  const harness = await speaker()
  await harness.members("alpha", member("bravo", "left"), "charlie")
  const alpha = { name: "alpha", isUp: true }
  t.deepEqual((await harness.metrics()).members, [alpha, { name: "bravo", isUp: false }])
  await harness.change((cluster) => cluster.putSpeakerPods(pods("10.0.0.1", "10.0.0.3")))
  t.deepEqual((await harness.metrics()).members, [alpha])
})

test("each of 50 speakers is reported by three others", (t) => {
  const names = Array.from({ length: 50 }, (_, i) => `node-${i}`).sort()
  const members = { ...initialMembers, byName: new Map(names.map((name) => [name, member(name)])) }
  const reported = names.flatMap((name) => sampleMembers(members, name).map((other) => other.name))
  t.deepEqual(
    reported.sort(),
    names.flatMap((name) => [name, name, name]),
  )
})

test("threads that crash every second for 40 s are back before each next crash", async (t) => {
  const s = await speaker()
  for (let second = 0; second < 40; second += 2)
    for (const thread of ["layer2", "cluster"]) await t.notThrowsAsync(s.kill(`/speaker/${thread}`))
})

test("the next scrape shows a change of another node's BGPPeer, and a BGPPeer that loses its address", async (t) => {
  const remote = await withWeb({ l2Advertisements: [], peers: peerOn("bravo") })
  t.deepEqual(await unannounced(remote), [])
  await remote.change((cluster) => cluster.configure({ peers: peerOn("nowhere") }))
  await remote.pass(10_000)
  t.deepEqual(await unannounced(remote), ["default/web no-node"])

  const own = await withWeb({ l2Advertisements: [] })
  t.deepEqual(await blockers(own), ["bgp works"])
  await own.bgpReport({ kind: "bgp-report", sessions: [sessionReport("router", { failure: { kind: "unresolved" } })] })
  t.deepEqual(await blockers(own), ["bgp no-peer"])
})
