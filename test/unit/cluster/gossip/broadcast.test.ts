import test from "ava"
import { type Broadcast, takeBroadcasts } from "../../../../cluster/swim/broadcasts.ts"
import { encodeMessage } from "../../../../protocols/memberlist/message.ts"
import { memberlistLimits } from "../../../../protocols/memberlist/numbers.ts"
import { decodePacket, encodePacket } from "../../../../protocols/memberlist/packet.ts"
import { addrOf, aliveAt, at, Harness, tableEntry } from "./harness.ts"

const waiting = (key: string, length: number, transmits: number, order: number): Broadcast => ({
  key,
  bytes: new Uint8Array(length).fill(order),
  transmits,
  order,
  isLeave: false,
  isAccusation: false,
})
const orders = (messages: readonly Uint8Array[]) => messages.map((bytes) => bytes[0])

test("broadcasts are ordered by fewest transmissions, then by length, then newest first", (t) => {
  const queue = [waiting("a", 10, 1, 1), waiting("b", 10, 0, 2), waiting("c", 20, 0, 3), waiting("d", 10, 0, 4)]
  t.deepEqual(orders(takeBroadcasts(queue, 1000, 4).messages), [3, 4, 2, 1])
})

test("a broadcast that does not fit is skipped, and each has two bytes of overhead", (t) => {
  const queue = [waiting("a", 100, 0, 1), waiting("b", 30, 0, 2), waiting("c", 20, 0, 3)]
  t.deepEqual(orders(takeBroadcasts(queue, 54, 4).messages), [2, 3])
  t.deepEqual(orders(takeBroadcasts(queue, 53, 4).messages), [2])
  t.deepEqual(orders(takeBroadcasts(queue, 21, 4).messages), [])
})

test("a broadcast is dropped at the retransmit limit", (t) => {
  let queue: readonly Broadcast[] = [waiting("a", 10, 0, 1)]
  for (let i = 1; i <= 4; i++) {
    const taken = takeBroadcasts(queue, 100, 4)
    t.is(taken.messages.length, 1)
    t.is(taken.finished.length, i === 4 ? 1 : 0)
    queue = taken.queue
  }
  t.deepEqual(queue, [])
})

test("a broadcast about a node replaces an older one about it", (t) => {
  const harness = new Harness().with("b", "c")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" }).receive(aliveAt("b", 2))
  t.deepEqual(
    harness.state.queue.map(({ bytes }) => [...bytes]),
    [[...encodeMessage(aliveAt("b", 2))]],
  )
})

test("a packet is planned for 1400 bytes, encryption included", (t) => {
  const harness = new Harness({}, 29)
  for (let i = 0; i < 60; i++)
    harness.receive({
      ...aliveAt("b", 1),
      node: `node-with-a-rather-long-name-${i}`,
      addr: Uint8Array.of(10, 1, 0, i),
    } as ReturnType<typeof aliveAt>)
  harness.timer("gossip")
  t.true(harness.of("send").length > 0)
  for (const { payload } of harness.of("send")) t.true(payload.length > 1200 && payload.length <= 1400 - 29)
})

test("a gossip tick reaches at most three other members, including recently dead ones but none that left", (t) => {
  const harness = new Harness().with("b", "c", "d", "e", "f")
  harness.receive({ kind: "dead", node: "d", incarnation: 1, from: "d" })
  harness.receive({ kind: "dead", node: "e", incarnation: 1, from: "b" })
  const recipients = new Set<string>()
  const ticks = (count: number) => {
    recipients.clear()
    for (let i = 0; i < count; i++) {
      harness
        .quiet()
        .receive(aliveAt("f", 2 + harness.state.queued))
        .timer("gossip")
      const sent = harness.sent()
      t.true(sent.length <= 3)
      for (const { to } of sent) recipients.add(to)
    }
  }
  ticks(40)
  t.deepEqual([...recipients].sort(), [at("b"), at("c"), at("e"), at("f")])
  harness.after(30_001)
  ticks(40)
  t.deepEqual([...recipients].sort(), [at("b"), at("c"), at("f")])
})

test("nothing is sent while the broadcast queue is empty", (t) => {
  t.deepEqual(new Harness().with("b").timer("gossip").sent(), [])
})

test("checksums are sent only to members with protocol 5", (t) => {
  const harness = new Harness().with("b").receive(aliveAt("b", 2)).timer("gossip")
  t.deepEqual(
    harness.of("send").map(({ hasChecksum }) => hasChecksum),
    [true],
  )
  harness.change("b", { vsn: Uint8Array.of(1, 4, 2, 0, 0, 0) }).timer("gossip")
  t.deepEqual(
    harness.of("send").map(({ hasChecksum }) => hasChecksum),
    [false],
  )
})

