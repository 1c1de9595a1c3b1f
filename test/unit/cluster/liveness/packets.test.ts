// What heartbeats cost: frames, connections and wake-ups.
import test from "ava"
import { HeartbeatOutbox } from "../../../../cluster/liveness/outbox.ts"
import type { Heartbeat } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/arp/frames.ts"
import { measureRates } from "../../../support/liveness/rates.ts"
import { address, between, farStandby, Scene, start } from "../../../support/liveness/scene.ts"

/** Runs the scene, and counts how often a node's timer fires. */
function countWakeUps(scene: Scene, index: number, forMs: number): number {
  const { segment } = scene.node(index)
  if (segment === undefined) throw new Error(`node ${index} does not run`)
  const tick = segment.tick.bind(segment)
  let count = 0
  segment.tick = () => {
    count++
    tick()
  }
  scene.run(forMs)
  return count
}

/** Returns the nodes that a node has pinged regularly in the last second. */
const listPinged = (scene: Scene, from: number) =>
  scene.nodes.map(({ index }) => index).filter((to) => scene.list({ kind: "ping", from, to }, 1000).length > 5)

test("at rest, a node pings the next three by name, broadcasts only hellos, and opens no connection", (t) => {
  const scene = start(farStandby).run(3000)
  t.deepEqual(
    [listPinged(scene, 2), listPinged(scene, 6)],
    [
      [3, 4, 5],
      [0, 1, 7],
    ],
  )
  between(t, scene.list({ kind: "ping", from: 6 }, 3000).length, 60, 66)
  between(t, scene.list({ from: 6, isBroadcast: true }, 3000).length, 1, 2)
  t.deepEqual([scene.list({ kind: "tcp" }), scene.list({ kind: "link-test" })], [[], []])
  between(t, countWakeUps(scene, 6, 3000), 20, 46)
})

test("the ring closes around a dead node, which is soon left alone, and opens for it again", (t) => {
  const scene = start(farStandby).begin("power-off", 3).run(10_000)
  t.deepEqual(listPinged(scene, 2), [4, 5, 6])
  t.deepEqual(scene.list({ to: 3 }, 2000), [])
  t.deepEqual(listPinged(scene.end("power-off", 3).run(5000), 2), [3, 4, 5])
})

test("a node that is alone on a segment ends up with one hello a minute", (t) => {
  const scene = new Scene({ nodes: 1 }).run(70_000)
  t.is(scene.count(120_000, { kind: "hello" }), 2)
})

test("beside MetalLB, nothing is sent and no timer runs, and heartbeats resume at once afterwards", (t) => {
  const scene = start()
  for (const index of [0, 1, 2]) scene.set(index, { liveness: false })
  scene.run(3000)
  t.deepEqual([countWakeUps(scene, 1, 5000), scene.list({}, 7900)], [0, []])
  for (const index of [0, 1, 2]) scene.set(index, { liveness: true })
  t.deepEqual(listPinged(scene.run(1000), 1), [0, 2])
})

test("a hung speaker's listen queue gets few connections: none after the restart time, and one from a bystander", (t) => {
  const scene = start({ restartMs: 5000, ranking: [0, 1] })
    .begin("pause", 0)
    .run(6000)
  t.is(scene.list({ kind: "tcp", from: 2 }).length, 1)
  between(t, scene.list({ kind: "tcp", from: 1 }).length, 15, 20)
  t.is(scene.count(5000, { kind: "tcp" }), 0)
})

test("a node that is cut off asks its neighbors less and less often", (t) => {
  const scene = start().begin("gap-with-carrier", 1)
  between(t, scene.count(4000, { kind: "link-test" }), 6, 9)
  between(t, scene.run(20_000).count(20_000, { kind: "link-test" }), 4, 6)
})

test("a flood of replayed pings neither exceeds 69 frames a second nor makes the leader look dead", (t) => {
  const scene = start({ detectionMs: 100, restartMs: 0 })
  const pings = [1, 2].map((from) => scene.findLast({ kind: "ping", from, to: 0 }))
  const { heartbeats } = measureRates(scene, () => {
    for (let i = 0; i < 1500; i++) for (const ping of pings) scene.replay(0, ping).run(i % 2)
  })
  between(t, heartbeats, 50, 69)
  t.deepEqual([scene.replies, scene.node(1).monitored?.silent], [[0], []])
})

