// Gossip has been split for so long that it has forgotten the leader, which still answers heartbeats.
import test from "ava"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, quickCluster as cluster } from "../../../support/liveness/cluster.ts"

const eventsOf = ({ lines }: Cluster, fromMs: number) =>
  lines.filter(({ atMs }) => atMs >= fromMs).flatMap(({ fields }) => (fields["event"] === "takeOver" ? [fields] : []))

async function split(seed: number, forMs: number, detectionMs = 100): Promise<Cluster> {
  const it = cluster(seed, { detectionMs })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  it.cutGossip("charlie")
  await it.sim.runFor(forMs)
  const status = await it.status("bravo")
  if (status === undefined || typeof status.gossip === "string") throw new Error("no gossip")
  const known = status.gossip.members.map(({ name }) => name)
  if (known.includes("charlie")) throw new Error("gossip has not forgotten it")
  return it
}

const faults = [
  { what: "its process dies", how: (it: Cluster) => it.sim.network.killProcess("charlie") },
  { what: "it hangs", how: (it: Cluster) => it.sim.network.pause("charlie", "process") },
  { what: "its machine is gone", how: (it: Cluster) => it.sim.network.kill("charlie") },
  { what: "its link goes down", how: (it: Cluster) => it.sim.network.setLink("charlie", "eth0", false) },
] as const

// With the gossip port blocked, a dead machine cannot be distinguished from a paused speaker.
for (const [i, { what, how }] of faults.entries()) {
  test(`a leader that gossip has forgotten is replaced after the detection time when ${what}`, async (t) => {
    for (const forMs of [60_000, 64_000 + 7 * i, 200_000]) {
      const it = await split(i + 1, forMs)
      const fromMs = it.sim.nowMs()
      how(it)
      t.true((await it.answeredBy("bravo", 2000)) < 400, `after ${forMs} ms`)
      t.like(eventsOf(it, fromMs), [{ from: "charlie", cause: "node-gone" }])
    }
  })
}

test("a leader that gossip has forgotten keeps its address through a 300 ms pause every second", async (t) => {
  const it = await split(5, 60_000, 500)
  const fromMs = it.sim.nowMs()
  for (let i = 0; i < 15; i++) {
    it.sim.network.pause("charlie", "process")
    await it.sim.runFor(300)
    it.sim.network.resume("charlie")
    await it.sim.runFor(700)
    t.deepEqual(await it.client.resolve(ip("192.0.2.10"), it.sim), ["charlie"])
  }
  t.deepEqual(eventsOf(it, fromMs), [])
  t.deepEqual((await it.status("bravo"))?.liveness?.report?.yielded, ["192.0.2.10"])
})

test("with different keys, the lower-ranked node yields while the other answers, and the split is reported", async (t) => {
  const it = cluster(6, { keyOf: (host) => (host === "charlie" ? "one" : "other") })
  await it.settled()
  await it.sim.runFor(20_000)
  t.deepEqual((await it.client.resolve(ip("192.0.2.10"), it.sim)).toSorted(), ["charlie"])
  t.true(it.api.events.some(({ reason }) => reason === "splitBrain"))
  t.deepEqual(it.logged("conflict"), [])
  it.sim.network.kill("charlie")
  await it.answeredBy("bravo", 3000)
})
