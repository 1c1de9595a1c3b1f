import test from "ava"
import { sampleMembers } from "../../../../actors/announcer/outages.ts"
import { initialMembers } from "../../../../actors/announcer/members.ts"
import { endpoints, node } from "../../../support/announcer/objects.ts"
import { l2Named } from "../../../support/configuration.ts"
import { member, plain, pods, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"

// This node is charlie. The only endpoint of each Service is on alpha.

const unannounced = async (harness: Speaker) => (await harness.metrics()).unannounced?.map(({ service }) => service)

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
    t.deepEqual(await unannounced(harness), ["default/local"])
    await harness.change((cluster) => cluster.putEndpoints({ ...endpoints(), key: "default/web" }))
    t.deepEqual(await unannounced(harness), ["default/web", "default/local"])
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
  t.deepEqual(await unannounced(harness), ["default/web"])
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