/** An outbox whose limit is reached, and a function that returns the next frame. */
function startOutbox() {
  const seen = { nowMs: 0, drops: 0, frames: [] as { messages: readonly Heartbeat[]; mac: string | undefined }[] }
  const outbox = new HeartbeatOutbox({
    nowMs: () => seen.nowMs,
    send: (messages, mac) => void seen.frames.push({ messages, mac }),
    countDrop: () => void seen.drops++,
  })
  const ack = new Scene().runUntil({ kind: "ack" }).findLast({ kind: "ack" })
  const send = (to: string, priority: "high" | "normal" = "normal", fields: Partial<Heartbeat> = {}) =>
    outbox.send({ ...ack, to, ...fields }, `MAC of ${to}`, priority)
  const flush = () => {
    seen.nowMs = outbox.dueMs
    outbox.flush()
    return seen.frames.at(-1)
  }
  return { seen, send, flush }
}

test("waiting heartbeats share a frame, which is a broadcast only if their recipients differ", (t) => {
  const { seen, send, flush } = startOutbox()
  send("a")
  send("a", "normal", { kind: "ping" })
  t.like(flush(), { mac: "MAC of a", messages: [{ kind: "ack" }, { kind: "ping" }] })
  send("a")
  seen.nowMs += 20
  send("b", "high")
  t.like(flush(), { mac: undefined, messages: [{ to: "b" }, { to: "a" }] })
})

test("the ack to a replayed ping does not displace a newer one, nor an alert one about another node", (t) => {
  const { send, flush } = startOutbox()
  for (const sentMs of [2, 3, 1]) send("a", "high", { sentMs })
  for (const name of ["b", "c"]) send("", "high", { kind: "suspect-node-alert", suspects: [{ name }] })
  t.like(flush()?.messages, [{ sentMs: 3 }, { suspects: [{ name: "b" }] }, { suspects: [{ name: "c" }] }])
})

test("at most 1024 heartbeats wait, and the others are counted", (t) => {
  const { seen, send } = startOutbox()
  for (let i = 0; i < 1030; i++) send(`node ${i}`)
  send("node 0")
  t.is(seen.drops, 6)
})

test("a slow network with jitter causes no alerts, no connections and few extra pings", (t) => {
  const scene = start({ ...farStandby, delayMs: [100, 200] }).run(10_000)
  t.deepEqual([scene.list({ kind: "suspect-node-alert" }), scene.list({ kind: "tcp" })], [[], []])
  const pings = scene.list({ kind: "ping" }, 9000)
  between(t, pings.length, 1440, 1560)
  between(t, pings.filter(({ message }) => message?.suspects.length !== 0).length, 0, 100)
})

test("a few lost pings are counted, and cause no alert and no connection", (t) => {
  const scene = start().runUntil({ kind: "ping", from: 1, to: 0 })
  scene.node(1).segment?.takeCounts()
  scene.lose({ from: 0, to: 1 }).run(50).lose().run(50)
  t.like(scene.node(1).segment?.takeCounts(), { probesSent: 4, probesMissed: 4 })
  t.like(scene.run(1500).node(1).segment?.takeCounts(), { probesSent: 20, probesMissed: 0 })
  t.deepEqual([scene.list({ kind: "suspect-node-alert" }), scene.list({ kind: "tcp" })], [[], []])
})

test("a failure takes few pings, and two alerts from each monitor", (t) => {
  const scene = start(farStandby).run(100).begin("power-off", 3).run(1900)
  const count = (pattern: Parameters<Scene["list"]>[0]) =>
    scene.nodes.map(({ index }) => scene.list({ ...pattern, from: index }, 1900).length)
  between(t, Math.max(...count({ kind: "ping", to: 3 })), 15, 18)
  t.deepEqual(count({ kind: "suspect-node-alert" }), [2, 2, 2, 0, 0, 0, 0, 0])
  t.deepEqual(scene.reported("paused"), [])
  t.false(scene.list({ kind: "ping", to: 3 }).some(({ message }) => message?.suspects.length !== 0))
})

