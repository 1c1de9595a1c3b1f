// Who answers while only a node's speaker is gone. Node 0 leads, and node 1 is its standby.
import test from "ava"
import { RepeatedRequests } from "../../../../cluster/liveness/repeated-requests.ts"
import { ip } from "../../../support/arp/frames.ts"
import { address, between, farStandby, type Scene, start } from "../../../support/liveness/scene.ts"

/** Lets a client ask three times. */
function keepAsking(scene: Scene, gapMs = 1000): Scene {
  for (let i = 0; i < 3; i++) scene.run(gapMs).ask(address)
  return scene.run(10)
}

for (const fault of ["crash", "pause"] as const)
  test(`new clients get the MAC of a silent speaker (${fault}) until gossip gives it up`, (t) => {
    const scene = start().begin(fault, 0)
    t.deepEqual(scene.run(260).answering(address), [1])
    t.deepEqual([scene.run(4000).replies, scene.moveCount], [[0], 0])
    between(t, scene.gossip("dead", 0).timeMove(), 0, 10)
    t.like(scene.reported("taken-over"), [{ cause: fault === "crash" ? "process-dead" : "heartbeat-timeout" }])
  })

test("clients stay with a deleted Pod's node for the restart time, whatever gossip says, and no longer", (t) => {
  const scene = start({ restartMs: 8000 }).begin("upgrade", 0).run(3000).gossip("dead", 0)
  between(t, scene.timeMove(), 5000, 5500)
})

test("an upgrade moves nothing, and the stand-in ends with it", (t) => {
  const scene = start().begin("upgrade", 0).run(3000).gossip("dead", 0).run(1000)
  scene.end("upgrade", 0).run(1000).gossip("alive", 0).run(1000)
  t.deepEqual([scene.answering(address), scene.moveCount], [[0], 0])
})

test("no client gets the MAC of a dead machine", (t) => {
  t.deepEqual(start().begin("power-off", 0).run(1000).replies, [])
})

test("clients do not stay with a speaker that has left", (t) => {
  between(t, start().begin("upgrade", 0).run(1000).gossip("left", 0).timeMove(), 0, 10)
})

test("new clients get the MAC of the node that has the others, not that of a silent node that ranks higher", (t) => {
  const scene = start({ nodes: 4 }).begin("upgrade", 0).run(1000)
  t.deepEqual(scene.begin("upgrade", 1).run(2000).replies, [0])
  const moved = start({ nodes: 4 }).begin("crash", 0).run(3000).gossip("dead", 0).run(1000)
  t.deepEqual(moved.begin("upgrade", 1).run(2000).replies, [1])
})

test("a standby that has missed the leader's announcements stands in for it", (t) => {
  const scene = start(farStandby).suffer(100, "crash", 6).run(3000).begin("upgrade", 3)
  t.deepEqual([scene.run(3000).replies, scene.moveCount], [[3], 0])
})

test("a stand-in continues when a speaker that has never met the owner starts ahead of it", (t) => {
  const scene = start().begin("upgrade", 0, 1).run(3000).end("upgrade", 1)
  t.deepEqual([scene.run(5000).replies, scene.moveCount], [[0], 0])
})

test("a stand-in ends when another node announces the address", (t) => {
  const scene = start().begin("upgrade", 0, 1).run(3000).end("upgrade", 1).run(1000)
  scene.gossip("dead", 0, 1).run(100)
  t.deepEqual([scene.clientsOn, scene.replies], [1, [1]])
})

test("a client that keeps asking gets the stand-in's own MAC, without waiting for gossip", (t) => {
  const scene = keepAsking(start().begin("upgrade", 0).run(2000))
  t.is(scene.clientsOn, 1)
  t.like(scene.reported("stand-in-unheard"), [{ node: "node-0000", ip: address }])
})

test("a client that keeps asking moves nothing while the deleted Pod's process exists and gossip lists it", (t) => {
  const scene = start().begin("upgrade", 0)
  scene.node(0).isRunning = true
  t.deepEqual(keepAsking(keepAsking(scene.run(2000))).replies, [0])
  t.is(scene.reported("stand-in-unheard").length, 1)
  between(t, scene.gossip("dead", 0).timeMove(), 0, 10)
})