test("leaving: it completes when the leave message reaches its retransmit limit", (t) => {
  const harness = new Harness().with("b", "c").put({ kind: "leave" })
  t.is(harness.node("self").state, "left")
  t.is(harness.timers()["leave"], 1000)
  harness.timer("gossip")
  t.deepEqual(harness.of("left"), [])
  harness.timer("gossip")
  t.deepEqual(harness.of("left"), [{ kind: "left", isComplete: true }])
  t.deepEqual(
    harness.put({ kind: "leave" }).of("left"),
    [{ kind: "left", isComplete: true }],
    "a repeated request gets a reply too",
  )
})

test("leaving: it completes within a second, and at once without other members", (t) => {
  const harness = new Harness().with("b").put({ kind: "leave" }).after(1000).timer("leave")
  t.deepEqual(harness.of("left"), [{ kind: "left", isComplete: false }])
  t.deepEqual(new Harness().put({ kind: "leave" }).of("left"), [{ kind: "left", isComplete: true }])
})

test("leaving: the node does not refute its own leave", (t) => {
  const harness = new Harness().with("b").put({ kind: "leave" })
  const { incarnation } = harness.node("self")
  harness.receive({ kind: "dead", node: "self", incarnation: incarnation + 1, from: "self" })
  harness.receive({ kind: "suspect", node: "self", incarnation: incarnation + 2, from: "b" })
  t.is(harness.node("self").state, "left")
})

test("a push/pull reply has the table from before the merge, and the request's join flag", (t) => {
  for (const join of [true, false]) {
    const table = { kind: "push-pull", join, nodes: [tableEntry("z")], userState: new Uint8Array() } as const
    const harness = new Harness().with("b").request(table)
    const [answer] = harness.of("answer")
    t.is(answer?.message.kind, "push-pull")
    if (answer?.message.kind !== "push-pull") return
    t.is(answer.message.join, join)
    t.deepEqual(answer.message.nodes.map(({ name, state }) => `${name} ${state}`).sort(), ["b 0", "self 0"])
    t.is(harness.node("z").state, "alive")
  }
})

test("push/pull runs every interval, first after one to two, and less often in a large ring", (t) => {
  const first = new Harness().timers()["push-pull"] ?? 0
  t.true(first >= 30_000 && first < 60_000)
  const harness = new Harness().with("b").timer("push-pull")
  t.is(harness.timers()["push-pull"], 30_000)
  t.like(harness.of("open")[0], { message: { kind: "push-pull", join: false }, timeoutMs: 10_000 })
  for (let i = 0; i < 60; i++) harness.receive({ ...aliveAt("b", 1), node: `n${i}` } as ReturnType<typeof aliveAt>)
  t.is(harness.timer("push-pull").timers()["push-pull"], 60_000)
  t.is(new Harness({ pushPullIntervalMs: 0 }).timers()["push-pull"], undefined)
})

test("a stream ping for this node is answered, and any other closes the stream", (t) => {
  const ping = { kind: "ping", seqNo: 8, sourceAddr: undefined, sourcePort: 0, sourceNode: "" } as const
  const harness = new Harness()
  t.deepEqual(harness.request({ ...ping, node: "self" }).of("answer")[0]?.message, {
    kind: "ack",
    seqNo: 8,
    payload: undefined,
  })
  t.deepEqual(harness.request({ ...ping, node: "other" }).of("close"), [{ kind: "close", exchange: "in/1" }])
  t.deepEqual(harness.request({ kind: "error", error: "?" }).of("close"), [{ kind: "close", exchange: "in/1" }])
})

const peer = (name: string) => ({ address: addrOf(name).join("."), port: 7946 })
const failAll = (harness: Harness) => {
  let opened = harness.of("open")
  while (opened.length > 0) {
    const next = []
    for (const { exchange } of opened) {
      harness.put({ kind: "no-reply", exchange, reason: "refused" })
      next.push(...harness.of("open"))
    }
    opened = next
  }
  return harness
}

test("joining: only missing peers are contacted, four at a time", (t) => {
  const names = ["b", "c", "d", "e", "f", "g"]
  const harness = new Harness()
    .with("b")
    .put({ kind: "peers", peers: [...names.map(peer), { address: "10.0.0.1", port: 7946 }] })
  t.deepEqual(
    harness.of("open").map(({ to }) => to),
    ["c", "d", "e", "f"].map(peer),
  )
  t.true(harness.of("open").every(({ message }) => message.kind === "push-pull" && message.join))
  const exchange = harness.of("open")[0]?.exchange ?? ""
  const table = ["c", "d", "e", "f", "g"].map((name) => tableEntry(name))
  harness.put({
    kind: "reply",
    exchange,
    message: { kind: "push-pull", join: true, nodes: table, userState: new Uint8Array() },
  })
  t.deepEqual(harness.of("open"), [], "g has been introduced meanwhile")
})

