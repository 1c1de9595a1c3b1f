// Fencing and Events for a dead node.
import test from "ava"
import { fleet } from "../../../support/dead-nodes/fleet.ts"

test("a standby controller fences too, and writes the Event once it leads", async (t) => {
  let leads = false
  const environment = await fleet(1, 4, { leading: () => leads })
  await environment.pass(15_000)
  environment.powerOff("node-2")
  await environment.pass(2_000)
  t.is(environment.cluster.podReadiness.get("node-2"), "not-ready")
  t.deepEqual(environment.cluster.nodeEvents, [])
  leads = true
  await environment.pass(1_000)
  t.like(environment.cluster.nodeEvents, [{ node: "node-2", type: "Warning", reason: "NodeDead" }])
  t.regex(
    environment.cluster.nodeEvents[0]?.message ?? "",
    /does not answer the speakers of node-.*: its Pods no longer receive requests/,
  )
})

test("a node that recovers gets its traffic back", async (t) => {
  const environment = await fleet(2, 4)
  await environment.pass(15_000)
  environment.pause("node-3", "machine")
  await environment.pass(3_000)
  t.is(environment.cluster.podReadiness.get("node-3"), "not-ready")
  environment.recover("node-3")
  await environment.pass(3_000)
  t.is(environment.cluster.podReadiness.get("node-3"), "as-they-are")
  t.deepEqual(
    environment.cluster.nodeEvents.map(({ reason }) => reason),
    ["NodeDead", "NodeAlive"],
  )
})

test("after a short network outage, late reports fence no live node", async (t) => {
  for (let cutMs = 600; cutMs <= 1_400; cutMs += 50) {
    const environment = await fleet(3, 3)
    await environment.pass(15_000)
    environment.cut(
      new Map([
        ["node-2", 1],
        ["node-3", 1],
      ]),
    )
    await environment.pass(cutMs)
    environment.cut(new Map())
    await environment.pass(2_000)
    t.deepEqual(environment.fences, [], `${cutMs} ms`)
  }
})

test("a speaker that stalls during a probe round repeats it at once", async (t) => {
  const environment = await fleet(4, 3, { missedUntilSilent: 2 })
  await environment.pass(15_000)
  environment.powerOff("node-2")
  await environment.pass(300)
  environment.pause("node-3", "process")
  await environment.pass(400)
  t.deepEqual(environment.fences, [])
  environment.recover("node-3")
  await environment.pass(400)
  t.is(environment.cluster.podReadiness.get("node-2"), "not-ready")
})

test("a leader whose machine pauses for 300 ms is not fenced", async (t) => {
  for (let phaseMs = 0; phaseMs < 100; phaseMs += 10) {
    const environment = await fleet(5, 3, { missedUntilSilent: 2 })
    await environment.pass(15_000 + phaseMs)
    environment.pause("node-2", "machine")
    await environment.pass(300)
    environment.recover("node-2")
    await environment.pass(2_000)
    t.deepEqual(environment.fences, [], `${phaseMs} ms after a probe`)
  }
})

test("late reports fence a node once they are confirmed, and the log gives the reason for the wait", async (t) => {
  const environment = await fleet(6, 3)
  await environment.pass(15_000)
  environment.stallWrites(true)
  environment.powerOff("node-2")
  await environment.pass(2_000)
  environment.stallWrites(false)
  await environment.pass(300)
  t.deepEqual(environment.fences, [])
  t.regex(environment.controllerLog.join("\n"), /a silent node is not fenced .*node-2.*arrived late/)
  await environment.pass(700)
  t.is(environment.cluster.podReadiness.get("node-2"), "not-ready")
})
