// A speaker's work in a large cluster.
import test from "ava"
import { startCounting } from "../../../support/count-work.ts"

const countWork = await startCounting()
const { createAnnouncerCache, pruneDeleted, withNode } = await import("../../../../actors/announcer/cache.ts")
const { ip, node } = await import("../../../support/announcer/objects.ts")
const { bgpNamed, l2Named, peerNamed, poolNamed } = await import("../../../support/configuration.ts")
const { plain, put, speaker } = await import("../../../support/speaker/harness.ts")
const { dualStack, endpointsOn, families, nodeNames } = await import("../../../support/speaker/large-cluster.ts")

test.serial("the first list of Nodes is not copied for each Node", (t) => {
  const cache = createAnnouncerCache()
  for (const name of ["a", "b", "gone"]) t.is(withNode(cache, name, node(name)).nodes, cache.nodes)
  const listed = { services: new Set<string>(), endpoints: new Set<string>(), nodes: new Set(["a", "b"]) }
  t.deepEqual([...pruneDeleted(cache, { kind: "synced", ...listed }).nodes.keys()], ["a", "b"])
})

test.serial("the start among ten times the Nodes costs at most twelve times as much", async (t) => {
  const start = (nodes: number) =>
    countWork(() =>
      speaker({
        nodeWatch: { gossipPort: 7946 },
        before: (cluster) =>
          nodeNames(nodes).forEach((name, i) =>
            cluster.putNode(node(name, { internalIPs: [ip(`10.1.${i >> 8}.${i & 255}`)] })),
          ),
      }),
    )
  const [small, large] = [await start(100), await start(1_000)]
  t.true(large <= 12 * small, `${small} steps became ${large}`)
})

test.serial("a scrape costs no more with a BGPPeer for each node than with one for all", async (t) => {
  const names = [...new Set([...nodeNames(50), "charlie"])]
  const asns = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }
  async function scrape(peers: typeof plain.peers): Promise<number> {
    const pools = names.map((name, i) => poolNamed(name, { addresses: [`192.0.2.${i}/32`] }))
    const running = await speaker({
      gossip: "off",
      before(cluster) {
        for (const name of names) cluster.putNode(node(name))
        cluster.configure({ pools, l2Advertisements: [], bgpAdvertisements: [bgpNamed("all", {})], peers })
        names.forEach((name, i) => put(cluster, name, `192.0.2.${i}`))
      },
    })
    await running.pass(1_000)
    const { announced, unannounced } = await running.metrics()
    t.deepEqual([announced.length, unannounced], [names.length, []])
    await running.change((cluster) => names.forEach((name) => cluster.putEndpoints(endpointsOn(name, ["bravo"]))))
    return countWork(() => running.metrics())
  }

  const forAll = await scrape([peerNamed("all", asns)])
  const forEach = await scrape(
    names.map((name) => peerNamed(name, { ...asns, nodeSelectors: [{ matchLabels: node(name).labels }] })),
  )
  t.true(forEach <= 1.5 * forAll, `${forAll} steps became ${forEach}`)
})

async function withServices(count: number, nodes: number, configuration: typeof plain) {
  const running = await speaker({
    gossip: "off",
    before(cluster) {
      for (const name of nodeNames(nodes)) cluster.putNode(node(name))
      cluster.configure(configuration)
      for (let i = 0; i < count; i++) put(cluster, `s${i}`, families.IPv4(i))
    },
  })
  await running.pass(1_000)
  return running
}

test.serial("a scrape computes only the Services that have changed", async (t) => {
  const running = await withServices(200, 3, dualStack)
  const first = await countWork(() => running.metrics())
  await running.change((cluster) => cluster.putEndpoints(endpointsOn("s7", [])))
  const second = await countWork(() => running.metrics())
  t.true(second <= first / 4, `${first} steps became ${second}`)
  t.like((await running.metrics()).unannounced, [{ service: "default/s7", reason: "no-endpoints" }])
})

test.serial("a scrape spends nothing on the layer 2 Services of other nodes", async (t) => {
  const running = await withServices(500, 100, { ...dualStack, bgpAdvertisements: [] })
  const { announced } = await running.metrics()
  t.true(announced.length > 0)
  const steps = await countWork(() => running.metrics())
  t.true(steps < 500, `${steps} steps`)
})

test.serial("deleted Services leave nothing behind for a scrape", async (t) => {
  const running = await withServices(500, 3, dualStack)
  await running.change((cluster) => {
    for (let i = 0; i < 500; i++) cluster.deleteService(`default/s${i}`)
  })
  await running.pass(10_000)
  const steps = await countWork(() => running.metrics())
  t.true(steps < 500, `${steps} steps`)
})

test.serial("one more Service among ten times the Services and pools costs at most twice as much", async (t) => {
  async function addOne(poolCount: number): Promise<number> {
    const pools = Array.from({ length: poolCount }, (_, i) => poolNamed(`p${i}`, { addresses: [`10.1.${i}.0/24`] }))
    const running = await speaker({
      gossip: "off",
      before(cluster) {
        cluster.configure({ ...plain, pools, l2Advertisements: [l2Named("all", {})] })
        for (let i = 0; i < 20 * poolCount; i++)
          put(cluster, `s${i}`, `10.1.${i % poolCount}.${Math.floor(i / poolCount)}`)
      },
    })
    await running.pass(5_000)
    return countWork(async () => {
      await running.change((cluster) => put(cluster, "new", "10.1.0.99"))
      await running.pass(2_000)
    })
  }
  const [small, large] = [await addOne(3), await addOne(30)]
  t.true(large <= 2 * small, `${small} steps became ${large}`)
})
