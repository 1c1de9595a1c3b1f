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

const dead = { state: "dead" } as const
const meta = { version: 1, macs: [] }

for (const protocol of ["TCP", "UDP"]) {
  test(`${protocol}: of two nodes without an API server, the survivor avoids the other's Pods within 2 s, until it is back`, async (t) => {
    const it = await start(2, { protocol })
    it.tell("node-2", {})
    it.apiServer("away")
    it.pause("node-2", "machine")
    t.deepEqual(await it.watch("node-2", 1_400), [])
    await it.pass(700)
    t.like(it.verdicts.get("node-1"), { groups: ["node-2 ipv4 pods"], nodes: ["node-2"], givenUp: [] })
    it.tell("node-2", dead)
    await it.pass(200_000)
    t.deepEqual(it.verdicts.get("node-1")?.givenUp, ["node-2"])
    it.recover("node-2")
    it.tell("node-2", {})
    await it.pass(1_500)
    t.deepEqual(it.listAccusers("node-2"), [])
  })

  test(`${protocol}: a speaker that crashes or hangs gets no Pod avoided, whatever gossip says, even under a default deny`, async (t) => {
    for (const isDenied of [false, true]) {
      const it = await start(4, { onOneSegment: false, protocol })
      it.pods.isDenied = isDenied
      it.crashSpeaker("node-2")
      it.pause("node-3", "process")
      for (const node of ["node-2", "node-3"]) {
        it.tell(node, dead)
        t.deepEqual(await it.watch(node, 30_000), [])
      }
    }
  })

  test(`${protocol}: a node that boots stays avoided until its speaker has warmed up`, async (t) => {
    const it = await start(3, { protocol })
    it.tell("node-2", {})
    it.powerOff("node-2")
    it.pods.stopped.add("node-2")
    await it.pass(6_000)
    it.tell("node-2", dead)
    await it.pass(6_000)
    it.recover("node-2")
    for (const member of [dead, { nodeMeta: { ...meta, lastResort: "warming-up" as const } }]) {
      it.tell("node-2", member)
      await it.pass(8_000, () => t.deepEqual(it.listAccusers("node-2"), ["node-1", "node-3"]))
    }
    it.tell("node-2", {})
    await it.pass(1_500)
    t.deepEqual(it.listAccusers("node-2"), [])
  })

  test(`${protocol}: gossip starts the questions of the nodes that are no monitors, also beyond the first full round`, async (t) => {
    const it = await start(36, { protocol, onOneSegment: false })
    await it.pass(60_000)
    it.powerOff("node-2")
    await it.pass(100)
    it.tell("node-2", dead)
    await it.pass(protocol === "TCP" ? 2_000 : 3_000)
    t.is(it.listAccusers("node-2").length, 35)
  })
}

test("of two nodes under a default deny, the one that has lost its speaker is not avoided", async (t) => {
  const it = await start(2)
  it.pods.isDenied = true
  it.crashSpeaker("node-2")
  it.tell("node-2", dead)
  t.deepEqual(await it.watch("node-2", 30_000), [])
})

test("a speaker that leaves is a sign for a while, because its node may be shutting down", async (t) => {
  const it = await start(10, { onOneSegment: false })
  for (const node of ["node-2", "node-3"]) {
    it.crashSpeaker(node)
    it.tell(node, { state: "left" })
  }
  await it.pass(3_000)
  it.pods.stopped.add("node-2")
  await it.pass(5_000)
  t.deepEqual([it.listAccusers("node-2").length, it.listAccusers("node-3").length], [8, 0])
  await it.pass(90_000)
  it.pods.asked.length = 0
  await it.pass(20_000)
  t.deepEqual(new Set(it.pods.asked), new Set(["node-2"]))
})

test("a healthy cluster asks no Pod", async (t) => {
  const it = await start(3)
  it.tell("node-2", {})
  await it.pass(70_000)
  t.deepEqual(it.pods.asked, [])
})

test("killed containers are avoided until a Pod answers, also if they outlive the speaker", async (t) => {
  const it = await start(3)
  it.crashSpeaker("node-2")
  it.tell("node-2", dead)
  t.deepEqual(await it.watch("node-2", 12_000), [])
  t.deepEqual(new Set(it.pods.asked), new Set(["node-2"]))
  t.is(it.pods.asked.length, 2 * 3, "two nodes ask at once, and then every 5 s")
  it.pods.stopped.add("node-2")
  await it.pass(7_000)
  t.deepEqual(it.listAccusers("node-2"), ["node-1", "node-3"])
  it.pods.stopped.clear()
  await it.pass(1_500)
  t.deepEqual(it.listAccusers("node-2"), [])
  it.recover("node-2")
  it.tell("node-2", {})
  await it.pass(2_000)
  it.pods.asked.length = 0
  await it.pass(20_000)
  t.deepEqual([it.pods.asked, it.pods.open], [[], 0])
})

test("a node that says that it does not forward is avoided without an end, unless its Pods answer", async (t) => {
  const it = await start(2)
  it.tell("node-2", { nodeMeta: { ...meta, faults: [{ cause: "not-forwarding", scope: 1 }] } })
  t.deepEqual(await it.watch("node-2", 10_000), [])
  it.pods.stopped.add("node-2")
  await it.pass(200_000)
  t.like(it.verdicts.get("node-1"), { nodes: ["node-2"], givenUp: ["node-2"] })
})

for (const onOneSegment of [true, false])
  test(`UDP: a node behind a firewall is not dead, even when its speaker stops, ${onOneSegment ? "with" : "without"} heartbeats`, async (t) => {
    const it = await start(3, { onOneSegment, protocol: "UDP" })
    it.blockProbes("node-2")
    t.deepEqual(await it.watch("node-2", 10_000), [])
    it.powerOff("node-2")
    it.tell("node-2", dead)
    t.deepEqual(await it.watch("node-2", 10_000), [])
  })

test("a firewall that closes the whole port gets no Pod avoided that answers", async (t) => {
  const it = await start(2, { onOneSegment: false })
  it.blockGossip("node-2")
  it.tell("node-2", dead)
  t.deepEqual(await it.watch("node-2", 60_000), [])
})

test("UDP: such a firewall costs a wrong verdict only until Kubernetes could have confirmed it", async (t) => {
  const it = await start(2, { onOneSegment: false, protocol: "UDP" })
  it.blockGossip("node-2")
  it.apiServer("away")
  await it.pass(130_000)
  it.apiServer("back")
  await it.pass(110_000)
  t.deepEqual(it.listAccusers("node-2"), ["node-1"])
  await it.pass(15_000)
  t.deepEqual(await it.watch("node-2", 10_000), [])
})
