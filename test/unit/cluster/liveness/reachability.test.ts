// The report that a switch drops the replies for an address. Node 0 leads, and node 2, its first monitor, checks it.
import test from "ava"
import type { Ip } from "../../../../protocols/ip.ts"
import { address, between, Scene, start } from "../../../support/liveness/scene.ts"

const listAddresses = (count: number) => Array.from({ length: count }, (_, i) => `10.1.${i >> 8}.${i & 255}` as Ip)
const startWith = (ips: readonly Ip[]) =>
  start({ detectionMs: 10_000, rankings: new Map(ips.map((ip) => [ip, [0, 1, 2]])) })
const listLost = (scene: Scene) => [...(scene.node(2).segment?.reachability.addresses.keys() ?? [])]

/** From now on, the switch drops the replies for exactly these addresses. */
function dropReplies(scene: Scene, ips: readonly Ip[]): Scene {
  scene.switch.inspect = (_, { type, ip }) => (type === "reply" && ips.includes(ip as Ip) ? "drop" : "forward")
  return scene
}

test("two monitors check a node's addresses in turn, once a second together, without a broadcast", (t) => {
  const scene = start().run(10_000)
  between(t, scene.list({ kind: "request" }, 10_000).length, 9, 10)
  for (const from of [1, 2]) between(t, scene.list({ kind: "request", from, to: 0 }, 10_000).length, 4, 5)
  t.deepEqual(scene.node(2).segment?.reachability, { addresses: new Map(), responsive: new Set(["node-0000"]) })
})

test("an address whose replies are dropped is reported after 20 s, until one arrives", (t) => {
  const scene = dropReplies(startWith([address]), [address])
  t.deepEqual(listLost(scene.run(19_000)), [])
  t.deepEqual(scene.run(4000).node(2).segment?.reachability, {
    addresses: new Map([[address, "node-0000"]]),
    responsive: new Set(),
  })
  t.deepEqual(scene.reported("stale-view"), [])
  t.true(scene.list({ kind: "request" }, 10_000).every(({ isBroadcast }) => isBroadcast))
  t.deepEqual(listLost(dropReplies(scene, []).run(2000)), [])
})

test("one dark address among many is reported, and only that one", (t) => {
  const ips = listAddresses(40)
  const dark = ips.slice(10, 11)
  t.deepEqual(listLost(dropReplies(startWith(ips), dark).run(50_000)), dark)
})

test("if all of a node's addresses are dark, all are reported, and one reply clears them", (t) => {
  const ips = listAddresses(30)
  const scene = dropReplies(startWith(ips), ips)
  // Each monitor asks every two seconds.
  t.is(listLost(scene.run(100_000)).length, 30)
  t.deepEqual(listLost(dropReplies(scene, []).run(3000)), [])
})

test("an address that has moved away is not reported", (t) => {
  const ips = listAddresses(2)
  const scene = dropReplies(startWith(ips), ips).run(5000)
  scene.set(0, { addresses: ips.slice(0, 1).map((ip) => ({ ip, role: "own", ahead: [] })) })
  t.deepEqual(listLost(scene.run(30_000)), ips.slice(0, 1))
})

test("a node that no longer has addresses no longer counts as one that replies", (t) => {
  const scene = startWith([address]).set(0, { addresses: [] }).run(22_000)
  t.deepEqual(scene.node(2).segment?.reachability.responsive, new Set())
})

test("one lost reply is not reported, however long the address waits for its next turn", (t) => {
  const ips = listAddresses(40)
  const scene = dropReplies(startWith(ips), ips).run(1000)
  // Retries are not sent.
  const resolve = scene.node(2).resolve.bind(scene.node(2))
  Object.assign(scene.node(2), { resolve: (ip: Ip, mac?: string) => (mac ? resolve(ip, mac) : "limited") })
  t.deepEqual(listLost(dropReplies(scene, []).run(25_000)), [])
})

test("at most 1024 dark addresses are remembered", (t) => {
  const ips = listAddresses(1100)
  const scene = start({ nodes: 2, rankings: new Map(ips.map((ip) => [ip, [0]])) })
  dropReplies(scene, ips)
  scene.node(0).reserveCheckMs = () => 0
  scene.run(170_000).node(0).reserveCheckMs = () => scene.nowMs + 10_000
  between(t, scene.run(21_000).node(1).segment?.reachability.addresses.size ?? 0, 1000, 1024)
})

test("neither another node's announcements nor its failure clear the report", (t) => {
  const ips = listAddresses(30)
  const rankings = new Map<Ip, readonly number[]>([...ips.map((ip) => [ip, [0]] as const), [address, [1]] as const])
  const scene = dropReplies(start({ detectionMs: 10_000, rankings }), ips).run(90_000)
  scene.node(2).run((segment) => segment.onClaim({ ip: address, mac: scene.node(1).mac, gratuitous: true }))
  t.is(listLost(scene.begin("power-off", 1).run(12_000)).length, 30)
})

test("a node is not blamed for the dark addresses of another", (t) => {
  const rankings = new Map([
    [address, [1]],
    ["192.0.2.2" as Ip, [0]],
  ])
  const scene = dropReplies(new Scene({ detectionMs: 10_000, rankings }).begin("power-off", 0), [address]).run(30_000)
  t.deepEqual(listLost(scene), [address])
  scene.lose({ from: 1, to: 2 }).end("power-off", 0).run(3000)
  t.deepEqual(scene.node(2).segment?.reachability.addresses, new Map([[address, "node-0001"]]))
})

test("the addresses of a node that has failed are no longer reported", (t) => {
  const scene = dropReplies(start({ ranking: [0] }), [address]).run(25_000)
  t.deepEqual(listLost(scene.begin("power-off", 0).run(2000)), [])
})

test("requests that this node could not send do not count as unanswered", (t) => {
  const scene = startWith([address])
  Object.assign(scene.node(2), { resolve: () => "limited" })
  t.deepEqual(listLost(scene.run(30_000)), [])
})
