// Whole speakers with real gossip and heartbeats. A client asks for the address all the time.
import test from "ava"
import { bgpNamed, l2Named, peerNamed } from "../../../support/configuration.ts"
import { type Cluster, cluster, web } from "../../../support/liveness/cluster.ts"
import { MemoryClusterApi } from "../../../support/memory-cluster-api.ts"
import { plain, pods, put } from "../../../support/speaker/harness.ts"

/** Returns who answers in turn. An empty name is a request without an answer. */
async function listTurns(it: Cluster, forMs: number): Promise<readonly string[]> {
  const turns: string[] = []
  for (const endMs = it.sim.nowMs() + forMs; it.sim.nowMs() < endMs; await it.sim.runFor(20)) {
    const answer = (await it.client.resolve(web, it.sim)).toSorted().join()
    if (answer !== turns.at(-1)) turns.push(answer)
  }
  return turns
}

for (const hosts of [2, 3, 5])
  test(`of ${hosts} nodes, one that returns with a new speaker takes its address once, after the hold-down`, async (t) => {
    for (let seed = 1; seed <= 4; seed++) {
      const it = cluster(seed, { hosts })
      await it.settled()
      const [leader = ""] = await it.client.resolve(web, it.sim)
      it.sim.network.kill(leader)
      const [successor] = (await listTurns(it, 20_000)).slice(-1)
      const countMoves = () =>
        it.logged("serviceAnnounced").filter(({ fields }) => fields["protocol"] === "layer2").length
      const before = countMoves()

      it.start(leader)
      t.deepEqual(await listTurns(it, 29_000), [successor], `seed ${seed}`)
      t.is((await listTurns(it, 8_000)).at(-1), leader, `seed ${seed}`)
      t.is(countMoves() - before, 1, `seed ${seed}`)
    }
  })

const onLayer2 = { ...plain, l2Advertisements: [l2Named("l2", {})], bgpAdvertisements: [], peers: [] }
const moveToBgp = (peer: object) => ({
  ...onLayer2,
  l2Advertisements: [],
  bfdProfiles: [],
  bgpAdvertisements: [bgpNamed("bgp", {})],
  peers: [peerNamed("router", { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254", ...peer })],
})
const onlyAlpha = { nodeSelectors: [{ matchLabels: { border: "yes" } }] }

for (const [whose, selection] of Object.entries({ "each node": {}, "only one node": onlyAlpha }))
  test(`a pool that moves to BGP stays in layer 2 while the BGPPeer of ${whose} is invalid, also through restarts`, async (t) => {
    const it = cluster(1)
    it.api.putNode(it.nodeOf("alpha", { labels: { border: "yes" } }))
    it.api.configure(onLayer2)
    await it.settled()

    it.api.configure(moveToBgp({ ...selection, bfdProfile: "missing" }))
    t.deepEqual(await listTurns(it, 5_000), ["charlie"])
    await it.killActor("charlie", "/speaker/announcer")
    t.deepEqual(await listTurns(it, 5_000), ["charlie"])

    // The new speaker knows nothing of the deleted L2Advertisement.
    it.sim.network.killProcess("charlie")
    await it.sim.runFor(1_000)
    it.start("charlie")
    t.deepEqual(await listTurns(it, 15_000), ["charlie", "bravo"])
    t.deepEqual(await listTurns(it, 40_000), ["bravo"])

    it.api.configure(moveToBgp(selection))
    t.is((await listTurns(it, 15_000)).at(-1), "")
  })

test("a pool that only loses its L2Advertisement is withdrawn, also while a BGPPeer is invalid", async (t) => {
  const it = cluster(1)
  it.api.configure(onLayer2)
  await it.settled()
  it.api.configure({ ...moveToBgp({ bfdProfile: "missing" }), bgpAdvertisements: [] })
  t.is((await listTurns(it, 15_000)).at(-1), "")
})

test("a speaker that sees the move late knows who has restarted since", async (t) => {
  const late = new MemoryClusterApi()
  const it = cluster(1, { speakerOf: (host) => (host === "bravo" ? { api: late } : {}) })
  for (const host of it.hosts) late.putNode(it.nodeOf(host))
  late.putSpeakerPods(pods(...it.hosts.map(it.addressOf)))
  put(late, "web-0", web)
  for (const api of [late, it.api]) api.configure(onLayer2)
  await it.settled()

  it.api.configure(moveToBgp({ bfdProfile: "missing" }))
  await it.sim.runFor(500)
  it.sim.network.killProcess("charlie")
  await it.sim.runFor(1_000)
  it.start("charlie")
  await it.sim.runFor(2_000)
  late.configure(moveToBgp({ bfdProfile: "missing" }))
  await it.sim.runFor(70_000)
  t.deepEqual(await listTurns(it, 5_000), ["bravo"])
})
