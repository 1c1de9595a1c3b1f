import test from "ava"
import { addrOf, aliveAt, at, Harness } from "./harness.ts"

const source = { sourceAddr: Uint8Array.of(10, 0, 0, 1), sourcePort: 7946, sourceNode: "self" }
const noSource = { sourceAddr: undefined, sourcePort: 0, sourceNode: "" }

/** Ticks until a probe starts. A new ring may spend its first tick on wrapping around. */
function probing(harness: Harness): Harness {
  harness.after(1000).timer("probe")
  if (!harness.state.probe) harness.after(1000).timer("probe")
  return harness
}

test("a probe pings one member with a reply address and sets two deadlines", (t) => {
  const harness = probing(new Harness().with("b"))
  t.deepEqual(harness.sent(), [{ to: at("b"), messages: [{ kind: "ping", node: "b", seqNo: 1, ...source }] }])
  t.like(harness.timers(), { probe: 1000, "probe-timeout": 500, "probe-deadline": 1000 })
})

test("gossip is piggybacked on a ping", (t) => {
  const harness = new Harness()
  harness.receive(aliveAt("b", 1))
  t.deepEqual(
    probing(harness)
      .sent()[0]
      ?.messages.map(({ kind }) => kind),
    ["ping", "alive", "alive"],
  )
})

test("a ping to a suspect carries only the suspect message and a checksum", (t) => {
  const harness = new Harness().with("b")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" }).receive(aliveAt("c", 1))
  harness.state = { ...harness.state, ring: ["b", "self"], ringIndex: 0 }
  harness.after(1000).timer("probe")
  t.deepEqual(harness.sent(), [
    {
      to: at("b"),
      messages: [
        { kind: "ping", node: "b", seqNo: 1, ...source },
        { kind: "suspect", node: "b", incarnation: 1, from: "self" },
      ],
    },
  ])
  t.true(harness.of("send")[0]?.hasChecksum)
})

test("an ack is matched by sequence number, ends the probe and improves the health score", (t) => {
  const harness = new Harness().with("b")
  harness.state = { ...harness.state, score: 2 }
  probing(harness).after(10).receive({ kind: "ack", seqNo: 1, payload: undefined })
  t.is(harness.state.score, 1)
  t.is(harness.state.probe, undefined)
  t.deepEqual(harness.cancelled(), ["probe-timeout", "probe-deadline"])
  t.is(harness.receive({ kind: "ack", seqNo: 1, payload: undefined }).effects.length, 0, "the number is used up")
})

test("an ack after the timeout still counts", (t) => {
  const harness = probing(new Harness().with("b", "c", "d"))
  const { target } = harness.state.probe ?? { target: "" }
  harness.after(500).timer("probe-timeout").after(400).receive({ kind: "ack", seqNo: 1, payload: undefined })
  harness.after(100).timer("probe-deadline")
  t.is(harness.node(target).state, "alive")
})

test("a timeout starts three indirect pings with the same sequence number, and a TCP ping", (t) => {
  const harness = probing(new Harness().with("b", "c", "d", "e", "f"))
  const target = harness.state.probe?.target ?? ""
  harness.after(500).timer("probe-timeout")
  const sent = harness.sent()
  t.is(sent.length, 3)
  t.is(new Set(sent.map(({ to }) => to)).size, 3)
  for (const { to, messages } of sent) {
    t.not(to, at(target))
    t.deepEqual(messages, [
      { kind: "indirect-ping", seqNo: 1, target: addrOf(target), port: 7946, node: target, nack: true, ...source },
    ])
  }
  const [tcp] = harness.of("open")
  t.like(tcp, { timeoutMs: 500, message: { kind: "ping", node: target, seqNo: 1 } })
  t.is(`${tcp?.to.address}:${tcp?.to.port}`, at(target))
})

test("nacks and TCP pings are used only with members that support them", (t) => {
  const harness = new Harness().with("b", "c")
  const old = { vsn: Uint8Array.of(1, 2, 2, 0, 0, 0) }
  probing(harness.change("b", old).change("c", old)).after(500).timer("probe-timeout")
  t.like(harness.sent()[0]?.messages[0], { kind: "indirect-ping", nack: false })
  t.deepEqual(harness.of("open"), [])
})