test("joining: new peers are added to the current round, and no pending peer is lost", (t) => {
  const peers = (...names: readonly string[]) => ({ kind: "peers", peers: names.map(peer) }) as const
  const harness = new Harness().put(peers("b", "c", "d", "e", "f"))
  const opened = harness.of("open")
  const to = () => harness.of("open").map(({ to }) => to)
  t.is(opened.length, 4)
  harness.put(peers("b", "c", "d", "e", "f", "g"))
  const answerOf = (i: number) => {
    const nodes = [tableEntry(["b", "c"][i] ?? "")]
    const message = { kind: "push-pull", join: true, nodes, userState: new Uint8Array() } as const
    harness.put({ kind: "reply", exchange: opened[i]?.exchange ?? "", message })
  }
  answerOf(0)
  t.deepEqual(to(), [peer("f")])
  answerOf(1)
  t.deepEqual(to(), [peer("g")])
})

test("joining: retries back off to one a minute", (t) => {
  const harness = new Harness().put({ kind: "peers", peers: [peer("b")] })
  const delays: number[] = []
  for (let i = 0; i < 9; i++) {
    failAll(harness)
    t.deepEqual(harness.of("join-ended"), [
      { kind: "join-ended", expected: 1, joined: 0, errors: ["10.0.0.11:7946: refused"] },
    ])
    const delay = harness.timers()["join"] ?? 0
    delays.push(delay)
    harness.after(delay).timer("join")
  }
  for (const [i, delay] of delays.entries()) {
    const planned = Math.min(60_000, 1000 * 2 ** i)
    t.true(delay >= 0.8 * planned && delay <= 1.2 * planned, `round ${i}: ${delay} ms`)
  }
})

test("joining: an error reply and an incompatible member list are failures", (t) => {
  const foreign = { ...tableEntry("z"), vsn: Uint8Array.of(6, 9, 6, 0, 0, 0) }
  for (const message of [
    { kind: "error", error: "no" },
    { kind: "push-pull", join: true, nodes: [foreign], userState: new Uint8Array() },
  ] as const) {
    const harness = new Harness().put({ kind: "peers", peers: [peer("b")] })
    harness.put({ kind: "reply", exchange: harness.of("open")[0]?.exchange ?? "", message })
    t.like(harness.of("join-ended")[0], { joined: 0, expected: 1 })
    t.false(harness.state.nodes.has("z"))
  }
})

test("the member table is limited according to the expected number of peers", (t) => {
  const few = new Harness()
  const made = Array.from({ length: 2000 }, (_, i) => ({ ...tableEntry("b"), name: `n${i}` }))
  few.request({ kind: "push-pull", join: false, nodes: made, userState: new Uint8Array() })
  t.is(few.state.nodes.size, 1024)
  const peers = Array.from({ length: 5000 }, (_, i) => ({ address: `10.1.${i >> 8}.${i & 255}`, port: 7946 }))
  const harness = new Harness().put({ kind: "peers", peers })
  const nodes = Array.from({ length: 8200 }, (_, i) => ({ ...tableEntry("b"), name: `n${i}` }))
  harness.request({ kind: "push-pull", join: false, nodes, userState: new Uint8Array() })
  t.is(harness.state.nodes.size, 8192)
  t.is(harness.of("refused").filter(({ reason }) => reason === "table-full").length, 9)
})

test("a name that is too long for a node is dropped, even if it fits a packet", (t) => {
  const long = "x".repeat(1_000_000)
  const harness = new Harness().with("b")
  for (const message of [
    { ...aliveAt("c", 1), node: long } as ReturnType<typeof aliveAt>,
    { kind: "suspect", node: "b", incarnation: 1, from: long } as const,
    { kind: "dead", node: "b", incarnation: 1, from: long } as const,
  ]) {
    const packet = encodePacket(encodeMessage(message), {
      label: new Uint8Array(),
      shouldCompress: true,
      hasChecksum: false,
    })
    t.true(packet.length < memberlistLimits.packetBytes)
    const decoded = decodePacket(packet, { label: new Uint8Array(), keys: [] })
    if (!decoded.ok) return t.fail(decoded.error.kind)
    harness.put({ kind: "packet", messages: decoded.value.messages, from: peer("c") })
    t.deepEqual(
      harness.of("refused").map(({ reason }) => reason),
      ["name-too-long"],
    )
  }
  t.deepEqual([...harness.state.nodes.keys()], ["self", "b"])
  t.is(harness.node("b").state, "alive")
  t.deepEqual(harness.state.queue, [])
})
