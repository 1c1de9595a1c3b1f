// When a node that has yielded an address waits for its holder, and when it takes the address back. Node 0 leads.
import test from "ava"
import type { RankedAddress } from "../../../../cluster/liveness/state.ts"
import { ip } from "../../../support/arp/frames.ts"
import { address, between, type Scene, type SceneOptions, start } from "../../../support/liveness/scene.ts"

const other = ip("192.0.2.2")
const own: RankedAddress = { ip: address, role: "own", ahead: [] }

/** Node 0 still elects itself, but has yielded to the newer claim of node 1. */
const startOutbid = (): Scene =>
  start()
    .set(1, { addresses: [own] })
    .run(6000)

/** Node 1 has replaced node 0, which now announces again. Only ARP shows that it lives. */
function startUnheard(verdict: "alive" | "dead" | "left", options?: SceneOptions): Scene {
  const scene = start(options).begin("gap-with-carrier", 0).run(3000).gossip(verdict, 0).run(5000)
  scene.begin("heartbeats-blocked", 0).begin("gossip-blocked", 0).end("gap-with-carrier", 0)
  scene.node(0).announce(address, "once")
  return scene
}

test("clients do not stay with a dead holder because the elected node is also a standby for another address", (t) => {
  const scene = startOutbid().set(0, { addresses: [own, { ip: other, role: "standby", ahead: ["node-0002"] }] })
  between(t, scene.run(500).begin("power-off", 1).timeMove(), 1500, 1750)
})

test("clients stay with the holder's successor when the holder stops, and return when that one stops too", (t) => {
  const scene = startOutbid()
    .set(2, { addresses: [own] })
    .run(900)
  t.is(scene.lose({ kind: "ack", from: 2, to: 0 }).run(600).lose().run(1000).moveCount, 2)
  t.deepEqual(scene.set(1, { addresses: [] }).set(2, { addresses: [] }).run(200).replies, [0])
})

test("clients stay with a leader that has lost the API server, if the elected node ranks it higher too", (t) => {
  const scene = start().set(0, { isStale: true }).gossip("dead", 0, 1).run(1000)
  t.deepEqual([scene.replies, scene.moveCount], [[0], 0])
})

test("a node that has yielded does not answer beside the holder when it loses the election", (t) => {
  const scene = startOutbid().set(0, { addresses: [{ ...own, role: "standby", ahead: ["node-0002"] }] })
  t.deepEqual(scene.replies, [1])
})

test("no failover is reported when a holder or a restarting owner gives the address up on purpose", (t) => {
  const released = startOutbid().set(1, { addresses: [] })
  const left = start().begin("upgrade", 0).run(600).gossip("left", 0)
  t.deepEqual([released.run(200).replies, left.run(200).replies], [[0], [1]])
  t.deepEqual([released.reported("taken-over"), left.reported("taken-over")], [[], []])
})

test("no split brain is reported for a wrong verdict that lasts a second, nor by a node that is not elected", (t) => {
  t.deepEqual(start().gossip("dead", 0, 1).run(1000).reported("split-brain"), [])
  const standby = start().gossip("dead", 0, 2).begin("power-off", 1).run(5000)
  t.deepEqual([standby.replies, standby.reported("split-brain")], [[0], []])
})

test("the elected node stops answering at the holder's first reply, and then reports the split brain", (t) => {
  const scene = startUnheard("dead")
  t.deepEqual(scene.run(20).replies, [0])
  t.like(scene.run(2500).reported("split-brain"), [{ at: "node-0001", node: "node-0000" }])
})

test("a holder's announcement of one address stops the second answers for all its addresses", (t) => {
  const scene = startUnheard("alive", { rankings: new Map([address, other].map((each) => [each, [0, 1]])) })
  t.deepEqual(scene.run(20).answering(other), [0])
})

for (const [before, index, news] of [
  ["dead", 0, "alive"],
  ["left", 2, "dead"],
] as const)
  test(`clients stay with a holder (${before}) when gossip calls node ${index} ${news}`, (t) => {
    const scene = startUnheard(before).run(1000).gossip(news, index, 1).run(1000)
    t.deepEqual([scene.replies, scene.moveCount], [[0], 2])
  })

test("clients stay with a holder when the pings of a node that has just started go unanswered", (t) => {
  const scene = startUnheard("dead").run(1000).suffer(100, "crash", 1).run(1000)
  const { moveCount } = scene
  t.deepEqual([scene.run(4000).replies, scene.moveCount], [[0], moveCount])
})

