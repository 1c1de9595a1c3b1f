// Tests election policies with whole speakers, for several seeds: which node answers, and that
// all agree.
import test from "ava"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, quickCluster as cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import type { Ip } from "../../../../protocols/ip.ts"

const seeds = [1, 2, 3]

async function bySeed(options: Options, body: (speaker: Cluster, seed: number) => Promise<void>): Promise<void> {
  for (const seed of seeds) {
    const speaker = cluster(seed, options)
    await speaker.settled()
    await body(speaker, seed)
  }
}

const reasons = async (speaker: Cluster, host: string, service = 0): Promise<readonly string[]> =>
  (await speaker.status(host))?.services[service]?.layer2.reasons ?? []

test("without a policy, a returning leader gets its address back", async (t) => {
  await bySeed({}, async (speaker) => {
    await speaker.answeredBy("charlie", 1000)
    speaker.sim.network.killProcess("charlie")
    await speaker.answeredBy("bravo", 1000)
    await speaker.sim.runFor(12_000)
    speaker.start("charlie")
    await t.notThrowsAsync(speaker.answeredBy("charlie", 10_000))
  })
})

test("policies are off while the ring has a foreign speaker, and on again without it", async (t) => {
  const speaker = cluster(1, { policy: "spread", plainHosts: ["alpha"] })
  await speaker.settled()
  speaker.sim.network.killProcess("charlie")
  await speaker.answeredBy("bravo", 15_000)
  t.true(
    (await reasons(speaker, "bravo")).includes(
      "the speakers ignore the L2Advertisement's election-policy annotation (spread), because node alpha does not run a Troupe speaker",
    ),
  )
  speaker.start("charlie")
  await speaker.answeredBy("charlie", 15_000)
  speaker.sim.network.killProcess("alpha")
  await speaker.sim.runFor(20_000)
  t.deepEqual(
    speaker
      .logged("electionPolicies")
      .map(({ host, fields }) => [host, fields["reason"] === undefined])
      .slice(-2),
    [
      ["bravo", true],
      ["charlie", true],
    ].sort(([a]) => (a === speaker.logged("electionPolicies").at(-2)?.host ? -1 : 1)),
  )
  t.deepEqual((await speaker.status("charlie"))?.policies, { state: "on" })
})

const twelve: readonly Ip[] = Array.from({ length: 12 }, (_, i) => ip(`192.0.2.${100 + i}`))

async function answeredBy(speaker: Cluster): Promise<ReadonlyMap<Ip, string>> {
  const by = new Map<Ip, string>()
  for (const address of twelve) by.set(address, (await speaker.client.resolve(address, speaker.sim)).join())
  return by
}
const shares = (by: ReadonlyMap<Ip, string>): Readonly<Record<string, number>> =>
  Object.fromEntries([...Map.groupBy(by.values(), (host) => host)].map(([host, all]) => [host, all.length]))

test("spread: addresses are balanced, and a node that leaves and returns moves only its own", async (t) => {
  await bySeed({ policy: "spread", addresses: twelve }, async (speaker, seed) => {
    await speaker.sim.runFor(2000)
    const before = await answeredBy(speaker)
    t.deepEqual(shares(before), { alpha: 4, bravo: 4, charlie: 4 }, `seed ${seed}`)
    speaker.sim.network.killProcess("charlie")
    await speaker.sim.runFor(1500)
    const soon = await answeredBy(speaker)
    t.deepEqual(shares(soon), { alpha: 6, bravo: 6 }, `seed ${seed}: on the wire`)
    await speaker.sim.runFor(12_000)
    t.deepEqual(await answeredBy(speaker), soon, `seed ${seed}: gossip comes to the same end`)
    for (const [address, host] of before) if (host !== "charlie") t.is(soon.get(address), host)
    speaker.start("charlie")
    await speaker.sim.runFor(10_000)
    t.deepEqual(await answeredBy(speaker), before, `seed ${seed}`)
    t.true(
      (await reasons(speaker, "alpha")).some((reason) =>
        /"spread" election policy distributes .* (alpha|bravo|charlie) gets 4 of the 12 addresses$/.test(reason),
      ),
    )
  })
})

test("subnet-aware: only nodes in the subnet are candidates, and interface changes apply at once", async (t) => {
  const extra = { alpha: ["192.0.2.201"], bravo: ["192.0.2.202"] }
  await bySeed({ policy: "subnet-aware", extra }, async (speaker, seed) => {
    // By the hash it would be charlie.
    await speaker.answeredBy("bravo", 1000)
    t.true(
      (await reasons(speaker, "bravo")).includes(
        `charlie is not eligible to announce the address: the node has no address in the subnet of ${web}`,
      ),
    )
    speaker.sim.network.setLink("bravo", "eth0", false)
    await speaker.answeredBy("alpha", 2000)
    speaker.sim.network.setLink("bravo", "eth0", true)
    const backMs = await speaker.answeredBy("bravo", 5000)
    t.true(backMs < 5000, `seed ${seed}: ${backMs}`)
  })
})