test("a client that keeps asking is answered until the detection time is over", (t) => {
  const scene = keepAsking(start().begin("upgrade", 0).run(300), 100)
  t.deepEqual(scene.replies, [0])
  between(t, scene.timeMove(), 800, 1200)
})

for (const [title, gapMs] of Object.entries({ "copies of a request": 10, "requests after a cache has expired": 6000 }))
  test(`${title} move nothing`, (t) => {
    t.is(keepAsking(start().begin("upgrade", 0).run(2000), gapMs).moveCount, 0)
  })

test("the repeated requests of a speaker move nothing", (t) => {
  const scene = start().begin("upgrade", 0).run(2000)
  for (let i = 0; i < 5; i++) scene.run(1000).node(2).resolve(address, undefined)
  t.is(scene.moveCount, 0)
})

test("a client that kept asking during one upgrade moves nothing in the next", (t) => {
  const scene = keepAsking(start().begin("upgrade", 0).run(300), 100).end("upgrade", 0).run(3000)
  t.is(scene.begin("upgrade", 0).run(3000).moveCount, 0)
})

test("a stand-in is reported once, with its addresses, and not for a short stall", (t) => {
  const rankings = new Map([
    [address, [0, 1]],
    [ip("192.0.2.2"), [2, 1]],
    [ip("192.0.2.3"), [1]],
  ])
  const scene = start({ nodes: 4, rankings }).suffer(1000, "pause", 0).run(1000)
  t.deepEqual(scene.reported("standing-in"), [])
  t.is(scene.begin("crash", 2).run(500).reported("standing-in").length, 1)
  t.like(scene.begin("pause", 0).run(3000).reported("standing-in"), [
    { node: "node-0002", ips: ["192.0.2.2"] },
    { node: "node-0000", ips: [address] },
  ])
})

test("a crowd of clients takes bounded memory, and does not hide one that keeps asking", (t) => {
  const requests = new RepeatedRequests()
  const ask = (mac: string, ...times: number[]) => times.map((atMs) => requests.add(address, mac, atMs)).at(-1)
  ask("first", 0)
  for (let i = 0; i < 5000; i++) ask(`crowd ${i}`, 1)
  t.false(ask("late", 100, 200, 300))
  t.true(ask("first", 1000, 2000))
  t.true(ask("late", 5100, 5200, 5300))
})

test("a lost connection delays a stand-in only briefly", (t) => {
  const scene = start().begin("crash", 0)
  scene.node(1).drops.out.add("tcp")
  scene.runUntil({ kind: "tcp", from: 1 }).node(1).drops.out.clear()
  t.deepEqual(scene.run(140).replies, [0])
})

test("a stand-in continues while the election lags behind gossip", (t) => {
  const scene = start().begin("crash", 0).run(3000)
  const setRole = (role: "own" | "standby") =>
    scene.set(1, { addresses: [{ ip: address, role, ahead: ["node-0000"] }] })
  t.deepEqual(setRole("own").run(100).replies, [0])
  t.deepEqual(setRole("standby").gossip("dead", 0).run(100).replies, [0])
})

test("clients leave a restarting node whose machine dies after gossip has given its speaker up", (t) => {
  const rankings = new Map([
    [address, [0, 1]],
    [ip("192.0.2.2"), [2, 1]],
  ])
  const scene = start({ rankings }).begin("upgrade", 0).run(3000).gossip("dead", 0).run(1000)
  between(t, scene.begin("power-off", 0).timeMove(), 1500, 2200)
})

test("only the first running candidate stands in, whatever gossip says about it", (t) => {
  const present = start().gossip("dead", 1, 2).begin("upgrade", 0)
  t.deepEqual(present.run(3000).answering(address), [1])
  t.like(present, { replies: [0], moveCount: 0 })
  const unheard = start({ nodes: 8, ranking: [3, 4, 0] })
    .lose({ from: 4, to: 0 })
    .gossip("dead", 4, 0)
    .gossip("alive", 4, 0)
  t.deepEqual(unheard.begin("upgrade", 3).run(500).answering(address), [4])
})

