// Tests election policies with whole speakers, for several seeds: which node answers, whether it keeps the address, and that
// all agree.
import test from "ava"
import { node } from "../../../support/announcer/objects.ts"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, quickCluster as cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import type { Ip } from "../../../../protocols/ip.ts"

const seeds = [1, 2, 3]
/** A claim is made after two seconds. */
const claimedMs = 4000

async function bySeed(options: Options, body: (speaker: Cluster, seed: number) => Promise<void>): Promise<void> {
  for (const seed of seeds) {
    const speaker = cluster(seed, options)
    await speaker.settled()
    await body(speaker, seed)
  }
}

/** Asserts that only `host` answers for the address during `forMs`. */
async function stays(speaker: Cluster, host: string, forMs: number, address = web): Promise<void> {
  const untilMs = speaker.sim.nowMs() + forMs
  while (speaker.sim.nowMs() < untilMs) {
    const answers = await speaker.client.resolve(address, speaker.sim)
    if (answers.join() !== host)
      throw new Error(`seed ${speaker.sim.seed}: ${answers.join()} at ${speaker.sim.nowMs()} ms`)
    await speaker.sim.runFor(50)
  }
}

const reasons = async (speaker: Cluster, host: string, service = 0): Promise<readonly string[]> =>
  (await speaker.status(host))?.services[service]?.layer2.reasons ?? []

test("without a policy, a returning leader gets its address back", async (t) => {
  await bySeed({}, async (speaker) => {
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(claimedMs)
    speaker.sim.network.killProcess("charlie")
    await speaker.answeredBy("bravo", 1000)
    await speaker.sim.runFor(12_000)
    speaker.start("charlie")
    await speaker.answeredBy("charlie", 10_000)
    t.false((await reasons(speaker, "charlie")).some((reason) => reason.includes("sticky")))
  })
})

for (const [what, awayMs] of [
  ["long after gossip called it dead", 12_000],
  ["before gossip knows", 1000],
] as const) {
  test(`sticky: the successor keeps the address when the killed leader returns ${what}`, async (t) => {
    await bySeed({ policy: "sticky" }, async (speaker, seed) => {
      await speaker.answeredBy("charlie", 1000)
      await speaker.sim.runFor(claimedMs)
      speaker.sim.network.killProcess("charlie")
      const tookMs = await speaker.answeredBy("bravo", 1000)
      t.true(tookMs < 400, `seed ${seed}: ${tookMs}`)
      await speaker.sim.runFor(awayMs)
      speaker.start("charlie")
      await stays(speaker, "bravo", 20_000)
      for (const host of ["alpha", "bravo", "charlie"]) {
        t.true(
          (await reasons(speaker, host)).includes(
            `bravo keeps ${web} because the sticky election policy prefers the node that announced it last (claim 2)`,
          ),
          `seed ${seed}: ${host}`,
        )
      }
      // The address moves on when that node dies.
      speaker.sim.network.killProcess("bravo")
      await speaker.answeredBy("charlie", 1000)
      await speaker.sim.runFor(claimedMs)
      speaker.start("bravo")
      await stays(speaker, "charlie", 12_000)
    })
  })
}

test("sticky: a paused leader that resumes respects its successor's claim", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker, seed) => {
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(claimedMs)
    speaker.sim.network.pause("charlie", "machine")
    await speaker.answeredBy("bravo", 3000)
    await speaker.sim.runFor(seed * 1000)
    speaker.sim.network.resume("charlie")
    const settledMs = await speaker.answeredBy("bravo", 2000)
    t.true(settledMs < 1500, `seed ${seed}: ${settledMs}`)
    await speaker.sim.runFor(1000)
    await stays(speaker, "bravo", 15_000)
  })
})

test("sticky: a gossip partition moves nothing and leaves no claim behind", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker) => {
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(claimedMs)
    speaker.cutGossip("charlie")
    await speaker.sim.runFor(20_000)
    await speaker.answeredBy("charlie", 1000)
    speaker.mendGossip()
    await speaker.sim.runFor(70_000)
    await stays(speaker, "charlie", 3000)
    t.true(
      (await reasons(speaker, "alpha")).includes(
        `charlie keeps ${web} because the sticky election policy prefers the node that announced it last (claim 1)`,
      ),
    )
  })
})