test("clients leave a holder as soon as gossip says that it has left, although no election changes", (t) => {
  const scene = startUnheard("dead").run(1000).begin("power-off", 0)
  const { segment, configure } = scene.node(1)
  const update = segment?.update.bind(segment)
  Object.assign(segment ?? {}, {
    update: (config: Parameters<typeof configure>[0]) => update?.({ ...config, addresses: [] }, []),
  })
  between(t, scene.gossip("left", 0).timeMove(), 0, 10)
})

test("clients move at once if a holder whose heartbeats have returned stops answering", (t) => {
  const scene = startUnheard("dead").run(1000).end("heartbeats-blocked", 0).run(3000)
  between(t, scene.set(0, { addresses: [] }).timeMove(), 0, 200)
})

test("news from gossip does not make a leader that was replaced pull the clients back", (t) => {
  const scene = start().suffer(4000, "gap-with-carrier", 0).run(3000).gossip("dead", 2).run(1000)
  t.deepEqual([scene.replies, scene.moveCount], [[1], 1])
})

test("clients do not wait for the hold-down of a replaced leader if its holder stops answering", (t) => {
  const scene = start().suffer(4000, "gap-with-carrier", 0).run(3000)
  t.deepEqual(scene.set(1, { addresses: [] }).run(200).replies, [0])
})

test("a leader that was replaced gets its clients back in the end from a holder whose gossip calls it dead", (t) => {
  const scene = start().begin("gap-with-carrier", 0).run(2000).gossip("dead", 0, 1).run(5000)
  scene.end("gap-with-carrier", 0)
  between(t, scene.timeMove(), 8000, 8700)
})

test("a leader that was replaced leaves the clients alone even if it learns that from pings only", (t) => {
  const scene = start().suffer(4000, "gap-with-carrier", 0).lose({ kind: "ack", to: 0 })
  t.deepEqual(scene.run(1000).replies, [1])
})

test("a leader that was replaced pulls no clients back while its successor needs many pings to name all addresses", (t) => {
  const ips = Array.from({ length: 130 }, (_, i) => ip(`10.1.0.${i}`))
  const scene = start({ nodes: 2, detectionMs: 10_000, rankings: new Map(ips.map((each) => [each, [0, 1]])) })
  scene.suffer(18_000, "gap-with-carrier", 0).run(7000)
  t.deepEqual(new Set(scene.moves.values()), new Set([1]))
})

test("a replayed ping does not silence a replaced leader that has had to take its address back", (t) => {
  const scene = start().suffer(4000, "gap-with-carrier", 0).run(500).begin("power-off", 1).run(4000)
  const ping = scene.findLast({ kind: "ping", from: 2, to: 0 })
  const addresses = [{ ip: address, kind: "announces", sinceMs: 2 ** 46, rank: "ranks-above-peer" }] as const
  t.deepEqual(scene.replay(0, { ...ping, addresses }).replies, [0])
})

test("a holder that is known only by its replies for one address does not keep another that it has lost", (t) => {
  const scene = startUnheard("dead", { nodes: 2 }).set(1, {
    addresses: [address, other].map((each) => ({ ip: each, role: "own", ahead: ["node-0000"] })),
  })
  scene.node(0).announce(other, "once")
  t.deepEqual(scene.run(5000).answering(other), [])
  scene.set(1, {
    addresses: [
      { ...own, ahead: ["node-0000"] },
      { ...own, ip: other },
    ],
  })
  t.deepEqual([scene.run(1000).answering(other), scene.answering(address)], [[1], [0]])
})

test("a holder that was given up and returns keeps the clients through the next gaps, but not when it dies", (t) => {
  const scene = startUnheard("dead", { nodes: 2 }).run(5000)
  const loseReplies = () => {
    const before = scene.moveCount
    scene.suffer(5000, "cannot-send", 0).node(0).announce(address, "once")
    return scene.run(5000).moveCount - before
  }
  t.deepEqual([loseReplies(), loseReplies(), loseReplies(), scene.clientsOn], [2, 0, 0, 0])
  between(t, scene.begin("power-off", 0).timeMove(), 6000, 9000)
})

test("a new address is answered although its first rank is a holder that has never heard of it", (t) => {
  const scene = startUnheard("dead", { nodes: 2 }).run(5000)
  scene.set(1, { addresses: [address, other].map((each) => ({ ip: each, role: "own", ahead: ["node-0000"] })) })
  t.deepEqual([scene.run(1000).answering(other), scene.answering(address)], [[1], [0]])
})
