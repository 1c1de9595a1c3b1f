// Failover with whole speakers and the shortest detection time, for several seeds.
import test from "ava"
import type { LivenessCounts } from "../../../../cluster/liveness/state.ts"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, quickCluster as cluster, type Options, web } from "../../../support/liveness/cluster.ts"

const seeds = [1, 2, 3, 4, 5, 6]

async function bySeed(options: Options, body: (it: Cluster, seed: number) => Promise<void>): Promise<void> {
  for (const seed of seeds) {
    const it = cluster(seed, options)
    await it.settled()
    await it.answeredBy("charlie", 1000)
    await body(it, seed)
  }
}

test("the next candidate answers when the leader's speaker is killed and its port refuses connections", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.sim.network.killProcess("charlie")
    const tookMs = await it.answeredBy("bravo", 1000)
    t.true(tookMs < 400, `seed ${seed}: ${tookMs}`)
    t.deepEqual(
      it.logged("takeOver").map(({ host, fields }) => [host, fields["cause"]]),
      [["bravo", "process-dead"]],
      `seed ${seed}`,
    )
    // Gossip reaches the same result, so nothing moves.
    await it.sim.runFor(20_000)
    t.deepEqual(await it.client.resolve(web, it.sim), ["bravo"])
    const status = await it.status("bravo")
    t.true(status?.services[0]?.layer2.announced)
    t.deepEqual(status?.liveness?.report?.taken, [])
    t.is(it.logged("takeOver").length, 1)
    t.deepEqual(
      it.api.events.filter(({ reason }) => reason === "takenOver").map(({ message }) => message),
      [
        `node "bravo" took over ${web} on eth0 from node "charlie" because the speaker that announced the address has died`,
      ],
    )
  })
})

test("a dead machine is replaced by exactly one node", async (t) => {
  await bySeed({ hosts: 4 }, async (it, seed) => {
    it.sim.network.kill("charlie")
    const tookMs = await it.answeredBy("bravo", 2000)
    t.true(tookMs < 500, `seed ${seed}: ${tookMs}`)
    t.is(it.logged("takeOver")[0]?.fields["cause"], "node-gone")
    t.is(it.logged("takeOver").length, 1, `seed ${seed}: the others kept still`)
  })
})

test("if the first two candidates die at once, the third answers", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.sim.network.killProcess("charlie")
    it.sim.network.killProcess("bravo")
    const tookMs = await it.answeredBy("alpha", 2000)
    t.true(tookMs < 700, `seed ${seed}: ${tookMs}`)
  })
})

test("without a restart time, gossip replaces a hung speaker, which takes its address back when it resumes", async (t) => {
  await bySeed({}, async (it) => {
    it.sim.network.pause("charlie", "process")
    await it.answeredBy("bravo", 10_000)
    it.sim.network.resume("charlie")
    await it.answeredBy("charlie", 1000)
    await it.sim.runFor(10_000)
    t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
  })
})

test("pauses of 300 ms and 5 % loss cause no take-over", async (t) => {
  for (const size of [3, 5]) {
    for (const seed of seeds.slice(0, 3)) {
      const it = cluster(seed, { hosts: size, loss: 0.05 })
      await it.settled()
      for (let i = 0; i < 8; i++) {
        const host = it.hosts[(seed + i) % size] ?? "alpha"
        it.sim.network.pause(host, "process")
        await it.sim.runFor(300)
        it.sim.network.resume(host)
        await it.sim.runFor(2500)
      }
      t.deepEqual(it.logged("takeOver"), [], `seed ${seed}, ${size} hosts`)
      await it.sim.runFor(11_000)
      const counts: (LivenessCounts | undefined)[] = []
      for (const host of it.hosts) {
        const status = await it.status(host)
        t.is(status?.liveness?.state, "on")
        counts.push(status?.liveness?.report?.counts)
      }
      const sum = (what: "pauses" | "probesMissed") => counts.reduce((all, one) => all + (one?.[what] ?? 0), 0)
      t.true(sum("pauses") > 0, "the paused node has noticed its pause")
      t.true(sum("probesMissed") > 0, "there was something to be wrong about")
    }
  }
})

test("an isolated node takes nothing over", async (t) => {
  await bySeed({ hosts: 4 }, async (it) => {
    it.sim.network.setLink("bravo", "eth0", true)
    it.sim.network.partition("bravo")
    await it.sim.runFor(3000)
    t.deepEqual(it.logged("takeOver"), [])
  })
})

test("in a gossip partition on an intact segment, one node answers, and both nodes and MACs are reported", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.cutGossip("charlie")
    const fromMs = it.sim.nowMs()
    let twice = 0
    while (it.sim.nowMs() - fromMs < 25_000) {
      const answers = await it.client.resolve(web, it.sim)
      if (answers.length > 1) twice++
      await it.sim.runFor(90)
    }
    t.true(twice <= 1, `seed ${seed}: two answered ${twice} times`)
    t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
    const event = it.api.events.find(({ reason }) => reason === "splitBrain")
    t.is(event?.type, "Warning")
    t.regex(
      event?.message ?? "",
      /"charlie" announces 192\.0\.2\.10.*02:.* \(02:[0-9a-f:]+\)\..* gossip on "bravo" considers "charlie" dead/,
    )
    t.true(it.logged("splitBrain").length > 0)

    // Heartbeats still detect the leader's death.
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 1500)
  })
})

