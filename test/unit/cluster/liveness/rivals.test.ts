// How two nodes that both answer for an address find that out, and what clients see until one has yielded. Node 0 leads.
import test from "ava"
import type { Claim, ClaimRank } from "../../../../protocols/heartbeat/message.ts"
import { address, between, Scene, start } from "../../../support/liveness/scene.ts"

const elected = { addresses: [{ ip: address, role: "own", ahead: [] }] } as const

function dropArp(scene: Scene): Scene {
  for (const node of scene.nodes) node.drops.in.add("arp")
  return scene
}

/** Gives node 0 a ping that says this about the address. */
function tellLeader(scene: Scene, from: number, says: "stopped" | ClaimRank): Scene {
  const claim: Claim = says === "stopped" ? { kind: says } : { kind: "announces", sinceMs: 2 ** 46, rank: says }
  return scene.replay(0, { ...scene.findLast({ kind: "ping", from, to: 0 }), addresses: [{ ip: address, ...claim }] })
}

const countQueries = (scene: Scene, forMs: number): number =>
  scene.list({ kind: "ping" }, forMs).filter(({ message }) => message?.addresses.length !== 0).length

test("two nodes that elected themselves during a partition do not both answer afterwards, without any announcement", (t) => {
  const scene = dropArp(start()).begin("partition", 0).run(3000).set(1, elected).run(6000)
  t.deepEqual(scene.end("partition", 0).run(3000).replies, [1])
})

test("a node that has taken an address does not answer beside a new speaker whose announcements it misses", (t) => {
  const scene = dropArp(new Scene({ nodes: 4, ranking: [0, 1] }).begin("power-off", 2)).run(1000)
  scene.begin("power-off", 0).run(3000).set(2, elected).end("power-off", 2)
  t.false(scene.run(2000).node(1).answers(address))
})

test("the leader asks neither a speaker that has just started nor one that falls silent about its addresses", (t) => {
  const scene = start().begin("pause", 2).run(1000)
  t.is(countQueries(scene, Infinity), 0)
})

test("a speaker that announces the leader's address is asked at once, and no longer when it has said no", (t) => {
  const scene = start().runUntil({ kind: "ping", from: 0 }).run(50)
  scene.node(1).announce(address, "once")
  t.is(countQueries(scene.run(5), 5), 1)
  t.is(countQueries(scene.run(2000), 1000), 0)
})

test("a stray announcement of a higher rank whose acks arrive does not make the elected node yield", (t) => {
  const scene = start().set(0, { addresses: [] }).gossip("dead", 0, 1).run(6000)
  scene.node(0).announce(address, "once")
  t.deepEqual([scene.run(500).replies, scene.reported("yielded")], [[1], []])
})

test("clients return at once from a node that announced last and has stopped, and replays do not keep it announcing", (t) => {
  const scene = new Scene().run(900)
  scene.node(1).announce(address, "once")
  t.is(tellLeader(scene.run(5), 1, "stopped").run(5).clientsOn, 0)
  for (let i = 0; i < 10; i++) tellLeader(scene.run(200), 1, "stopped")
  t.is(scene.list({ kind: "announcement" }, 1700).length, 2)
})

test("a node that is about to yield does not pull the clients back at news from gossip or at a third node's ack", (t) => {
  const scene = start().set(1, elected).run(200)
  t.is(scene.gossip("alive", 2).run(200).moveCount, 1)
  t.is(tellLeader(scene, 2, "ranks-below-peer").run(400).moveCount, 1)
})

test("clients get two answers only for a moment from a rival that gossip calls dead, and no view is called stale", (t) => {
  const scene = start().gossip("dead", 1, 0).set(1, elected).gossip("dead", 0, 1)
  t.deepEqual(scene.run(200).replies, [1])
  t.deepEqual(scene.run(3000).reported("stale-view"), [])
})

test("a contest is reported once, and not by a node that knows that it has lost the API server", (t) => {
  const countReports = (scene: Scene) =>
    tellLeader(dropArp(scene).set(1, elected), 1, "ranks-above-peer").run(2000).reported("contested").length
  t.is(countReports(start()), 1)
  t.is(countReports(start().set(0, { isStale: true })), 0)
})

test("of two nodes that hand an address to each other at the same moment, exactly one keeps answering", (t) => {
  const behind = (name: string) => ({ addresses: [{ ip: address, role: "standby", ahead: [name] } as const] })
  const scene = start().set(1, elected).set(1, behind("node-0000")).set(0, behind("node-0001"))
  t.deepEqual([scene.run(1000).replies, scene.run(11_000).replies], [[1], [1]])
})

test("the old leader's repeats do not pull the clients back after its successor has announced", (t) => {
  const scene = new Scene().run(1000).runUntil({ kind: "announcement", from: 0 }).run(1050)
  // The next repeat comes before any ack of the successor, and before the news of the move.
  scene.lose({ kind: "ack", from: 1, to: 0 }).set(1, elected).run(60).lose().run(90)
  scene.set(0, { addresses: [{ ip: address, role: "standby", ahead: ["node-0001"] }] })
  t.like(scene.run(6000), { replies: [1], moveCount: 1 })
})

