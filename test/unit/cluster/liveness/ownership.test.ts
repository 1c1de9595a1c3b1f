// Who answers when the nodes' elections differ. In truth node 0 leads, and the others follow in order.
import test from "ava"
import { isStronger, type NamedClaim } from "../../../../cluster/liveness/claims.ts"
import { claimRanks } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { Model, type ModelNode } from "../../../support/liveness/model.ts"

const address = ip("192.0.2.1")

function start(nodes = 3) {
  const model = new Model({ seed: 1, nodes, rankings: new Map([[address, [...Array(nodes).keys()]]]) }).run(6000)
  const tell = (index: number, news: Partial<Pick<ModelNode, "view" | "isStale">>) =>
    Object.assign(model.node(index), news).elect()
  const after = (ms: number) => ({
    answering: model.run(ms).answering(address),
    clientsOn: model.byMac.get(model.cache.get(address) ?? "")?.index,
    moves: model.moves.get(address) ?? 0,
  })
  const listStale = () => model.events.flatMap((event) => (event.kind === "stale-view" ? event.node : []))
  return { model, tell, after, listStale }
}

test("of any two claims, exactly one keeps the address", (t) => {
  const list = (from: string) =>
    [1, 2].flatMap((sinceMs): NamedClaim[] => [
      { from, sinceMs, kind: "hands-over" },
      ...claimRanks.map((rank) => ({ from, sinceMs, kind: "announces" as const, rank })),
    ])
  for (const a of list("a"))
    for (const b of list("b")) t.not(isStronger(a, b), isStronger(b, a), JSON.stringify([a, b]))
})

test("clients move once if the leader has missed the news that moves them, and an Event names it", (t) => {
  const { model, tell, after, listStale } = start()
  tell(1, { view: [1, 2] })
  t.deepEqual(after(1500), { answering: [1], clientsOn: 1, moves: 1 })
  t.deepEqual(after(10_000), { answering: [1], clientsOn: 1, moves: 1 })
  t.deepEqual(listStale(), [model.node(0).name])
  t.false(model.events.some(({ kind }) => kind === "split-brain"))
})

test("a move in which the old leader hears the news half a second late is a handover, and no alarm", (t) => {
  const { model, tell, after, listStale } = start()
  tell(1, { view: [1, 2] })
  model.run(500)
  tell(0, { view: [1, 2] })
  t.deepEqual(after(5000), { answering: [1], clientsOn: 1, moves: 1 })
  t.true(model.events.some(({ kind }) => kind === "handed-over"))
  t.deepEqual(listStale(), [])
})

test("clients end up with the node that answers, even if a wrong clock decides which", (t) => {
  const { model, tell, after } = start()
  model.node(1).skewMs = -3_600_000
  model.node(1).start()
  model.run(2000)
  tell(1, { view: [1, 2] })
  t.deepEqual(after(1500), { answering: [0], clientsOn: 0, moves: 2 })
  t.like(after(10_000), { answering: [0], moves: 2 })
})

test("a node without the API server does not keep the clients by restarting", (t) => {
  const { model, tell, after } = start()
  tell(0, { isStale: true })
  tell(1, { view: [1, 2] })
  model.run(6000).node(0).start()
  t.like(after(1500), { answering: [1], clientsOn: 1 })
})

test("clients leave a node that won by a newer claim, once it knows that it has lost the API server", (t) => {
  const { model, tell, after } = start()
  tell(1, { view: [1, 2] })
  model.run(6000).node(0).start()
  t.like(after(6000), { answering: [0], clientsOn: 0 })
  tell(0, { isStale: true })
  t.like(after(500), { answering: [1], clientsOn: 1 })
})

test("three nodes that each elect themselves move the clients once each", (t) => {
  const { model, tell, after } = start()
  tell(1, { view: [1, 2] })
  model.run(6000)
  tell(2, { view: [2] })
  t.deepEqual(after(10_000), { answering: [2], clientsOn: 2, moves: 2 })
})

test("three such nodes come to rest even if they do not hear each other's announcements", (t) => {
  const { model, tell, after } = start()
  for (const node of model.nodes) node.drops.in.add("arp")
  for (const index of [1, 2]) {
    tell(index, { view: [index] })
    for (const isOn of [false, true]) {
      for (const node of model.nodes) node.side = isOn ? 0 : node.index
      model.run(3000)
    }
  }
  const { moves } = after(10_000)
  t.like(after(10_000), { moves, answering: { length: 1 } })
})