test("a candidate that has died does not keep the next one from standing in", (t) => {
  const scene = start().begin("power-off", 1).gossip("forgotten", 1).run(3000).gossip("forgotten", 1)
  t.deepEqual(scene.begin("upgrade", 0).run(1000).replies, [0])
})

test("a stand-in that ends before the speaker is known to be gone is not reported", (t) => {
  t.deepEqual(start().begin("pause", 0).run(500).gossip("dead", 0).run(3000).reported("standing-in"), [])
})

test("an elected stand-in does not pull the clients away from a lower rank that has announced", (t) => {
  const scene = start().begin("upgrade", 0).run(3000).gossip("dead", 0).run(100)
  scene.set(2, { addresses: [{ ip: address, role: "own", ahead: [] }] }).run(3000)
  t.deepEqual([scene.replies, scene.moveCount], [[2], 1])
})

test("new clients no longer get the owner's MAC once a node whose heartbeats do not arrive has announced", (t) => {
  const scene = start().begin("upgrade", 0).begin("heartbeats-blocked", 2).run(4000)
  scene.node(2).announce(address, "once")
  t.false(scene.run(30).replies.includes(0))
})

test("a host outside the cluster does not end a stand-in by announcing the address", (t) => {
  const scene = start().begin("upgrade", 0).run(3000)
  scene.node(1).run((segment) => segment.onClaim({ ip: address, mac: "02:ee:00:00:00:01", gratuitous: true }))
  t.deepEqual([scene.run(1000).replies, scene.moveCount], [[0], 0])
})

test("no client gets the MAC of a dead machine while the election lags behind gossip", (t) => {
  const scene = start({ ranking: [0, 1] }).set(1, {
    addresses: [{ ip: address, role: "standby", ahead: ["node-0000"] }],
  })
  scene.begin("upgrade", 0).run(3000).gossip("dead", 0).begin("power-off", 0)
  t.false(scene.run(4000).replies.includes(0))
})

test("a node that has ceased to use an address does not answer for it as a stand-in", (t) => {
  const scene = start({ conflictPolicy: "cease" }).begin("power-off", 0).gossip("dead", 0).run(3000)
  for (let i = 0; i < 2; i++) {
    scene.node(1).run((segment) => segment.onClaim({ ip: address, mac: "02:ee:00:00:00:01", gratuitous: true }))
    scene.run(1000)
  }
  t.deepEqual(scene.end("power-off", 0).run(4000).begin("upgrade", 0).run(2000).replies, [])
})

test("a standby that starts while the leader is silent does not hand out that node's MAC on a guess", (t) => {
  const scene = start(farStandby).suffer(100, "crash", 6).run(3000).begin("upgrade", 3)
  const other = ip("192.0.2.2")
  scene.set(6, { addresses: [{ ip: other, role: "standby", ahead: ["node-0003"] }] }).run(1000)
  t.deepEqual(scene.answering(other), [])
})

test("a standby that starts after a takeover stands in for the node that has the clients, not for the dead leader", (t) => {
  const scene = start({ nodes: 4 }).begin("power-off", 0).run(8000).suffer(100, "crash", 2).run(4000)
  t.like(scene.begin("upgrade", 1).run(3000), { replies: [1], moveCount: 1 })
})

test("an upgrade moves nothing although the standby, when it started, had elected itself for a moment", (t) => {
  const scene = start().begin("crash", 1).gossip("dead", 0, 1).run(100).end("crash", 1)
  // The leader's next announcement would tell the standby who has the clients.
  scene.node(1).drops.in.add("arp")
  scene.run(100).gossip("alive", 0, 1).run(3000)
  t.like(scene.begin("upgrade", 0).run(3000), { replies: [0], moveCount: 0 })
})