test("a silence that nobody confirms costs a monitor only its regular pings, and a far standby fewer and fewer", (t) => {
  const scene = start(farStandby).lose({ from: 3, to: 2 }, { from: 3, to: 6 })
  for (const index of [2, 6]) scene.node(index).drops.out.add("tcp")
  scene.run(4000)
  between(t, countWakeUps(scene, 2, 6000), 40, 170)
  between(t, scene.list({ kind: "ping", from: 2, to: 3 }, 6000).length, 40, 41)
  between(t, scene.list({ kind: "ping", from: 6, to: 3 }, 6000).length, 2, 5)
})

test("hellos are quick after a change, frequent while a node is missing, and rare once gossip has forgotten it", (t) => {
  const scene = start()
  const countHellos = (forMs: number) => scene.count(forMs, { kind: "hello", from: 1 })
  t.is(countHellos(6300), 3)
  scene.runUntil({ kind: "hello", from: 1 }).suffer(500, "pause", 0)
  between(t, countHellos(1100), 3, 3)
  scene.begin("power-off", 0).run(4000)
  t.is(countHellos(4500), 10)
  scene.gossip("forgotten", 0).run(4000)
  t.is(countHellos(6300), 3)
})

test("a node that has been alone for long says hello at once to the first speaker that it hears", (t) => {
  const scene = new Scene({ nodes: 2 }).begin("power-off", 0).run(70_000).end("power-off", 0)
  between(t, scene.count(1100, { kind: "hello", from: 1 }), 3, 4)
})

test("a node that gossip has forgotten gets no more pings", (t) => {
  const scene = start().begin("power-off", 0).run(500).gossip("forgotten", 0)
  t.is(scene.run(1).count(5000, { to: 0 }), 0)
  t.deepEqual(scene.node(1).monitored?.silent, [])
})

test("news from gossip causes no heartbeats", (t) => {
  const [calm, busy] = [start(), start()]
  for (let i = 0; i < 20; i++) busy.run(100).gossip("alive", 2)
  t.is(busy.list({}).length, calm.run(2000).list({}).length)
})

test("the first ping to a speaker that has said hello is no broadcast", (t) => {
  t.is(new Scene({ nodes: 2 }).suffer(3000, "crash", 1).count(1000, { kind: "ping", from: 0, isBroadcast: true }), 0)
})

test("replays about a dead node cause at most eight pings a second, and alerts none", (t) => {
  const scene = start().begin("power-off", 0).run(8000)
  const flood = (message: Heartbeat) => {
    for (let i = 0; i < 100; i++) scene.replay(1, message).run(10)
    return scene.list({ kind: "ping", from: 1, to: 0 }, 1000).length
  }
  t.is(flood(scene.findLast({ kind: "suspect-node-alert", from: 2 })), 0)
  between(t, flood(scene.findLast({ kind: "hello", from: 0 })), 7, 8)
})

test("a node pings a suspect for another only if asked twice, and if it does not monitor it anyway", (t) => {
  const scene = start({ nodes: 8, ranking: [3] })
  const ping = scene.findLast({ kind: "ping", from: 5, to: 6 })
  const countPings = (to: number, questions: number) => {
    const suspects = [{ name: "a stranger" }, { name: `node-000${to}` }]
    for (let i = 0; i < questions; i++) scene.run(75).replay(6, { ...ping, suspects })
    return scene.run(1500 - 75 * questions).list({ kind: "ping", from: 6, to }, 1500).length
  }
  t.deepEqual([countPings(2, 1), countPings(2, 2), countPings(7, 10)], [0, 1, 10])
})

test("a node pings neither itself nor a stranger whose hello it receives", (t) => {
  const scene = start({ nodes: 2 })
  const hello = scene.findLast({ kind: "hello", from: 1 })
  scene.replay(1, hello).replay(1, { ...hello, from: "node-0009" })
  t.deepEqual([scene.count(1000, { from: 1, to: 1 }), scene.list({ to: 9 })], [0, []])
})

test("an announcement causes no pings on a segment that carries no heartbeats", (t) => {
  const scene = new Scene({ nodes: 2 }).lose({}).run(6000)
  scene.node(1).announce(address, "once")
  t.is(scene.count(3000, { kind: "ping" }), 0)
})

