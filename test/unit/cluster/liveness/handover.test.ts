// Who answers while an address moves, or while two nodes want it. Node 0 leads, and node 1 is its standby.
import test from "ava"
import { logLivenessEvent } from "../../../../actors/layer2/log-event.ts"
import type { RankedAddress } from "../../../../cluster/liveness/state.ts"
import { ip } from "../../../support/arp/frames.ts"
import { address, between, farStandby, Scene, start } from "../../../support/liveness/scene.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"

const rank = (role: RankedAddress["role"], rest: Partial<RankedAddress>) => ({
  addresses: [{ ip: address, role, ahead: [], ...rest }],
})

/** Node 1 has replaced node 0, which now announces again although its heartbeats do not arrive. */
function startWithHolder(): Scene {
  const scene = start().begin("gap-with-carrier", 0).run(8000).begin("heartbeats-blocked", 0).end("gap-with-carrier", 0)
  scene.node(0).announce(address, "once")
  return scene
}

test("a node that starts answers at once, and announces after it has listened for 0.6 s", (t) => {
  const scene = new Scene()
  t.deepEqual(scene.run(10).replies, [0])
  between(t, scene.runUntil({ kind: "announcement" }).nowMs, 600, 700)
  t.is(new Scene({ liveness: false }).set(0, {}).run(10).clientsOn, 0)
  t.is(new Scene({ nodes: 1 }).run(700).clientsOn, 0)
})

test("a node that starts does not announce over a leader that only its gossip calls dead", (t) => {
  const scene = start().gossip("dead", 0, 1).suffer(100, "crash", 1).run(4000)
  t.deepEqual([scene.moveCount, scene.replies], [0, [0]])
  t.like(scene.reported("split-brain").slice(-1), [{ at: "node-0001", node: "node-0000" }])
  t.is(scene.node(1).segment?.takeCounts().splits, 1)
})

test("the old leader answers until 50 ms after its successor has announced", (t) => {
  const scene = start().gossip("held", 0, 0).run(500)
  t.deepEqual(scene.replies, [0])
  t.deepEqual(scene.gossip("held", 0).run(40).replies, [0, 1])
  t.deepEqual(scene.run(20).replies, [1])
  t.like(scene.reported("handed-over"), [{ to: "node-0001", afterMs: 502 }])
})

test("an ack ends a handover whose announcements are lost, also if the successor is far away in the ring", (t) => {
  const scene = start({ nodes: 8, ranking: [3, 0] })
  scene.node(3).drops.in.add("arp")
  t.deepEqual(scene.gossip("held", 3).run(400).replies, [0])
})

test("a node answers for 10 s for a successor that is silent, and no longer", (t) => {
  const scene = start({ liveness: false }).gossip("held", 0, 0)
  t.deepEqual(scene.run(9900).replies, [0])
  t.deepEqual(scene.run(200).replies, [])
  t.like(scene.reported("handed-over"), [{ afterMs: 10_000 }])
  t.deepEqual(scene.list({ kind: "hello" }), [])
})

for (const [about, detectionMs] of [
  ["has failed", 1500],
  ["is only silent", 60_000],
] as const)
  test(`clients keep their answer if the successor ${about} during a drain, and has missed it`, (t) => {
    const scene = start({ nodes: 2, detectionMs }).set(1, rank("standby", { ahead: ["node-0000"] }))
    scene.set(0, rank("handing-over", { ahead: ["node-0001"] })).begin("pause", 1)
    t.deepEqual(scene.run(30_000).replies, [0])
    t.deepEqual(scene.end("pause", 1).run(30_000).replies, [0])
    t.deepEqual(scene.set(1, rank("own", {})).run(2000).replies, [1])
  })

test("a drained node stops answering if its only successor has left, or no heartbeats can tell its return", (t) => {
  const drain = (scene: Scene) => scene.set(0, rank("handing-over", { ahead: ["node-0001"] })).run(12_000).replies
  t.deepEqual(drain(start({ nodes: 2 }).begin("power-off", 1).gossip("left", 1)), [])
  t.deepEqual(drain(start({ nodes: 2, liveness: false }).begin("power-off", 1).gossip("dead", 1)), [])
})