test("suspect and dead members do not relay indirect pings", (t) => {
  const harness = new Harness().with("b", "c", "d")
  harness.receive({ kind: "suspect", node: "c", incarnation: 1, from: "d" })
  harness.receive({ kind: "dead", node: "d", incarnation: 1, from: "b" }).quiet()
  harness.state = { ...harness.state, ring: ["b", "c", "d", "self"], ringIndex: 0 }
  harness.after(1000).timer("probe").after(500).timer("probe-timeout")
  t.deepEqual(harness.sent(), [])
})

test("without an ack, the target is suspected at its probed incarnation exactly at the deadline", (t) => {
  const harness = probing(new Harness().with("b", "c"))
  const target = harness.state.probe?.target ?? ""
  harness.after(500).timer("probe-timeout").after(500)
  t.is(harness.node(target).state, "alive")
  harness.timer("probe-deadline")
  t.is(harness.node(target).state, "suspect")
  t.deepEqual(harness.state.suspicions.get(target)?.accusers, ["self"])
})

test("a suspicion at an old incarnation is ignored", (t) => {
  const harness = probing(new Harness().with("b"))
  harness.receive(aliveAt("b", 2)).after(1000).timer("probe-deadline")
  t.is(harness.node("b").state, "alive")
})

for (const { others, nacks, worse } of [
  { others: [], nacks: 0, worse: 1 },
  { others: ["c", "d", "e"], nacks: 0, worse: 3 },
  { others: ["c", "d", "e"], nacks: 2, worse: 1 },
  { others: ["c", "d", "e"], nacks: 3, worse: 0 },
  { others: ["c", "d", "e"], nacks: 9, worse: 0 },
]) {
  test(`a failed probe with ${others.length} relays and ${nacks} nacks raises the score by ${worse}`, (t) => {
    const harness = new Harness().with("b", ...others)
    harness.state = { ...harness.state, ring: ["b", ...others, "self"], ringIndex: 0 }
    harness.after(1000).timer("probe").after(500).timer("probe-timeout")
    for (let i = 0; i < nacks; i++) harness.receive({ kind: "nack", seqNo: 1 })
    harness.after(500).timer("probe-deadline")
    t.is(harness.state.score, worse)
  })
}

test("the health score is bounded", (t) => {
  const harness = new Harness().with("b")
  for (const [score, accusations, after] of [
    [0, 0, 0],
    [6, 3, 7],
  ] as const) {
    harness.state = { ...harness.state, score }
    for (let i = 0; i < accusations; i++)
      harness.receive({ kind: "suspect", node: "self", incarnation: 99 + i, from: "b" })
    t.is(harness.state.score, after)
  }
})

test("a node with a poor health score waits (score + 1) intervals", (t) => {
  const harness = new Harness().with("b")
  harness.state = { ...harness.state, score: 2 }
  t.like(probing(harness).timers(), { "probe-timeout": 500, "probe-deadline": 3000 })
})

test("a successful TCP ping keeps the target alive and is reported", (t) => {
  const harness = probing(new Harness().with("b"))
  harness.after(500).timer("probe-timeout")
  const exchange = harness.of("open")[0]?.exchange ?? ""
  harness.after(10).put({ kind: "reply", exchange, message: { kind: "ack", seqNo: 1, payload: undefined } })
  t.truthy(harness.state.probe, "it is evaluated only at the deadline")
  harness.after(490).timer("probe-deadline")
  t.is(harness.node("b").state, "alive")
  t.deepEqual(harness.of("late-success"), [{ kind: "late-success", node: "b" }])
})

test("a TCP ping that fails or has the wrong sequence number does not count", (t) => {
  for (const answer of [undefined, { kind: "ack", seqNo: 9, payload: undefined }] as const) {
    const harness = probing(new Harness().with("b"))
    harness.after(500).timer("probe-timeout")
    const exchange = harness.of("open")[0]?.exchange ?? ""
    harness.put(
      answer ? { kind: "reply", exchange, message: answer } : { kind: "no-reply", exchange, reason: "refused" },
    )
    harness.after(500).timer("probe-deadline")
    t.is(harness.node("b").state, "suspect")
  }
})

test("TCP pings can be turned off", (t) => {
  const harness = probing(new Harness({ disableTcpPings: true }).with("b"))
  t.deepEqual(harness.after(500).timer("probe-timeout").of("open"), [])
})