test("gossip alone decides while a member sends no heartbeats", async (t) => {
  const it = cluster(1, { plainHosts: ["alpha"] })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  t.like((await it.status("bravo"))?.liveness, {
    state: "off",
    reason: "node alpha does not run a speaker with --layer2-liveness",
  })
  it.sim.network.killProcess("charlie")
  await it.sim.runFor(2000)
  t.deepEqual(await it.client.resolve(web, it.sim), [])
  await it.answeredBy("bravo", 15_000)
  t.deepEqual(it.logged("takeOver"), [])
})

test("an address conflict is defended once in ten seconds, and reported", async (t) => {
  const it = cluster(1)
  await it.settled()
  const mac = "02:00:00:00:00:01"
  for (let i = 0; i < 30; i++) {
    it.client.claim(web)
    await it.sim.runFor(500)
  }
  const conflicts = it.logged("conflict")
  t.deepEqual(
    conflicts.map(({ host, fields }) => [host, fields["mac"], fields["answer"]]),
    [
      ["charlie", mac, "defended"],
      ["charlie", mac, "defended"],
    ],
  )
  t.true((conflicts[1]?.atMs ?? 0) - (conflicts[0]?.atMs ?? 0) >= 10_000)
  const event = it.api.events.find(({ reason }) => reason === "addressConflict")
  t.is(event?.type, "Warning")
  t.regex(
    event?.message ?? "",
    /claims 192\.0\.2\.10 on eth0 with MAC 02:00:00:00:00:01.*"charlie" announces it with MAC 02:/,
  )
})

test("several addresses of one leader move together, each to its own successor", async (t) => {
  // Led by charlie, charlie, bravo, alpha; after charlie come bravo and bravo.
  const addresses = ["192.0.2.10", "192.0.2.11", "192.0.2.12", "192.0.2.13"].map(ip)
  for (const seed of seeds.slice(0, 3)) {
    const it = cluster(seed, { addresses })
    await it.settled()
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 1000, addresses[0])
    await it.answeredBy("bravo", 1000, addresses[1])
    t.deepEqual(await it.client.resolve(ip("192.0.2.12"), it.sim), ["bravo"])
    t.deepEqual(await it.client.resolve(ip("192.0.2.13"), it.sim), ["alpha"])
    it.start("charlie")
    await it.answeredBy("charlie", 10_000, addresses[0])
    await it.answeredBy("charlie", 2000, addresses[1])
  }
})

test("an IPv6 address fails over and returns", async (t) => {
  const address = ip("2001:db8::10")
  for (const seed of seeds.slice(0, 3)) {
    const it = cluster(seed, { ipv6: true, addresses: [address] })
    await it.settled()
    const leaders = []
    for (const host of it.hosts) {
      const status = await it.status(host)
      if (status?.services[0]?.layer2.announced === true) leaders.push(host)
    }
    const [leader = ""] = leaders
    t.is(leaders.length, 1)
    it.sim.network.killProcess(leader)
    await it.sim.runFor(400)
    t.deepEqual(
      it.logged("takeOver").map(({ fields }) => [fields["ip"], fields["from"], fields["cause"]]),
      [[address, leader, "process-dead"]],
      `seed ${seed}`,
    )
    // The old leader's advertisement is received, and the address returns to it.
    it.start(leader)
    await it.sim.runFor(5000)
    t.deepEqual(
      it.logged("yield").map(({ fields }) => [fields["ip"], fields["to"]]),
      [[address, leader]],
      `seed ${seed}`,
    )
  }
})

test("a graceful shutdown causes no take-over and no contest", async (t) => {
  await bySeed({}, async (it, seed) => {
    await it.shutDown("charlie")
    await it.answeredBy("bravo", 500)
    await it.sim.runFor(5000)
    t.deepEqual([it.logged("yield"), it.logged("takeOver"), it.logged("contest")], [[], [], []], `seed ${seed}`)
  })
})

test("a gossip thread crash on the node that took over changes nothing", async (t) => {
  await bySeed({}, async (it) => {
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 1000)
    t.true(await it.killActor("bravo", "/speaker/cluster"))
    for (let i = 0; i < 50; i++) {
      t.deepEqual(await it.client.resolve(web, it.sim), ["bravo"])
      await it.sim.runFor(200)
    }
  })
})

test("a crash of the watch actor removes no address", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 1000)
    t.true(await it.killActor("bravo", "/speaker/layer2/eth0/watch"))
    for (let i = 0; i < 20; i++) {
      t.deepEqual(await it.client.resolve(web, it.sim), ["bravo"], `seed ${seed}`)
      await it.sim.runFor(50)
    }
  })
})
