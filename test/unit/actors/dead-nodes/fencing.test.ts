// Fencing and Events for a dead node.
import test from "ava"
import { fleet } from "../../../support/dead-nodes/fleet.ts"

test("a standby controller fences too, and writes the Event once it leads", async (t) => {
  let leads = false
  const cluster = await fleet(1, 4, { isLeader: () => leads })
  await cluster.pass(15_000)
  cluster.powerOff("node-2")
  await cluster.pass(2_000)
  t.is(cluster.cluster.podReadiness.get("node-2"), "not-ready")
  t.deepEqual(cluster.cluster.nodeEvents, [])
  leads = true
  await cluster.pass(1_000)
  t.like(cluster.cluster.nodeEvents, [{ node: "node-2", type: "Warning", reason: "NodeDead" }])
  t.regex(
    cluster.cluster.nodeEvents[0]?.message ?? "",
    /has not answered reachability probes from nodes node-.*\. Troupe marks the node's Pods not ready/,
  )
})

test("a node that recovers gets its traffic back", async (t) => {
  const cluster = await fleet(2, 4)
  await cluster.pass(15_000)
  cluster.pause("node-3", "machine")
  await cluster.pass(3_000)
  t.is(cluster.cluster.podReadiness.get("node-3"), "not-ready")
  cluster.recover("node-3")
  await cluster.pass(3_000)
  t.is(cluster.cluster.podReadiness.get("node-3"), "restored")
  t.deepEqual(
    cluster.cluster.nodeEvents.map(({ reason }) => reason),
    ["NodeDead", "NodeAlive"],
  )
})

test("a node that no speaker reaches is not fenced while it answers the controller", async (t) => {
  const cluster = await fleet(2, 4)
  await cluster.pass(15_000)
  cluster.cut(new Map([["node-3", 1]]))
  cluster.joinController("node-3")
  await cluster.pass(4_000)
  t.deepEqual(cluster.fences, [])
  cluster.cut(new Map([["node-3", 1]]))
  await cluster.pass(4_000)
  t.like(cluster.fences, [{ node: "node-3" }])
})

test("after a short network outage, late reports fence no live node", async (t) => {
  for (let cutMs = 600; cutMs <= 1_400; cutMs += 50) {
    const cluster = await fleet(3, 3)
    await cluster.pass(15_000)
    cluster.cut(
      new Map([
        ["node-2", 1],
        ["node-3", 1],
      ]),
    )
    await cluster.pass(cutMs)
    cluster.cut(new Map())
    await cluster.pass(2_000)
    t.deepEqual(cluster.fences, [], `${cutMs} ms`)
  }
})

test("a speaker that stalls during a probe round repeats it at once", async (t) => {
  const cluster = await fleet(4, 3, { missedUntilSilent: 2 })
  await cluster.pass(15_000)
  cluster.powerOff("node-2")
  await cluster.pass(300)
  cluster.pause("node-3", "process")
  await cluster.pass(400)
  t.deepEqual(cluster.fences, [])
  cluster.recover("node-3")
  await cluster.pass(400)
  t.is(cluster.cluster.podReadiness.get("node-2"), "not-ready")
})

test("a leader whose machine pauses for 300 ms is not fenced", async (t) => {
  for (let phaseMs = 0; phaseMs < 100; phaseMs += 10) {
    const cluster = await fleet(5, 3, { missedUntilSilent: 2 })
    await cluster.pass(15_000 + phaseMs)
    cluster.pause("node-2", "machine")
    await cluster.pass(300)
    cluster.recover("node-2")
    await cluster.pass(2_000)
    t.deepEqual(cluster.fences, [], `${phaseMs} ms after a probe`)
  }
})

test("late reports fence a node once they are confirmed, and the log gives the reason for the wait", async (t) => {
  const cluster = await fleet(6, 3)
  await cluster.pass(15_000)
  cluster.stallWrites(true)
  cluster.powerOff("node-2")
  await cluster.pass(2_000)
  cluster.stallWrites(false)
  await cluster.pass(300)
  t.deepEqual(cluster.fences, [])
  t.regex(cluster.controllerLog.join("\n"), /has not declared it dead .*node-2.*arrived late/)
  await cluster.pass(700)
  t.is(cluster.cluster.podReadiness.get("node-2"), "not-ready")
})

for (const family of ["IPv4", "IPv6"]) {
  test(`${family}: a dead node is fenced although firewalls admit only gossip, and they drop nothing`, async (t) => {
    const cluster = await fleet(1, 3, { family })
    await cluster.pass(15_000)
    cluster.powerOff("node-2")
    await cluster.pass(2_000)
    t.like(cluster.fences, [{ node: "node-2" }])
    t.deepEqual([...cluster.deniedPorts], [])
  })

  for (const [title, options, isHung] of [
    ["its hung speaker's accept queue is full", { onOneSegment: false }, true],
    ["it answers heartbeats", {}, false],
    ["it runs the controller", { onOneSegment: false, controllerNode: "node-2" }, false],
  ] as const)
    test(`${family}: a node whose gossip port falls silent is not fenced if ${title}`, async (t) => {
      const cluster = await fleet(1, 3, { family, ...options })
      await cluster.pass(12_000)
      if (isHung) cluster.pause("node-2", "process")
      await cluster.pass(3_000)
      cluster.blockGossip("node-2")
      await cluster.pass(10_000)
      t.deepEqual(cluster.fences, [])
    })
}