test("clients keep their answer if the switch fails during a drain that the successor has missed", (t) => {
  const scene = start({ nodes: 2 }).set(1, rank("standby", { ahead: ["node-0000"] }))
  scene.set(0, rank("handing-over", { ahead: ["node-0001"] })).run(3000)
  t.deepEqual(scene.suffer(15_000, "gap-with-carrier", 0, 1).run(5000).replies, [0])
})

test("a drained node that was cut off does not answer beside the stand-in of its successor", (t) => {
  const scene = start()
    .begin("partition", 0)
    .set(0, rank("handing-over", { ahead: ["node-0001", "node-0002"] }))
  scene.gossip("held", 0).run(15_000).begin("upgrade", 1).run(3000)
  t.deepEqual(scene.end("partition", 0).run(3000).replies, [1])
})

test("a node keeps answering if it hands an address to one that is just ending its own handover", (t) => {
  for (let afterMs = 0; afterMs < 150; afterMs += 20) {
    const scene = start({ nodes: 2, ranking: [1, 0] }).set(0, rank("own", {}))
    scene.set(0, rank("standby", { ahead: ["node-0001"] })).run(afterMs)
    scene.node(1).announce(address, "once")
    scene.run(2).set(1, rank("standby", { ahead: ["node-0000"] }))
    t.is(scene.run(2000).replies.length, 1, `after ${afterMs} ms`)
  }
})

test("a late successor that announces on another segment is not called stale", (t) => {
  const scene = start().begin("power-off", 1)
  scene.set(0, rank("handing-over", { ahead: ["node-0001"] })).set(2, { addresses: [] })
  scene.run(12_000).set(0, rank("handing-over", { ahead: ["node-0002"], elsewhere: ["node-0002"] }))
  t.deepEqual([scene.run(10_000).replies, scene.reported("stale-view")], [[], []])
})

test("a drain ends after 10 s on a segment where the successor has never been heard", (t) => {
  const scene = new Scene({ nodes: 2 }).begin("heartbeats-blocked", 1).run(6000)
  scene.set(1, { addresses: [] }).set(0, rank("handing-over", { ahead: ["node-0001"] }))
  t.deepEqual([scene.run(9000).replies, scene.run(2000).replies], [[0], []])
})

test("a node does not answer for a successor that announces on another segment", (t) => {
  const elsewhere = rank("standby", { ahead: ["node-0002"], elsewhere: ["node-0002"] })
  const apart = new Scene().begin("power-off", 2).run(6000).set(0, elsewhere)
  t.deepEqual([apart.run(10).replies, apart.run(5000).replies], [[], []])
  const here = start().set(0, elsewhere)
  t.deepEqual([here.run(9000).replies, here.run(2000).replies], [[0], []])
})

test("a standby takes no address of another subnet from a leader that it has never heard here", (t) => {
  const scene = new Scene().begin("power-off", 0).set(1, {})
  for (const node of scene.nodes) Object.assign(node, { isOnLink: () => false })
  t.deepEqual(scene.run(5000).replies, [])
  t.deepEqual(scene.end("power-off", 0).run(2000).begin("power-off", 0).run(2000).replies, [1])
})

test("another interface ends a handover only where no other speaker has to take over", (t) => {
  const confirm = (scene: Scene) => {
    scene.node(0).run((segment) => segment.onHandedOver(address))
    return scene.replies
  }
  t.deepEqual(confirm(start().gossip("held", 0, 0)), [0])
  t.deepEqual(confirm(start({ liveness: false }).gossip("held", 0, 0)), [])
  const offLink = start().gossip("held", 0, 0)
  Object.assign(offLink.node(0), { isOnLink: () => false })
  t.deepEqual(confirm(offLink), [])
  t.deepEqual(confirm(start({ liveness: false })), [0])
})

test("a leader that restarts gets its clients back from its successor, which then stops at once", (t) => {
  const scene = start({ restartMs: 0 }).suffer(4000, "crash", 0).run(2000)
  t.deepEqual([scene.clientsOn, scene.replies, scene.moveCount], [0, [0], 2])
  t.like(scene.reported("yielded"), [{ at: "node-0001", to: "node-0000" }])
  t.like(scene.node(1).segment?.takeCounts(), { yields: 1, takeovers: { "process-dead": 1 } })
})

