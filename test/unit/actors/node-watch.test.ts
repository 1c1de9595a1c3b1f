// Each speaker's own verdict on the other nodes.
import test from "ava"
import { fleet } from "../../support/dead-nodes/fleet.ts"

async function start(size: number, options: Parameters<typeof fleet>[2] = {}) {
  const it = await fleet(1, size, { detectionMs: 1_500, missedUntilSilent: 2, ...options })
  await it.pass(7_000)
  const listAccusers = (node: string) => it.names.filter((name) => it.verdicts.get(name)?.nodes.includes(node))
  /** Returns the speakers that find the node dead at any moment of this time. */
  async function watch(node: string, ms: number): Promise<readonly string[]> {
    const all = new Set<string>()
    await it.pass(ms, () => listAccusers(node).forEach((name) => all.add(name)))
    return [...all]
  }
  return { ...it, listAccusers, watch }
}

test("in a cluster of two nodes without an API server, the survivor finds the other dead within 2 s, until it answers", async (t) => {
  const it = await start(2)
  it.apiServer("away")
  it.pause("node-2", "machine")
  t.deepEqual(await it.watch("node-2", 1_400), [])
  await it.pass(600)
  t.deepEqual(it.verdicts.get("node-1"), { kind: "found-dead", nodes: ["node-2"], givenUp: [] })
  it.giveUp("node-2")
  await it.pass(100)
  t.deepEqual(it.verdicts.get("node-1")?.givenUp, ["node-2"])
  it.recover("node-2")
  await it.pass(1_500)
  t.deepEqual(it.listAccusers("node-2"), [])
})

test("a speaker that crashes or hangs is no dead node, whatever gossip says", async (t) => {
  const it = await start(4, { onOneSegment: false })
  it.crashSpeaker("node-2")
  it.pause("node-3", "process")
  for (const node of ["node-2", "node-3"]) {
    it.giveUp(node)
    t.deepEqual(await it.watch(node, 10_000), [])
  }
})

for (const onOneSegment of [true, false])
  test(`a node behind a firewall is not dead, even when its speaker stops, ${onOneSegment ? "with" : "without"} heartbeats`, async (t) => {
    const it = await start(3, { onOneSegment })
    it.blockProbes("node-2")
    t.deepEqual(await it.watch("node-2", 10_000), [])
    it.powerOff("node-2")
    it.giveUp("node-2")
    t.deepEqual(await it.watch("node-2", 10_000), [])
  })

test("gossip starts the probes of the nodes that are no monitors, also of those beyond the first full round", async (t) => {
  const it = await start(36)
  await it.pass(60_000)
  it.powerOff("node-2")
  await it.pass(100)
  it.giveUp("node-2")
  await it.pass(2_000)
  t.is(it.listAccusers("node-2").length, 35)
})

test("a verdict ends when Kubernetes has noticed, if no Pod is avoided", async (t) => {
  const it = await start(3)
  it.powerOff("node-2")
  await it.pass(20_000)
  t.deepEqual(it.listAccusers("node-2"), ["node-1", "node-3"])
  await it.pass(25_000)
  t.deepEqual(it.listAccusers("node-2"), [])
})

test("a firewall that later closes the whole port costs a wrong verdict only until Kubernetes could have confirmed it", async (t) => {
  const it = await start(2, { onOneSegment: false })
  it.blockGossip("node-2")
  it.apiServer("away")
  await it.pass(130_000)
  it.apiServer("back")
  await it.pass(110_000)
  t.deepEqual(it.listAccusers("node-2"), ["node-1"])
  await it.pass(15_000)
  t.deepEqual(await it.watch("node-2", 10_000), [])
})
