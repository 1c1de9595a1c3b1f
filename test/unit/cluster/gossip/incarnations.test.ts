import test from "ava"
import { maxIncarnation } from "../../../../cluster/swim/incarnations.ts"
import type { PushPullNode } from "../../../../protocols/memberlist/message.ts"
import { at, aliveAt, Harness, tableEntry } from "./harness.ts"

const highest = 0xffff_ffff
const refusals = (harness: Harness): string[] => harness.of("refused").map(({ reason }) => reason)
const endpoint = (name: string) => {
  const [address = "", port] = at(name).split(":")
  return { address, port: Number(port) }
}
/** Replies to the last opened stream. */
function reply(harness: Harness, ...nodes: readonly PushPullNode[]): Harness {
  const exchange = harness.of("open").at(-1)?.exchange ?? "none is open"
  return harness.put({
    kind: "reply",
    exchange,
    message: { kind: "push-pull", join: false, nodes, userState: new Uint8Array() },
  })
}

for (const kind of ["dead", "suspect"] as const) {
  test(`${kind} with an implausible incarnation is ignored, for other nodes and for this one`, (t) => {
    const harness = new Harness().with("b", "c")
    for (const node of ["b", "self"]) {
      const before = harness.node(node)
      for (const incarnation of [highest, maxIncarnation - 1, 5000]) {
        harness.receive({ kind, node, from: "c", incarnation })
        t.deepEqual(refusals(harness), ["incarnation-too-high"])
        t.deepEqual(harness.node(node), before)
      }
      harness.receive({ kind, node, from: "c", incarnation: 3 })
      t.deepEqual(refusals(harness), [], "one that has missed a little")
    }
    t.is(harness.node("self").incarnation, 4, "refuted")
    t.not(harness.node("b").state, "alive")
  })
}

test("small increments cannot reach an implausible incarnation", (t) => {
  const harness = new Harness().with("b")
  for (let i = 1; i < 1000; i++)
    harness.receive(aliveAt("b", i * 400)).receive({ kind: "suspect", node: "self", from: "b", incarnation: i * 400 })
  t.true(harness.node("b").incarnation <= 1001)
  t.true(harness.node("self").incarnation <= 1001)
  harness.after(10_000).receive(aliveAt("b", 1500))
  t.is(harness.node("b").incarnation, 1500, "with time it gets there")
})

test("a high incarnation is accepted from the node itself", (t) => {
  const harness = new Harness().with("b", "c")
  const far = 4_000_000_000
  harness.receive(aliveAt("b", far))
  t.is(harness.node("b").incarnation, 1)
  t.deepEqual(
    harness.of("open").map(({ to }) => to),
    [endpoint("b")],
    "it is contacted",
  )
  reply(harness, tableEntry("b", 0, far), tableEntry("c", 0, far))
  t.is(harness.node("b").incarnation, far)
  t.is(harness.node("c").incarnation, 1, "its claims about others are not trusted")
  harness.receive(aliveAt("b", far + 1))
  t.is(harness.node("b").incarnation, far + 1)
})

test("a restarted node learns its previous incarnation when it joins", (t) => {
  const harness = new Harness().put({ kind: "peers", peers: [endpoint("b")] })
  reply(harness, tableEntry("b"), { ...tableEntry("self", 2, 5_000_000), addr: harness.node("self").addr })
  t.is(harness.node("self").incarnation, 5_000_001)
  t.is(harness.node("self").state, "alive")
})

test("at the highest incarnation a node leaves, and rejoins at 1 once it is forgotten", (t) => {
  const harness = new Harness().with("b").change("self", { incarnation: maxIncarnation })
  harness.state = { ...harness.state, incarnation: maxIncarnation }
  harness.put({ kind: "meta", meta: Uint8Array.of(1) })
  t.deepEqual(refusals(harness), ["incarnations-used-up"])
  t.is(harness.node("self").state, "left")
  const awayMs = harness.timers()["return"] ?? 0
  t.true(awayMs > harness.state.settings.gossipToTheDeadMs)
  harness.after(awayMs).timer("return")
  t.like(harness.node("self"), { state: "alive", incarnation: 1, meta: Uint8Array.of(1) })
  t.deepEqual(
    harness.of("member-event").map(({ event, node }) => `${event} ${node.name}`),
    ["join self"],
  )
})

test("a node that rejoins at 1 keeps contacting missing peers", (t) => {
  const harness = new Harness().with("b").put({ kind: "peers", peers: [endpoint("b")] })
  harness.state = { ...harness.state, incarnation: maxIncarnation }
  harness.put({ kind: "meta", meta: Uint8Array.of(1) })
  harness.after(30_000).timer("join")
  const againMs = harness.timers()["join"] ?? Number.NaN
  t.true(againMs <= 60_000)
  harness.timer("return").change("b", { state: "dead" })
  harness.after(againMs).timer("join")
  t.deepEqual(
    harness.of("open").map(({ to }) => to),
    [endpoint("b")],
  )
})

test("a restarted node refutes its earlier leave as soon as it joins", (t) => {
  const left = 3
  const harness = new Harness().put({ kind: "peers", peers: [endpoint("b")] })
  reply(harness, tableEntry("b"), tableEntry("c"), tableEntry("self", left, 7))
  const notified = harness
    .sent()
    .filter(({ messages }) => messages.some((m) => m.kind === "alive" && m.node === "self" && m.incarnation === 8))
  t.deepEqual(notified.map(({ to }) => to).sort(), [at("b"), at("c")])
})

test("a reply that needs no refutation sends no gossip before the next interval", (t) => {
  const harness = new Harness().put({ kind: "peers", peers: [endpoint("b")] })
  t.deepEqual(reply(harness, tableEntry("b"), tableEntry("c")).sent(), [])
})