test("a taken address stays while the election lags behind gossip, and is announced again when it is elected", (t) => {
  const scene = start()
    .begin("power-off", 0)
    .run(8000)
    .set(1, rank("standby", { ahead: ["node-0000"] }))
  t.deepEqual(scene.gossip("dead", 0).run(11_000).replies, [1])
  t.is(scene.set(1, rank("own", { ahead: ["node-0000"] })).count(100, { kind: "announcement" }), 2)
})

test("an address that is no longer configured is no longer answered", (t) => {
  t.deepEqual(start().begin("power-off", 0).run(2000).set(1, { addresses: [] }).run(10).replies, [])
})

test("an interface that is watched anew keeps answering for what it had taken or was handing over", (t) => {
  for (const field of ["taken", "handingOver"]) {
    const scene = start().begin("pause", 0)
    const inherited = { taken: new Set([]), yielded: new Set([]), [field]: new Set([address]) }
    const { configure } = scene.node(1)
    scene.node(1).configure = (config) => {
      scene.node(1).segment?.update(configure(config), undefined, inherited)
      return configure(config)
    }
    t.deepEqual(scene.suffer(10, "crash", 1).run(10).replies, [1], field)
  }
})

test("a leader that was replaced leaves the clients alone until gossip has spread its hold-down", (t) => {
  const scene = start().suffer(8000, "gap-with-carrier", 0).run(3000)
  t.deepEqual([scene.replies, scene.moveCount], [[1], 1])
  t.deepEqual([scene.gossip("held", 0).run(10_000).replies, scene.moveCount], [[1], 1])
  t.deepEqual(
    [scene.reported("split-brain"), scene.reported("returned").filter(({ atMs }) => atMs > 6000).length],
    [[], 2],
  )
})

test("a leader that was replaced takes its address back if gossip never spreads its hold-down", (t) => {
  const scene = start().suffer(8000, "gap-with-carrier", 0)
  between(t, scene.timeMove(), 8000, 8700)
  t.deepEqual(scene.run(500).replies, [0])
})

test("a node that has yielded takes over again if the holder returns only for a moment", (t) => {
  const scene = start({ ranking: [0, 1] })
    .begin("gap-with-carrier", 0)
    .run(3000)
    .gossip("dead", 0)
    .run(5000)
  scene.end("gap-with-carrier", 0).node(0).announce(address, "once")
  scene.run(20).begin("gap-with-carrier", 0).run(4000)
  t.deepEqual([scene.clientsOn, scene.replies], [1, [1]])
})

test("the elected node keeps answering while a higher rank announces but receives nothing", (t) => {
  const scene = start().begin("gap-with-carrier", 0).run(3000).gossip("dead", 0).run(5000)
  scene.node(0).canSend = true
  scene.node(0).announce(address, "burst")
  for (let i = 0; i < 9; i++) t.deepEqual(scene.run(500).replies, [1])
  t.deepEqual([scene.run(3000).clientsOn, scene.moveCount], [1, 3])
})

test("a holder keeps the clients while it replies, for one request a second, and loses them when it dies", (t) => {
  const scene = startWithHolder().run(10_000)
  t.deepEqual([scene.clientsOn, scene.replies], [0, [0]])
  between(t, scene.list({ kind: "request", from: 1, to: 0 }, 5000).length, 4, 5)
  t.is(scene.suffer(1400, "gap-with-carrier", 0).run(3000).clientsOn, 0)
  between(t, scene.begin("power-off", 0).timeMove(), 2750, 3800)
})

test("a holder is not given up for requests that this node could not send", (t) => {
  const scene = startWithHolder().run(100)
  Object.assign(scene.node(1), { resolve: () => "limited" })
  t.deepEqual([scene.run(12_000).clientsOn, scene.moveCount], [0, 2])
})

test("a holder whose heartbeats return is no longer asked, and is replaced after the detection time", (t) => {
  const scene = startWithHolder().run(3000).end("heartbeats-blocked", 0)
  // Its monitors' checks would look the same.
  scene.node(0).reserveCheckMs = () => Infinity
  t.deepEqual(scene.run(10_000).list({ kind: "request", from: 1 }, 5000), [])
  between(t, scene.begin("power-off", 0).timeMove(), 1500, 1750)
})

test("clients do not wait for a holder that has left", (t) => {
  between(t, startWithHolder().run(3000).begin("crash", 0).gossip("left", 0).timeMove(), 0, 10)
})

