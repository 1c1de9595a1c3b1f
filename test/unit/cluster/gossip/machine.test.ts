import test from "ava"
import { decodeMessage, type GossipUdpMessage, type PushPullNode } from "../../../../protocols/memberlist/message.ts"
import { memberlistVersionBytes } from "../../../../protocols/memberlist/numbers.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import {
  countConfirmations,
  computePushPullDelayMs,
  suspicionLeftMs,
  computeRetransmitLimit,
  suspicionRange,
} from "../../../../cluster/swim/formulas.ts"
import { swimProfiles } from "../../../../cluster/swim/settings.ts"
import {
  type SwimEffect,
  type SwimEvent,
  initialSwimState,
  type SwimNode,
  type SwimState,
} from "../../../../cluster/swim/state.ts"
import { stepSwim } from "../../../../cluster/swim/step.ts"
import { body, bytes, type Entry, hex, message, type Transition, vectors } from "../../../support/memberlist/vectors.ts"
import { Harness } from "./harness.ts"
import { fixedRandom } from "../../../support/gossip/random.ts"

const { formulas } = vectors.golden

test("the suspicion timeout matches memberlist", (t) => {
  for (const { profile, n, minMs, maxMs } of formulas.suspicionTimeout) {
    const settings = swimProfiles[profile.toLowerCase() as keyof typeof swimProfiles]
    t.deepEqual(suspicionRange(settings, n), { minMs, maxMs }, `${profile}, ${n} nodes`)
  }
  for (const { confirmations, k, minMs, maxMs, elapsedMs, remainingMs } of formulas.remainingSuspicion)
    t.is(suspicionLeftMs(confirmations, k, { minMs, maxMs }, elapsedMs), remainingMs)
})

test("the number of confirmations matches memberlist, and is zero with up to three nodes", (t) => {
  t.deepEqual(
    [1, 2, 3, 4, 5, 100].map((nodes) => countConfirmations(swimProfiles.lan, nodes)),
    [0, 0, 0, 2, 2, 2],
  )
})

test("a suspicion of one interval uses that timeout and not the maximum", (t) => {
  const harness = new Harness({ suspicionMult: 1 }).with("b", "c", "d", "e")
  harness.receive({ kind: "suspect", node: "b", incarnation: 1, from: "c" })
  t.is(harness.timers()["suspicion/b"], 1000)
})

test("the retransmit limit and the push/pull scale match memberlist", (t) => {
  for (const { mult, n, limit } of formulas.retransmitLimit)
    t.is(computeRetransmitLimit(mult, n), limit, `${mult}, ${n}`)
  for (const { intervalMs, n, scaledMs } of formulas.pushPullScale)
    t.is(computePushPullDelayMs(intervalMs, n), scaledMs, `${n}`)
})

const SELF = "self"
const loopback = parseIp("127.0.0.1")
if (!loopback) throw new Error("an address")
const vsn = memberlistVersionBytes

function startState(port = 7946): SwimState {
  const advertise = { address: loopback as NonNullable<typeof loopback>, port }
  const fresh = initialSwimState({
    name: SELF,
    advertise,
    settings: swimProfiles.lan,
    overheadBytes: 0,
  })
  return stepSwim(fresh, { kind: "start" }, 0, fixedRandom(1))[0]
}

const from = { address: "127.0.0.9", port: 7946 }
const packet = (incoming: GossipUdpMessage): SwimEvent => ({ kind: "packet", messages: [incoming], from })
const aliveMessage = (node: string, incarnation: number, addr = bytes("7f000078")): GossipUdpMessage => ({
  kind: "alive",
  node,
  incarnation,
  addr,
  port: 7946,
  meta: undefined,
  vsn,
})
const receive = (state: SwimState, incoming: GossipUdpMessage, nowMs = 0) =>
  stepSwim(state, packet(incoming), nowMs, fixedRandom(7))

/** Builds a ring of self, p, q, r, s, and x in its recorded state. */
function ringFor({ id, before, message: incoming }: Transition): SwimState {
  const others = id.includes("ring-of-3") ? ["p"] : ["p", "q", "r", "s"]
  const aboutSelf = id.startsWith("self")
  let state = startState(aboutSelf ? ((incoming["Port"] as number | undefined) ?? before?.port) : 7946)
  for (const name of others) [state] = receive(state, aliveMessage(name, 1))
  if (aboutSelf && before) {
    const self: SwimNode = {
      ...(state.nodes.get(SELF) as SwimNode),
      addr: bytes(before.addr),
      port: before.port,
      incarnation: 5,
    }
    const leaving = id.startsWith("self-leaving") ? "in-progress" : "no"
    return { ...state, nodes: new Map([...state.nodes, [SELF, self]]), incarnation: 5, leaving, queue: [] }
  }
  if (before) {
    ;[state] = receive(state, aliveMessage("x", 5))
    const accusation = { node: "x", incarnation: 5 }
    if (before.state === "suspect") [state] = receive(state, { kind: "suspect", from: "p", ...accusation })
    if (before.state === "dead") [state] = receive(state, { kind: "dead", from: "p", ...accusation })
    if (before.state === "left") [state] = receive(state, { kind: "dead", from: "x", ...accusation })
  }
  return { ...state, queue: [] }
}