test("a tick during a slow probe starts the next probe at once, and ticks stay on whole intervals", (t) => {
  const harness = new Harness().with("b", "c")
  harness.state = { ...harness.state, score: 1, ring: ["b", "c", "self"], ringIndex: 0 }
  harness.after(1000).timer("probe")
  harness.after(1003).timer("probe")
  t.deepEqual(harness.sent(), [])
  t.is(harness.timers()["probe"], 997)
  harness.after(997).timer("probe-deadline")
  t.like(harness.sent()[0], { to: at("c") })
})

test("a node that resumes long after the deadline suspects no member", (t) => {
  const harness = probing(new Harness().with("b"))
  harness.after(10_000).timer("probe-deadline")
  t.is(harness.node("b").state, "alive")
  t.is(harness.state.score, 1)
})

test("a suspicion that expired during a local pause is extended by one interval", (t) => {
  const harness = new Harness().with("b")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" })
  t.is(harness.timers()["suspicion/b"], 4000)
  harness.after(60_000).timer("suspicion/b")
  t.is(harness.node("b").state, "suspect")
  t.is(harness.timers()["suspicion/b"], 1000)
  harness.after(1000).timer("suspicion/b")
  t.is(harness.node("b").state, "dead")
  t.deepEqual(
    harness.of("member-event").map(({ event }) => event),
    ["leave"],
  )
})

test("a node that was isolated notifies its suspects and gives them time to refute", (t) => {
  const harness = new Harness().with("b", "c")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" })
  t.is(harness.state.queue.length, 1)
  harness.after(3900).receive(aliveAt("c", 1))
  t.is(harness.state.queue.length, 0)
  const accusation = { kind: "suspect", node: "b", from: "self", incarnation: 1 } as const
  t.like(harness.sent(), [{ to: at("b"), messages: [accusation] }])
  t.is(harness.timers()["suspicion/b"], 4000)
  harness.after(2000).receive(aliveAt("c", 1))
  t.is(harness.effects.length, 0, "once")
  harness.after(2000).timer("suspicion/b")
  t.is(harness.node("b").state, "dead", "it had its time")
})

test("a node that hears nobody for 31 probe intervals gives up all members, and tells none", (t) => {
  const harness = new Harness().with(..."bcdefghijk".split(""))
  const countDead = () => [...harness.state.nodes.values()].filter(({ state }) => state === "dead").length
  const tick = (times: number) => {
    for (let i = 0; i < times; i++) harness.after(1000).timer("probe")
  }
  tick(60)
  t.is(countDead(), 0, "gossip alone is no evidence")
  harness.receive(aliveAt("b", 1)).put({ kind: "alone", isAlone: true })
  tick(30)
  harness.receive(aliveAt("b", 1)).after(600_000)
  tick(31)
  t.is(countDead(), 0, "a packet starts the count again, and a pause counts as one interval")
  tick(1)
  t.deepEqual([countDead(), harness.node("self").state, harness.state.queue], [10, "alive", []])
})

test("a suspicion timer of an entry that changed since does nothing", (t) => {
  const harness = new Harness().with("b")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" }).receive(aliveAt("b", 2))
  t.true(harness.cancelled().includes("suspicion/b"))
  harness.after(4000).timer("suspicion/b")
  t.is(harness.node("b").state, "alive")
})

test("a round probes each other alive or suspect member once", (t) => {
  const harness = new Harness().with("b", "c", "d", "e")
  harness.receive({ kind: "suspect", node: "c", incarnation: 1, from: "b" })
  harness.receive({ kind: "dead", node: "d", incarnation: 1, from: "b" })
  harness.receive({ kind: "dead", node: "e", incarnation: 1, from: "e" }).quiet()
  const probed: string[] = []
  for (let round = 0; round < 40; round++) {
    harness.after(10).timer("probe")
    // A tick at the end of a round is idle if it finds no member to probe.
    const { probe } = harness.state
    if (!probe) continue
    probed.push(probe.target)
    harness.receive({ kind: "ack", seqNo: probe.seqNo, payload: undefined })
  }
  t.deepEqual([...new Set(probed)].sort(), ["b", "c"])
  const [b, c] = ["b", "c"].map((name) => probed.filter((target) => target === name).length)
  t.true(probed.length > 20 && Math.abs((b ?? 0) - (c ?? 0)) <= 1)
})