test("a leader defends its clients against a lower rank whose heartbeats do not arrive, at most twice a second", (t) => {
  const scene = start().begin("heartbeats-blocked", 1).run(3000)
  scene.node(1).announce(address, "once")
  t.is(scene.run(30).clientsOn, 0)
  for (let i = 0; i < 40; i++) scene.run(50).node(1).announce(address, "once")
  between(t, scene.list({ kind: "announcement", from: 0 }, 2000).length, 8, 12)
  t.is(scene.run(600).clientsOn, 0)
  t.like(scene.reported("contested"), [{ by: "node-0001", defended: true }])
  t.like(scene.node(0).segment?.takeCounts(), { splits: 0, conflicts: 0 })
})

test("a node that gossip calls dead and that announces is counted as a split brain", (t) => {
  const scene = start().begin("heartbeats-blocked", 1).run(3000).gossip("dead", 1, 0)
  scene.node(1).announce(address, "once")
  t.like(scene.run(200).node(0).segment?.takeCounts(), { splits: 1, contests: 1 })
  t.like(scene.reported("split-brain"), [{ node: "node-0001" }])
})

test("a leader defends against a host outside the cluster once in 10 s, and ignores its own frames", (t) => {
  const scene = start({ liveness: false })
  const claim = (mac: string, claimed = address) =>
    scene.node(0).run((segment) => segment.onClaim({ ip: claimed, mac, gratuitous: true }))
  claim("02:ee:00:00:00:01", ip("192.0.2.9"))
  scene.set(0, { members: [] })
  claim(scene.node(0).mac)
  t.is(scene.count(1000, { kind: "announcement" }), 0)
  for (let i = 0; i < 15; i++) {
    claim("02:ee:00:00:00:01")
    scene.run(1000)
  }
  t.deepEqual([scene.list({ kind: "announcement" }, 15_000).length, scene.replies], [4, [0]])
  t.is(scene.node(0).segment?.takeCounts().conflicts, 15)
})

test("a leader announces again when gossip finds a node whose heartbeats could not tell what it did", (t) => {
  const countRepeats = (scene: Scene) =>
    scene.gossip("dead", 1, 0).run(6000).gossip("alive", 1, 0).count(400, { kind: "announcement", from: 0 })
  t.is(countRepeats(start({ liveness: false })), 2)
  t.is(countRepeats(start().begin("heartbeats-blocked", 1)), 2)
  t.is(countRepeats(start()), 0)
  t.is(countRepeats(start().begin("cannot-receive", 0)), 0)
  t.is(start({ liveness: false }).gossip("dead", 1, 0).count(100, { kind: "announcement" }), 2)
  t.is(start().begin("power-off", 1).run(3000).gossip("dead", 1).count(100, { kind: "announcement" }), 0)
})

test("clients return from a node without heartbeats whose announcements the leader has missed", (t) => {
  const scene = start().begin("heartbeats-blocked", 1)
  scene.node(0).drops.in.add("arp")
  scene.gossip("dead", 1).gossip("dead", 0, 1).gossip("dead", 2, 1).run(300_000)
  t.is(scene.clientsOn, 1)
  scene.gossip("alive", 0, 1).gossip("alive", 2, 1).gossip("alive", 1).run(1000)
  t.is(scene.clientsOn, 0)
})

test("a node that hands over more addresses than a ping holds is relieved of all", (t) => {
  const ips = Array.from({ length: 80 }, (_, i) => ip(`10.1.0.${i}`))
  const scene = start({ rankings: new Map(ips.map((each) => [each, [0, 1]])) })
  scene.node(0).drops.in.add("arp")
  // The successor has heard only of the last address, so the others stay in the queue.
  scene.set(1, { addresses: ips.slice(-1).map((each) => ({ ip: each, role: "own", ahead: [] })) }).gossip("held", 0, 0)
  t.deepEqual(scene.run(1000).answering(ip("10.1.0.79")), [1])
})

test("once a move is over, pings no longer ask about the address", (t) => {
  const scene = start(farStandby).gossip("held", 3).run(6000)
  t.false(scene.list({ kind: "ping" }, 3000).some(({ message }) => message?.addresses.length !== 0))
  t.deepEqual(scene.reported("taken-over"), [])
})