test("a node that runs beside MetalLB only answers heartbeats, and takes no clients by them", (t) => {
  const scene = start().set(1, { liveness: false }).gossip("held", 0).run(100)
  t.deepEqual(scene.run(2000).node(1).monitored?.responsive, [])
  t.deepEqual([scene.list({ kind: "hello", from: 1 }, 2000), scene.list({ kind: "ping", from: 1 }, 2000)], [[], []])
})

test("after a moment beside MetalLB, the speakers find each other at once", (t) => {
  const scene = start().runUntil({ kind: "hello" }).run(10)
  for (const liveness of [false, true]) for (const index of [0, 1, 2]) scene.run(5).set(index, { liveness })
  t.is(scene.run(200).node(1).monitored?.responsive.length, 2)
})

test("a flood of pings from strangers delays neither the ring's heartbeats nor an alert", (t) => {
  const scene = start({ nodes: 8, ranking: [3] })
  const ping = scene.findLast({ kind: "ping", from: 2, to: 3 })
  for (let i = 0; i < 500; i++) scene.replay(3, { ...ping, from: `node-${1000 + i}` })
  scene.begin("power-off", 4).run(400)
  const alerts = scene.list({ kind: "suspect-node-alert" })
  t.deepEqual(alerts.map(({ from, message }) => `${from} ${message?.suspects[0]?.name}`).sort(), [
    "1 node-0004",
    "2 node-0004",
    "3 node-0004",
  ])
})

test("a standby for a hundred absent leaders pings them with spare frames only, one at a time", (t) => {
  const scene = start()
  const names = Array.from({ length: 100 }, (_, i) => `node-${1000 + i}`)
  const absent = names.map((name) => ({ name, address, port: 7946, macs: [], state: "alive" }) as const)
  const addresses = names.map((name, i) => ({ ip: ip(`10.1.0.${i}`), role: "standby", ahead: [name] }) as const)
  scene.set(1, { members: [...scene.members, ...absent], addresses }).run(3000)
  const pings = scene.list({ kind: "ping", from: 1 }, 3000).filter(({ to = 0 }) => to >= 1000)
  between(t, pings.length, 50, 100)
})

test("neither rest nor a stand-in makes a node look at its addresses again and again", (t) => {
  const scene = start()
  let looks = 0
  const ahead = new Proxy(["node-0000"], {
    get(target, key) {
      looks += Number(key === Symbol.iterator)
      return Reflect.get(target, key)
    },
  })
  scene.set(1, { addresses: [{ ip: address, role: "standby", ahead }] }).run(1000)
  const [before, { monitored }] = [looks, scene.node(1)]
  t.is(scene.run(3000).node(1).monitored, monitored)
  t.is(looks, before)
  between(t, scene.begin("upgrade", 0).run(10_000).moveCount + looks - before, 1, 6)
})

test("a far standby that alone cannot hear the leader keeps pinging it, less and less often", (t) => {
  const scene = start(farStandby).lose({ from: 3, to: 6 })
  scene.node(6).drops.out.add("tcp")
  // A new address makes it ping the leader.
  scene.set(6, { addresses: [{ ip: ip("192.0.2.2"), role: "standby", ahead: ["node-0003"] }] }).run(3000)
  between(t, scene.count(5000, { kind: "ping", from: 6, to: 3 }), 3, 6)
})

test("a far node gets no more pings once it has taken over", (t) => {
  const scene = start({ nodes: 8, ranking: [3, 7] })
    .gossip("held", 3)
    .run(1500)
  t.is(scene.count(1000, { kind: "ping", from: 3, to: 7 }), 0)
})

test("a far standby that misses the monitors' verdict asks them, but not before the detection time is over", (t) => {
  const scene = start({ nodes: 10, ranking: [3, 7] })
    .begin("power-off", 3)
    .run(1400)
  const countPings = (forMs: number) =>
    scene.list({ kind: "ping", from: 7 }, forMs).filter(({ to }) => to === 1 || to === 2).length
  t.is(countPings(1400), 0)
  scene.lose({ kind: "suspect-node-alert" }).run(600)
  between(t, countPings(600), 1, 10)
})

test("a monitor pings a silent speaker no faster than a healthy one, until the last chance", (t) => {
  const scene = start().begin("power-off", 0).runUntil({ kind: "suspect-node-alert", from: 1 })
  t.is(scene.count(900, { kind: "ping", from: 1, to: 0 }), 6)
})