for (const [title, view] of [
  ["a drained node", [1, 2]],
  ["a node that has lost its rank", [1, 2, 0]],
] as const)
  test(`${title} answers for as long as its successor has not heard of that`, (t) => {
    const { model, tell, after, listStale } = start()
    tell(0, { view })
    t.deepEqual(after(25_000), { answering: [0], clientsOn: 0, moves: 0 })
    t.deepEqual(listStale(), [model.node(1).name])
    tell(1, { view })
    t.deepEqual(after(200), { answering: [1], clientsOn: 1, moves: 1 })
  })

test("of two nodes that each wait for the other to take over, one answers", (t) => {
  const { model, tell, after } = start(2)
  tell(1, { view: [1, 0] })
  model.run(100)
  tell(0, { view: [1, 0] })
  tell(1, { view: [0, 1] })
  t.like(after(15_000), { answering: [1], clientsOn: 1 })
})

test("clients do not move away and back when a node that has yielded gets news that changes nothing", (t) => {
  const { tell, after } = start()
  tell(1, { view: [1, 2] })
  after(6000)
  tell(0, {})
  t.like(after(3000), { answering: [1], moves: 1 })
})

test("two nodes that both took the address during a partition notice that when it heals", (t) => {
  const { model, tell, after } = start(4)
  for (const index of [2, 3]) model.node(index).side = 1
  tell(2, { view: [2] })
  tell(3, { view: [2, 3] })
  model.run(7000)
  for (const index of [2, 3]) model.node(index).side = 0
  t.like(after(2500), { answering: [2], clientsOn: 2 })
})

test("clients do not stay with a node that has won and then dies before the other has yielded", (t) => {
  const { model, tell, after } = start()
  tell(1, { view: [1, 2] })
  model.run(200).node(1).isPowered = false
  model.node(1).stop()
  t.like(after(3000), { answering: [0], clientsOn: 0 })
})

test("clients return to the old leader if the other node stops before that one has yielded", (t) => {
  const { model, tell, after } = start()
  tell(1, { view: [1, 2] })
  model.run(200)
  tell(1, { view: [0, 1, 2] })
  t.like(after(1000), { answering: [0], clientsOn: 0 })
})

test("a drain ends although the successor announces only on another interface", (t) => {
  const { model, tell, after, listStale } = start()
  const elsewhere = [model.node(1).name]
  model.node(0).configure = (config) => ({
    ...config,
    addresses: config.addresses.map((each) => ({ ...each, elsewhere })),
  })
  tell(0, { view: [1, 2] })
  t.like(after(10_500), { answering: { length: 0 } })
  t.deepEqual(listStale(), [])
})

test("when a partition heals, the side that loses the address does not pull the clients over first", (t) => {
  const { model, tell, after } = start()
  model.node(0).dead.add(1)
  model.node(1).drops.in.add("heartbeats")
  tell(0, {})
  tell(1, { view: [1] })
  model.node(0).drops.in.add("arp")
  const { moves } = after(7000)
  model.node(0).dead.clear()
  tell(0, {})
  model.run(50)
  tell(0, { view: [1, 0] })
  t.like(after(1000), { clientsOn: 1, moves })
})

test("a drain ends if the successor is on another segment, and no other node is blamed", (t) => {
  const model = new Model({ seed: 1, nodes: 3, rankings: new Map([[address, [0, 1, 2]]]) })
  model.node(1).side = 1
  for (const node of model.nodes) node.isOnLink = () => false
  model.run(6000)
  for (const node of model.nodes) Object.assign(node, { view: [1, 2] }).elect()
  t.deepEqual(model.run(12_000).answering(address), [])
  t.false(model.events.some(({ kind }) => kind === "stale-view"))
})

test("an ordinary drain of many addresses raises no alarm when frames are lost", (t) => {
  const ips = Array.from({ length: 1000 }, (_, i) => ip(`10.1.${i >> 8}.${i & 255}`))
  const model = new Model({ seed: 1, nodes: 2, loss: 0.1, rankings: new Map(ips.map((each) => [each, [0, 1]])) })
  model.run(1000)
  for (const node of model.nodes) Object.assign(node, { view: [1] }).elect()
  t.is(model.run(9000).events.filter(({ kind }) => kind === "stale-view").length, 0)
})

test("a node that was stale long ago does not hide one that is stale now", (t) => {
  const { model, tell, listStale } = start()
  tell(2, { view: [2] })
  model.run(4000)
  tell(0, { view: [2, 0, 1] })
  model.run(1000)
  model.node(1).skewMs = -3_600_000
  model.node(1).view = [1]
  model.node(1).start()
  model.run(6000)
  t.deepEqual(listStale(), [model.node(0).name, model.node(1).name])
})