test("clients move at once if the node for which the elected one waits stops answering for the address", (t) => {
  const scene = start().gossip("dead", 0, 1).run(3000).set(0, { addresses: [] })
  between(t, scene.timeMove(), 0, 200)
  t.like(scene.reported("taken-over"), [{ cause: "released" }])
})

test("a drained node takes no clients from a dead leader", (t) => {
  const scene = start({ ranking: [0, 1] }).set(1, rank("handing-over", { ahead: ["node-0000"] }))
  t.is(scene.begin("power-off", 0).timeMove(), Infinity)
})

test("a node that has ceased to use an address does not answer for it after news from gossip", (t) => {
  const scene = start({ conflictPolicy: "cease" })
  for (let i = 0; i < 2; i++)
    scene
      .run(1000)
      .node(0)
      .run((segment) => segment.onClaim({ ip: address, mac: "02:ee:00:00:00:01", gratuitous: true }))
  t.deepEqual(scene.run(1000).gossip("dead", 2).run(100).replies, [])
})

test("replayed pings of a node that has handed over cause one burst in 3 s", (t) => {
  const scene = start()
  const addresses = [{ ip: address, kind: "stopped" }] as const
  const ping = { ...scene.findLast({ kind: "ping", from: 1, to: 0 }), addresses }
  for (let i = 0; i < 14; i++) scene.replay(0, ping).run(200)
  t.is(scene.list({ kind: "announcement" }, 2800).length, 6)
})

test("a leader does not fight a speaker whose acks arrive", (t) => {
  const scene = start()
  scene.node(1).announce(address, "once")
  t.like(scene.run(200).reported("contested"), [{ defended: false }])
})

test("a standby that has just started replaces a killed leader after the restart time, and not before", (t) => {
  const scene = start({ restartMs: 5000, ranking: [0, 1] })
    .begin("crash", 0, 1)
    .run(100)
    .end("crash", 1)
  between(t, scene.timeMove(), 5000, 5700)
})

test("after a partition, one node answers even if no announcement is heard", (t) => {
  const scene = start({ nodes: 4 }).begin("partition", 0, 3).gossip("dead", 0, 1, 2).run(9000)
  for (const node of scene.nodes) node.drops.in.add("arp")
  t.is(scene.end("partition", 0, 3).run(3000).replies.length, 1)
})

test("clients do not wait for a hung node that gossip has given up when its successor dies", (t) => {
  const scene = start().begin("pause", 0).gossip("dead", 0).run(3000)
  between(t, scene.begin("power-off", 1).timeMove(), 1500, 1750)
})

test("beside MetalLB, a node that is not elected neither takes an address nor keeps one that it has taken", (t) => {
  const standby = rank("standby", { ahead: ["node-0000"] })
  t.deepEqual(start({ liveness: false }).set(1, standby).gossip("dead", 0).run(100).replies, [0])
  const taken = start().begin("power-off", 0).run(2000).set(1, standby).gossip("dead", 0)
  t.deepEqual(taken.set(1, { liveness: false }).set(2, { addresses: [] }).run(10_100).replies, [])
})

test("a node gives a taken address up when a MetalLB speaker appears, even if the members stay the same", (t) => {
  const scene = start({ ranking: [0, 1] })
  scene.set(1, { members: scene.members }).begin("power-off", 0).run(2000)
  t.deepEqual(scene.set(1, { liveness: false }).run(10_100).replies, [])
})

test("an ack that was under way does not make the old leader answer beside its successor", (t) => {
  const scene = start().gossip("held", 0, 0).run(500).runUntil({ kind: "ping", from: 0, to: 1 })
  scene.node(1).announce(address, "once")
  t.deepEqual(scene.run(2).gossip("held", 0).run(100).replies, [1])
})

test("a handover that changes its successor does not blame the first one", (t) => {
  const scene = start().set(0, rank("handing-over", { ahead: ["node-0001"] }))
  scene.set(0, rank("handing-over", { ahead: ["node-0002"] })).run(11_000)
  t.like(scene.reported("stale-view"), [{ node: "node-0002" }])
  t.is(scene.reported("stale-view").length, 1)
})

test("a node that is drained of a taken address reports the handover, for which the drain waits", (t) => {
  const scene = start().begin("power-off", 0).run(2000)
  scene.set(1, rank("handing-over", { ahead: ["node-0002"] })).set(2, rank("own", {}))
  t.like(scene.run(200).reported("handed-over"), [{ at: "node-0001", to: "node-0002" }])
})