function entry(state: SwimState, name: string): Entry | null {
  const node = state.nodes.get(name)
  if (!node) return null
  const { addr, port, meta, incarnation } = node
  return {
    addr: hex(addr),
    incarnation,
    meta: meta ? hex(meta) : null,
    port,
    state: node.state,
    suspicionTimer: state.suspicions.has(name),
    vsn: hex(node.vsn),
  }
}

const memberEvents = (effects: readonly SwimEffect[]): string[] =>
  effects.flatMap((effect) => (effect.kind === "member-event" ? [`${effect.event}:${effect.node.name}`] : []))
const queued = (state: SwimState): GossipUdpMessage[] =>
  [...state.queue]
    .sort((a, b) => a.order - b.order)
    .flatMap((broadcast) => {
      const decoded = decodeMessage(broadcast.bytes)
      return decoded.ok ? [decoded.value] : []
    })

/** memberlist accepts these two or crashes on them. Troupe drops them, so that it never forwards them. */
const refusedByUs = ["vsn/unknown/alive-no-vsn", "vsn/unknown/alive-3-byte-vsn"]

let sequence: SwimState | undefined
const names = new Map<string, number>()
for (const transition of vectors.stateMachine.transitions) {
  const { id, before, after, message: incoming, broadcasts, events, healthScoreAfter, confirmationsAfter } = transition
  const times = (names.get(id) ?? 0) + 1
  names.set(id, times)
  // Each row of a sequence continues from the previous one, so they run in order while the tests are declared.
  const start = id.includes("/sequence/") ? (sequence ??= ringFor(transition)) : ringFor(transition)
  const event: SwimEvent = incoming.pushPullEntry
    ? {
        kind: "request",
        exchange: "in/1",
        message: {
          kind: "push-pull",
          join: false,
          nodes: [body(incoming.pushPullEntry) as unknown as PushPullNode],
          userState: new Uint8Array(),
        },
      }
    : packet(message(incoming))
  const [end, effects] = stepSwim(start, event, 0, fixedRandom(7))
  if (sequence && id.includes("/sequence/")) sequence = { ...end, queue: [] }

  test(`${id}${times > 1 ? ` (${times})` : ""}`, (t) => {
    const subject = id.startsWith("self") ? SELF : "x"
    t.deepEqual(entry(start, subject), before)
    if (refusedByUs.includes(id)) {
      t.is(entry(end, "x"), null)
      t.like(
        effects.find((effect) => effect.kind === "refused"),
        { reason: "bad-versions" },
      )
      return
    }
    t.deepEqual(entry(end, subject), after ?? null)
    t.deepEqual(memberEvents(effects), events)
    t.deepEqual(queued(end), (broadcasts ?? []).map(message))
    t.is(end.score, healthScoreAfter ?? -1)
    if (confirmationsAfter !== undefined) t.is((end.suspicions.get("x")?.accusers.length ?? 0) - 1, confirmationsAfter)
  })
}

for (const { id, ok, remote } of vectors.stateMachine.protocolCheck) {
  test(`versions of a push/pull: ${id}`, (t) => {
    let state = startState()
    for (const name of ["p", "q"]) [state] = receive(state, aliveMessage(name, 1))
    const unknownNode = { ...(body(remote) as unknown as PushPullNode), addr: bytes("7f000001") }
    const table: SwimEvent = {
      kind: "request",
      exchange: "in/1",
      message: { kind: "push-pull", join: true, nodes: [unknownNode], userState: new Uint8Array() },
    }
    const [, effects] = stepSwim(state, table, 0, fixedRandom(7))
    const refused = effects.some((effect) => effect.kind === "refused" && effect.reason === "incompatible-versions")
    t.is(!refused, ok)
    const answer = effects.find((effect) => effect.kind === "answer")
    t.is(
      answer?.message.kind === "push-pull" ? answer.message.nodes.length : 0,
      3,
      "our own table goes out all the same",
    )
  })
}

test("a step does not mutate the previous state", (t) => {
  const before = startState()
  const nodes = new Map(before.nodes)
  const ring = [...before.ring]
  receive(before, aliveMessage("x", 1))
  t.deepEqual([...before.nodes], [...nodes])
  t.deepEqual(before.ring, ring)
})