test("with two nodes, the tick at the end of a round may send no probe", (t) => {
  const harness = new Harness().with("b")
  harness.state = { ...harness.state, ring: ["b", "self"], ringIndex: 1 }
  harness.timer("probe")
  t.is(harness.state.probe, undefined)
})

test("the end of a round reaps long-dead members and keeps recently dead ones", (t) => {
  const harness = new Harness().with("b", "c", "d")
  harness.receive({ kind: "dead", node: "c", incarnation: 1, from: "b" })
  harness.after(20_000).receive({ kind: "dead", node: "d", incarnation: 1, from: "d" })
  harness.after(10_001)
  harness.state = { ...harness.state, ringIndex: harness.state.ring.length }
  harness.timer("probe")
  t.deepEqual([...harness.state.nodes.keys()].sort(), ["b", "d", "self"])
  t.deepEqual([...harness.state.ring].sort(), ["b", "d", "self"])
  t.true(harness.of("members-changed").length > 0)
})

test("a ping for this node or without a name is acked to its reply address, or else to its source", (t) => {
  const harness = new Harness().with("b")
  const from = { address: "10.0.0.77", port: 1234 }
  const answer = (seqNo: number) => [{ kind: "ack", seqNo, payload: undefined }] as const
  t.deepEqual(harness.receive({ kind: "ping", node: "self", seqNo: 5, ...noSource }, from).sent(), [
    { to: "10.0.0.77:1234", messages: answer(5) },
  ])
  const elsewhere = { sourceAddr: addrOf("b"), sourcePort: 99, sourceNode: "b" }
  t.deepEqual(harness.receive({ kind: "ping", node: "", seqNo: 6, ...elsewhere }, from).sent(), [
    { to: "10.0.0.11:99", messages: answer(6) },
  ])
})

test("a ping for another node is ignored", (t) => {
  const harness = new Harness().receive({ kind: "ping", node: "other", seqNo: 5, ...noSource })
  t.deepEqual(harness.sent(), [])
  t.like(harness.of("refused")[0], { reason: "not-for-me" })
})

const indirectPing = (nack: boolean, port = 7946) =>
  ({ kind: "indirect-ping", seqNo: 70, target: addrOf("c"), port, node: "c", nack, ...noSource }) as const

test("an indirect ping uses the relay's sequence number and name, and the ack uses the requester's", (t) => {
  const harness = new Harness().with("b").receive(indirectPing(true), { address: "10.0.0.11", port: 7946 })
  t.deepEqual(harness.sent(), [{ to: at("c"), messages: [{ kind: "ping", node: "c", seqNo: 1, ...source }] }])
  harness.after(100).receive({ kind: "ack", seqNo: 1, payload: undefined })
  t.deepEqual(harness.sent(), [{ to: at("b"), messages: [{ kind: "ack", seqNo: 70, payload: undefined }] }])
  t.is(harness.state.relays.size, 0)
})

test("an unanswered indirect ping causes a timely nack, and a late ack is still forwarded", (t) => {
  const harness = new Harness().with("b").receive(indirectPing(true), { address: "10.0.0.11", port: 7946 })
  t.is(harness.timers()["relay/1"], 400)
  harness.after(400).timer("relay/1")
  t.deepEqual(harness.sent(), [{ to: at("b"), messages: [{ kind: "nack", seqNo: 70 }] }])
  t.is(harness.timers()["relay/1"], 100)
  harness.after(50).receive({ kind: "ack", seqNo: 1, payload: undefined })
  t.like(harness.sent()[0]?.messages[0], { kind: "ack", seqNo: 70 })
})

test("an indirect ping that requests no nack expires silently", (t) => {
  const harness = new Harness().with("b").receive(indirectPing(false, 0))
  t.is(harness.sent()[0]?.to, at("c"), "port 0 means our own")
  t.is(harness.timers()["relay/1"], 500)
  harness.after(500).timer("relay/1")
  t.deepEqual(harness.sent(), [])
  t.is(harness.state.relays.size, 0)
})

test("relayed pings have a limit", (t) => {
  const harness = new Harness().with("b")
  for (let i = 0; i < 1030; i++) harness.receive(indirectPing(false))
  t.is(harness.state.relays.size, 1024)
  t.like(harness.of("refused")[0], { reason: "relays-full" })
})