test("the end of one handover neither ends nor prolongs another, and leaves no timer behind", (t) => {
  const other = ip("192.0.2.2")
  const behind = (each: typeof other) => ({ ip: each, role: "standby", ahead: ["node-0001"] }) as const
  const scene = start({ liveness: false })
  scene.set(0, { addresses: [behind(address), { ip: other, role: "own", ahead: [] }] }).run(2000)
  scene.set(0, { addresses: [behind(address), behind(other)] })
  t.deepEqual([scene.run(9000).answering(other), scene.run(1100).answering(other)], [[0], []])
  t.is(scene.node(0).segment?.dueMs, Infinity)
})

test("clients of a taken address keep their answer when the handover of another address ends", (t) => {
  const other = ip("192.0.2.2")
  const rankings = new Map([
    [address, [0, 1]],
    [other, [1, 2]],
  ])
  const scene = start({ rankings }).begin("power-off", 0).run(2000)
  t.deepEqual([scene.gossip("held", 1).run(200).answering(other), scene.replies], [[2], [1]])
})

test("clients of a taken address keep their answer when another interface reports a handover", (t) => {
  const scene = start({ nodes: 2 }).begin("power-off", 0).run(3000)
  scene.node(1).run((segment) => segment.onHandedOver(address))
  t.deepEqual(scene.replies, [1])
})

test("a node that knows no other speaker announces without listening first", (t) => {
  t.is(start().set(0, { members: [] }).suffer(10, "crash", 0).count(10, { kind: "announcement" }), 2)
})

test("a leader announces again in one burst only, not for a death, and not in another subnet", (t) => {
  const count = (scene: Scene) => scene.count(7000, { kind: "announcement", from: 0 })
  const startApart = () => start().begin("heartbeats-blocked", 1).run(3000).gossip("dead", 1, 0)
  const scene = startApart()
  t.deepEqual([count(scene), count(scene.gossip("alive", 1, 0))], [0, 10])
  const offLink = startApart()
  Object.assign(offLink.node(0), { isOnLink: () => false })
  t.is(count(offLink.gossip("alive", 1, 0)), 0)
})

test("beside MetalLB, a handover ends soon if the successor has announced just before the election", (t) => {
  const scene = start({ liveness: false }).gossip("held", 0, 1).run(50)
  t.deepEqual(scene.gossip("held", 0).run(200).replies, [1])
})

test("a reply of an unknown host does not end a handover, which would leave clients without an answer", (t) => {
  const scene = start()
  const reply = () =>
    scene.node(0).run((segment) => segment.onClaim({ ip: address, mac: "02:ee:00:00:00:01", gratuitous: false }))
  reply()
  scene.gossip("held", 0, 0)
  reply()
  t.deepEqual(scene.run(500).replies, [0])
})

test("a speaker whose new MAC only heartbeats have told is not taken for a foreign host", (t) => {
  const scene = start().changeMac(1).run(1000)
  scene.node(1).announce(address, "once")
  t.deepEqual(scene.run(1000).reported("conflict"), [])
})

test("the status lists a silent speaker only until gossip gives it up", (t) => {
  const scene = start().begin("power-off", 2).run(3000)
  t.deepEqual(scene.node(0).segment?.heartbeats, {
    responsive: ["node-0001"],
    unresponsive: ["node-0002"],
    replaced: ["node-0002"],
  })
  t.like(scene.gossip("dead", 2).node(0).segment?.heartbeats, { unresponsive: [], replaced: ["node-0002"] })
})

test("clients keep their answer when gossip lists a replaced leader again whose speaker still hangs", (t) => {
  const scene = start({ ranking: [0, 1] })
    .begin("pause", 0)
    .run(3000)
    .gossip("dead", 0)
    .run(1000)
  t.deepEqual(scene.gossip("alive", 0).run(11_000).replies, [1])
})

test("a planned move logs no warning, although the successor hears of it first", (t) => {
  const scene = start().gossip("held", 0, 1).run(500).gossip("held", 0).run(2000)
  const log = recordingLog()
  for (const event of scene.reported("contested")) logLivenessEvent(event, {}, log)
  t.is(scene.clientsOn, 1)
  t.deepEqual([...new Set(log.lines.map(({ level }) => level))], ["info"])
})
