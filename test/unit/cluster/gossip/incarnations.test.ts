import test from "ava"
import { maxIncarnation } from "../../../../cluster/swim/incarnations.ts"
import type { PushPullNode } from "../../../../protocols/memberlist/message.ts"
import { at, aliveAt, Desk, tableEntry } from "./desk.ts"

const highest = 0xffff_ffff
const refusals = (desk: Desk): string[] => desk.of("refused").map(({ what }) => what)
const endpoint = (name: string) => {
  const [address = "", port] = at(name).split(":")
  return { address, port: Number(port) }
}
/** The answer to the last stream that was opened. */
function reply(desk: Desk, ...nodes: readonly PushPullNode[]): Desk {
  const exchange = desk.of("open").at(-1)?.exchange ?? "none is open"
  return desk.put({
    kind: "reply",
    exchange,
    message: { kind: "push-pull", join: false, nodes, userState: new Uint8Array() },
  })
}

for (const kind of ["dead", "suspect"] as const) {
  test(`${kind} with an implausible incarnation is ignored, for other nodes and for this one`, (t) => {
    const desk = new Desk().with("b", "c")
    for (const node of ["b", "self"]) {
      const before = desk.node(node)
      for (const incarnation of [highest, maxIncarnation - 1, 5000]) {
        desk.hear({ kind, node, from: "c", incarnation })
        t.deepEqual(refusals(desk), ["incarnation-too-high"])
        t.deepEqual(desk.node(node), before)
      }
      desk.hear({ kind, node, from: "c", incarnation: 3 })
      t.deepEqual(refusals(desk), [], "one that has missed a little")
    }
    t.is(desk.node("self").incarnation, 4, "refuted")
    t.not(desk.node("b").state, "alive")
  })
}

test("small increments cannot reach an implausible incarnation", (t) => {
  const desk = new Desk().with("b")
  for (let i = 1; i < 1000; i++)
    desk.hear(aliveAt("b", i * 400)).hear({ kind: "suspect", node: "self", from: "b", incarnation: i * 400 })
  t.true(desk.node("b").incarnation <= 1001)
  t.true(desk.node("self").incarnation <= 1001)
  desk.after(10_000).hear(aliveAt("b", 1500))
  t.is(desk.node("b").incarnation, 1500, "with time it gets there")
})

test("a high incarnation is accepted from the node itself", (t) => {
  const desk = new Desk().with("b", "c")
  const far = 4_000_000_000
  desk.hear(aliveAt("b", far))
  t.is(desk.node("b").incarnation, 1)
  t.deepEqual(
    desk.of("open").map(({ to }) => to),
    [endpoint("b")],
    "it is asked",
  )
  reply(desk, tableEntry("b", 0, far), tableEntry("c", 0, far))
  t.is(desk.node("b").incarnation, far)
  t.is(desk.node("c").incarnation, 1, "not what it says of others")
  desk.hear(aliveAt("b", far + 1))
  t.is(desk.node("b").incarnation, far + 1)
})

test("restarted, a node learns from whom it joins how far it was", (t) => {
  const desk = new Desk().put({ kind: "peers", peers: [endpoint("b")] })
  reply(desk, tableEntry("b"), { ...tableEntry("self", 2, 5_000_000), addr: desk.node("self").addr })
  t.is(desk.node("self").incarnation, 5_000_001)
  t.is(desk.node("self").state, "alive")
})

test("at the end of its numbers a node leaves, and comes back at 1 when it is forgotten", (t) => {
  const desk = new Desk().with("b").change("self", { incarnation: maxIncarnation })
  desk.state = { ...desk.state, incarnation: maxIncarnation }
  desk.put({ kind: "meta", meta: Uint8Array.of(1) })
  t.deepEqual(refusals(desk), ["incarnations-used-up"])
  t.is(desk.node("self").state, "left")
  const awayMs = desk.timers()["return"] ?? 0
  t.true(awayMs > desk.state.settings.gossipToTheDeadMs)
  desk.after(awayMs).timer("return")
  t.like(desk.node("self"), { state: "alive", incarnation: 1, meta: Uint8Array.of(1) })
  t.deepEqual(
    desk.of("member-event").map(({ event, node }) => `${event} ${node.name}`),
    ["join self"],
  )
})

test("a node that comes back at 1 goes on asking peers that are missing", (t) => {
  const desk = new Desk().with("b").put({ kind: "peers", peers: [endpoint("b")] })
  desk.state = { ...desk.state, incarnation: maxIncarnation }
  desk.put({ kind: "meta", meta: Uint8Array.of(1) })
  desk.after(30_000).timer("join")
  const againMs = desk.timers()["join"] ?? Number.NaN
  t.true(againMs <= 60_000)
  desk.timer("return").change("b", { state: "dead" })
  desk.after(againMs).timer("join")
  t.deepEqual(
    desk.of("open").map(({ to }) => to),
    [endpoint("b")],
  )
})