test("sticky: both sides of a full partition answer, and one keeps the address after it heals", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker, seed) => {
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(claimedMs)
    for (const other of ["alpha", "bravo"]) speaker.sim.network.partition("charlie", other)
    await speaker.sim.runFor(15_000)
    t.deepEqual((await speaker.client.resolve(web, speaker.sim)).toSorted(), ["bravo", "charlie"], `seed ${seed}`)
    speaker.sim.network.heal()
    // Heartbeats settle it before gossip heals, and as gossip will: bravo's claim is the newer one.
    await speaker.answeredBy("bravo", 5000)
    await speaker.sim.runFor(2000)
    await stays(speaker, "bravo", 75_000)
    for (const host of speaker.hosts) {
      t.true(
        (await reasons(speaker, host)).includes(
          `bravo keeps ${web} because the sticky election policy prefers the node that announced it last (claim 2)`,
        ),
        `seed ${seed}`,
      )
    }
  })
})

test("sticky: after a simultaneous restart of all speakers, all follow the hash", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker) => {
    speaker.sim.network.killProcess("charlie")
    await speaker.answeredBy("bravo", 1000)
    await speaker.sim.runFor(claimedMs)
    for (const host of ["alpha", "bravo"]) speaker.sim.network.killProcess(host)
    await speaker.sim.runFor(1000)
    for (const host of speaker.hosts) speaker.start(host)
    await speaker.answeredBy("charlie", 20_000)
    await speaker.sim.runFor(claimedMs)
    await stays(speaker, "charlie", 5000)
    t.true((await reasons(speaker, "alpha")).some((reason) => reason.startsWith("charlie keeps")))
  })
})

test("sticky: a crashed announcer keeps its claims", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker) => {
    speaker.sim.network.killProcess("charlie")
    await speaker.answeredBy("bravo", 1000)
    await speaker.sim.runFor(claimedMs)
    speaker.start("charlie")
    await stays(speaker, "bravo", 8000)
    for (const path of ["/speaker/announcer", "/speaker/cluster", "/speaker/layer2"]) {
      t.true(await speaker.killActor("bravo", path))
      await speaker.sim.runFor(2000)
      await speaker.answeredBy("bravo", 2000)
      await stays(speaker, "bravo", 6000)
    }
  })
})

test("sticky: a node that was drained does not get its address back", async (t) => {
  await bySeed({ policy: "sticky" }, async (speaker) => {
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(claimedMs)
    speaker.api.putNode(node("charlie", { taints: [{ key: "troupe.dev/drain", value: "", effect: "NoSchedule" }] }))
    await speaker.answeredBy("bravo", 3000)
    await speaker.sim.runFor(claimedMs)
    speaker.api.putNode(node("charlie"))
    await stays(speaker, "bravo", 10_000)
    const announced = speaker.logged("serviceAnnounced").findLast(({ host }) => host === "bravo")
    t.deepEqual(announced?.fields["reasons"], undefined, "the hash has moved it, and the claim came later")
    speaker.sim.network.killProcess("bravo")
    await speaker.answeredBy("charlie", 1000)
    await speaker.sim.runFor(1000)
    const taken = speaker.logged("serviceAnnounced").findLast(({ host }) => host === "charlie")
    t.deepEqual(taken?.fields["reasons"], [
      `charlie keeps ${web} because the sticky election policy prefers the node that announced it last (claim 2)`,
    ])
  })
})

test("policies are off while the ring has a foreign speaker, and on again without it", async (t) => {
  const speaker = cluster(1, { policy: "sticky", plainHosts: ["alpha"] })
  await speaker.settled()
  await speaker.sim.runFor(claimedMs)
  speaker.sim.network.killProcess("charlie")
  await speaker.answeredBy("bravo", 15_000)
  await speaker.sim.runFor(claimedMs)
  t.true(
    (await reasons(speaker, "bravo")).includes(
      "the speakers ignore the L2Advertisement's election-policy annotation (sticky), because node alpha does not run a Troupe speaker",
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
  t.true((await reasons(speaker, "bravo")).some((reason) => reason.startsWith("charlie keeps")))
  t.deepEqual((await speaker.status("charlie"))?.policies, { state: "on", claims: 1 })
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

test("spread and sticky: addresses are balanced once and then stay", async (t) => {
  await bySeed({ policy: "spread,sticky", addresses: twelve }, async (speaker, seed) => {
    await speaker.sim.runFor(claimedMs)
    t.deepEqual(shares(await answeredBy(speaker)), { alpha: 4, bravo: 4, charlie: 4 }, `seed ${seed}`)
    speaker.sim.network.killProcess("charlie")
    await speaker.sim.runFor(12_000)
    const after = await answeredBy(speaker)
    t.deepEqual(shares(after), { alpha: 6, bravo: 6 }, `seed ${seed}`)
    speaker.start("charlie")
    await speaker.sim.runFor(15_000)
    t.deepEqual(await answeredBy(speaker), after, `seed ${seed}`)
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
