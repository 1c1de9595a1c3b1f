// What people are told of a dead node, and by which of several controllers.
import test from "ava"
import { fleet } from "./fleet.ts"

test("a controller that stands by fences as well; it writes the Event when it leads", async (t) => {
  let leads = false
  const world = await fleet(1, 4, { leading: () => leads })
  await world.pass(15_000)
  world.powerOff("node-2")
  await world.pass(2_000)
  t.is(world.cluster.podReadiness.get("node-2"), "not-ready")
  t.deepEqual(world.cluster.nodeEvents, [])
  leads = true
  await world.pass(1_000)
  t.like(world.cluster.nodeEvents, [{ node: "node-2", type: "Warning", reason: "NodeDead" }])
  t.regex(
    world.cluster.nodeEvents[0]?.message ?? "",
    /does not answer the speakers of node-.*: its Pods get no more requests/,
  )
})

test("a node that answers again gets its requests back", async (t) => {
  const world = await fleet(2, 4)
  await world.pass(15_000)
  world.pause("node-3", "machine")
  await world.pass(3_000)
  t.is(world.cluster.podReadiness.get("node-3"), "not-ready")
  world.recover("node-3")
  await world.pass(3_000)
  t.is(world.cluster.podReadiness.get("node-3"), "as-they-are")
  t.deepEqual(
    world.cluster.nodeEvents.map(({ reason }) => reason),
    ["NodeDead", "NodeAlive"],
  )
})

test("after a short cut of the network, late reports take no living node out of Services", async (t) => {
  for (let cutMs = 600; cutMs <= 1_400; cutMs += 50) {
    const world = await fleet(3, 3)
    await world.pass(15_000)
    world.cut(
      new Map([
        ["node-2", 1],
        ["node-3", 1],
      ]),
    )
    await world.pass(cutMs)
    world.cut(new Map())
    await world.pass(2_000)
    t.deepEqual(world.fences, [], `${cutMs} ms`)
  }
})

test("a speaker that is held up while it asks a dead node asks again at once", async (t) => {
  const world = await fleet(4, 3, { missedUntilSilent: 2 })
  await world.pass(15_000)
  world.powerOff("node-2")
  await world.pass(300)
  world.pause("node-3", "process")
  await world.pass(400)
  t.deepEqual(world.fences, [])
  world.recover("node-3")
  await world.pass(400)
  t.is(world.cluster.podReadiness.get("node-2"), "not-ready")
})

test("a leader whose machine stands still for 300 ms keeps its Pods in Services", async (t) => {
  for (let phaseMs = 0; phaseMs < 100; phaseMs += 10) {
    const world = await fleet(5, 3, { missedUntilSilent: 2 })
    await world.pass(15_000 + phaseMs)
    world.pause("node-2", "machine")
    await world.pass(300)
    world.recover("node-2")
    await world.pass(2_000)
    t.deepEqual(world.fences, [], `${phaseMs} ms after a probe`)
  }
})