for (const nodes of [2, 3])
  test(`${nodes} nodes: a replaced leader that hears its successor before any ack does not pull the clients back`, (t) => {
    const scene = start({ nodes }).begin("gap-with-carrier", 0).runUntil({ kind: "announcement", from: 1 }).run(1095)
    scene.end("gap-with-carrier", 0).lose({ to: 0 }).run(30).lose()
    t.like(scene.run(3000), { clientsOn: 1, moveCount: 1 })
  })

test("a node that has yielded does not pull the clients away from a third node that displaces its holder", (t) => {
  const scene = start().set(1, elected).run(6000)
  t.like(scene.set(2, elected).run(6000), { replies: [2], moveCount: 2 })
})

test("a clock that was wrong when the speaker started does not keep the clients on a leader with old news", (t) => {
  const scene = start()
  scene.node(1).skewMs = -3_600_000
  scene.suffer(100, "crash", 1).run(2000).node(1).skewMs = 0
  t.like(scene.set(1, elected).run(3000), { replies: [1], moveCount: 1 })
})

/** Node 2 has elected itself, because its gossip lists the others as dead. It has yielded to the leader. */
const startWithoutGossip = () => start({ nodes: 4 }).gossip("dead", 0, 2).gossip("dead", 1, 2).run(6000)

test("a node without gossip does not take the clients from a standby that replaces the leader at the same moment", (t) => {
  const scene = startWithoutGossip().begin("power-off", 0)
  t.like(scene.run(6000), { replies: [1], moveCount: 1 })
})

test("a node without gossip does not take the clients on their way back to the leader", (t) => {
  const scene = startWithoutGossip()
    .begin("crash", 0)
    .gossip("dead", 0)
    .run(8000)
    .end("crash", 0)
    .run(50)
    .gossip("alive", 0, 1, 3)
  t.like(scene.run(6000), { replies: [0], moveCount: 2 })
})

test("a lost ack does not keep a standby answering beside the leader that is back", (t) => {
  const scene = start({ nodes: 8, ranking: [3, 2] })
  scene.begin("crash", 3).gossip("dead", 3).run(12_000).gossip("alive", 3)
  scene.lose({ kind: "ack", from: 3, to: 2 }).end("crash", 3).runUntil({ kind: "ping", from: 2, to: 3 }).run(100)
  t.deepEqual(scene.lose({ kind: "hello", from: 3, to: 2 }).run(350).replies, [3])
})

test("two nodes that have both lost to a third do not challenge it in turn", (t) => {
  const scene = new Scene().run(800)
  for (const [index, view] of [
    [1, [2, 0, 1]],
    [0, [0]],
    [2, [1, 2]],
  ] as const) {
    for (const other of view) if (other !== index) scene.node(index).dead.add(other)
    Object.assign(scene.node(index), { view }).elect()
    scene.run(1500)
  }
  t.like(scene.run(6000), { replies: [2], moveCount: 3 })
})

test("a node that gossip has cut off leaves the clients with a lower rank that has announced, until that one stops", (t) => {
  const scene = start().set(0, { addresses: [{ ip: address, role: "standby", ahead: ["node-0001"] }] })
  scene.set(1, elected).run(6000).gossip("dead", 1, 0).set(0, elected)
  t.like(scene.run(5000), { replies: [1], moveCount: 1 })
  t.like(scene.set(1, { addresses: [] }).run(1000), { replies: [0], moveCount: 2 })
})

test("a node that starts does not pause its answers for the last announcer, which has stopped", (t) => {
  const scene = start().begin("crash", 0).gossip("dead", 0).gossip("dead", 1, 0).set(1, elected).run(6000)
  scene.end("crash", 0).run(10).node(1).announce(address, "once")
  scene.run(50).set(1, { addresses: [] })
  for (let step = 0; step < 2000; step++) t.not(scene.run(1).replies.length, 0, `after ${step} ms`)
  t.like(scene, { replies: [0], clientsOn: 0 })
})

test("clients move at once when a holder stops that has long since displaced another", (t) => {
  const scene = start().set(1, elected).run(6000).set(2, elected).run(1000).set(1, { addresses: [] }).run(5000)
  between(t, scene.runUntil({ kind: "ping", from: 0 }).run(5).set(2, { addresses: [] }).timeMove(), 0, 200)
})

test("a node that has yielded does not wait for an earlier holder that has died", (t) => {
  const scene = start({ nodes: 4 }).set(1, elected).run(6000).begin("power-off", 1).run(1000)
  scene.set(2, elected).run(1200).set(2, { addresses: [] })
  t.deepEqual(scene.run(1000).replies, [0])
})

test("a node that is about to announce asks a rival at once, and one that has announced waits for the next round", (t) => {
  const countAtOnce = (afterMs: number): number => {
    const scene = new Scene().run(afterMs).runUntil({ kind: "ping", from: 0 }).run(50)
    return countQueries(tellLeader(scene, 1, "ranks-below-peer"), 1)
  }
  t.deepEqual([countAtOnce(300), countAtOnce(3000)], [1, 0])
})
