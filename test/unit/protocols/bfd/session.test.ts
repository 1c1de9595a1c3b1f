import test from "ava"
import * as fc from "fast-check"
import type { BfdPacket, BfdState } from "../../../../protocols/bfd/packet.ts"
import {
  type BfdEffect,
  type BfdEvent,
  adminDownLingerMs,
  createBfdSession,
  stepBfd,
} from "../../../../protocols/bfd/session.ts"
import type { BfdSession, BfdSettings } from "../../../../protocols/bfd/state.ts"
import { computeDetectionTimeUs } from "../../../../protocols/bfd/timing.ts"
import { isNightly } from "../../../support/requires.ts"

const settings: BfdSettings = { desiredMinTxUs: 50_000, requiredMinRxUs: 60_000, detectMultiplier: 3, passive: false }
/** With this random value, the jitter is zero except for rounding. */
const full = 2 ** 32 - 1
const ours = 11
const theirs = 22

const packet = (state: BfdState, more: Partial<BfdPacket> = {}): BfdPacket => ({
  diagnostic: 0,
  state,
  poll: false,
  final: false,
  controlPlaneIndependent: false,
  demand: false,
  detectMultiplier: 5,
  myDiscriminator: theirs,
  yourDiscriminator: ours,
  desiredMinTxUs: 100_000,
  requiredMinRxUs: 40_000,
  requiredMinEchoRxUs: 0,
  ...more,
})
const receive = (state: BfdState, more: Partial<BfdPacket> = {}): BfdEvent => ({
  kind: "received",
  packet: packet(state, more),
})
const expire = (timer: "transmit" | "detect" | "echo"): BfdEvent => ({ kind: "timer", timer })

/** Formats an effect as one readable line. */
function brief(effect: BfdEffect): string {
  switch (effect.kind) {
    case "send": {
      const { state, poll, final, diagnostic, desiredMinTxUs, requiredMinRxUs, yourDiscriminator } = effect.packet
      const bits = `${poll ? " P" : ""}${final ? " F" : ""}`
      return `send ${state}${bits} diag ${diagnostic} tx ${desiredMinTxUs / 1000} rx ${requiredMinRxUs / 1000} to ${yourDiscriminator}`
    }
    case "send-echo":
      return `echo ${effect.sequence}`
    case "set-timer":
      return `${effect.timer} in ${Math.round(effect.afterMs)}`
    case "cancel-timer":
      return `no ${effect.timer}`
    case "state-changed":
      return `${effect.from} -> ${effect.to}`
  }
}

/** Applies the events, and returns the final state with the effects of the last event. */
function run(from: BfdSession, ...events: readonly BfdEvent[]): { session: BfdSession; did: string[] } {
  let session = from
  let did: string[] = []
  for (const event of events) {
    const [next, effects] = stepBfd(session, event, full)
    session = next
    did = effects.map(brief)
  }
  return { session, did }
}

const enable: BfdEvent = { kind: "enable" }
const started = (more: Partial<BfdSettings> = {}): BfdSession =>
  run(createBfdSession({ ...settings, ...more }, ours), enable).session
/** Returns a session that is Up and has finished its Poll Sequence. */
const up = (more: Partial<BfdSettings> = {}, peer: Partial<BfdPacket> = {}): BfdSession =>
  run(started(more), receive("down", peer), receive("up", peer), receive("up", { final: true, ...peer })).session

test("§6.8.3: a session that is not Up sends at most once a second", (t) => {
  t.deepEqual(run(createBfdSession(settings, ours), enable).did, [
    "admin-down -> down",
    "send down diag 0 tx 1000 rx 60 to 0",
    "transmit in 1000",
  ])
  t.deepEqual(run(started({ desiredMinTxUs: 2_000_000 }), expire("transmit")).did, [
    "send down diag 0 tx 2000 rx 60 to 0",
    "transmit in 2000",
  ])
})

test("§6.2: the three-way handshake completes on the side whose packet arrives first", (t) => {
  const first = run(started(), receive("down", { yourDiscriminator: 0 }))
  t.deepEqual(first.did, [
    "down -> init",
    `send init diag 0 tx 1000 rx 60 to ${theirs}`,
    "transmit in 1000",
    "detect in 500",
  ])
  const second = run(first.session, receive("init"))
  t.deepEqual(second.did, [
    "init -> up",
    `send up P diag 0 tx 50 rx 60 to ${theirs}`,
    "transmit in 50",
    "detect in 500",
  ])
})

const cells: readonly (readonly [from: BfdState, heard: BfdState, to: BfdState])[] = [
  ["admin-down", "admin-down", "admin-down"],
  ["admin-down", "down", "admin-down"],
  ["admin-down", "init", "admin-down"],
  ["admin-down", "up", "admin-down"],
  ["down", "admin-down", "down"],
  ["down", "down", "init"],
  ["down", "init", "up"],
  ["down", "up", "down"],
  ["init", "admin-down", "down"],
  ["init", "down", "init"],
  ["init", "init", "up"],
  ["init", "up", "up"],
  ["up", "admin-down", "down"],
  ["up", "down", "down"],
  ["up", "init", "up"],
  ["up", "up", "up"],
]
const startOf: Readonly<Record<BfdState, () => BfdSession>> = {
  "admin-down": () => createBfdSession(settings, ours),
  down: () => started(),
  init: () => run(started(), receive("down")).session,
  up: () => up(),
}
for (const [from, received, to] of cells) {
  test(`§6.8.6: ${from} goes to ${to} when the peer signals ${received}`, (t) => {
    const before = startOf[from]()
    t.is(before.state, from)
    t.is(run(before, receive(received)).session.state, to)
  })
}

test("§6.8.6: AdminDown discards packets, including Polls", (t) => {
  t.deepEqual(run(run(up(), { kind: "disable" }).session, receive("up", { poll: true })).did, [])
})

test("§6.8.6: the diagnostic of a session that the peer took down is 3", (t) => {
  const { did, session } = run(up(), receive("down", { diagnostic: 1 }))
  t.deepEqual(did.slice(0, 2), ["up -> down", `send down diag 3 tx 1000 rx 60 to ${theirs}`])
  t.is(session.remote?.diagnostic, 1)
})

test("§6.8.4: after the detection time, the session is Down with diagnostic 1 and clears the remote discriminator", (t) => {
  const before = up()
  t.is(computeDetectionTimeUs(before), 5 * 100_000)
  const { did, session } = run(before, expire("detect"))
  t.deepEqual(did, ["up -> down", "send down diag 1 tx 1000 rx 60 to 0", "transmit in 1000"])
  t.is(session.remote, undefined)
})

test("§6.8.4: the detection time uses the larger of the peer's TX interval and the local RX interval", (t) => {
  t.is(computeDetectionTimeUs(up({ requiredMinRxUs: 400_000 })), 5 * 400_000)
  t.is(computeDetectionTimeUs(up({}, { desiredMinTxUs: 700_000 })), 5 * 700_000)
})

test("§6.8.7: the transmit interval is the larger of both, reduced by up to 25 % of jitter", (t) => {
  const slow = up({}, { requiredMinRxUs: 90_000 })
  const afterMs = (random: number, session: BfdSession): number => {
    const timer = stepBfd(session, expire("transmit"), random)[1].find(({ kind }) => kind === "set-timer")
    return timer?.kind === "set-timer" ? timer.afterMs : Number.NaN
  }
  t.is(afterMs(0, slow), 67.5)
  t.is(Math.round(afterMs(full, slow)), 90)
  t.is(Math.round(afterMs(full, up({ detectMultiplier: 1 }))), 45, "one lost packet is fatal: at most 90 percent")
})

test("§6.8.7: no periodic packets are sent if the peer's Required Min RX Interval is zero", (t) => {
  const result = run(up(), receive("up", { requiredMinRxUs: 0 }))
  t.deepEqual(result.did, ["no transmit", "detect in 500"])
  t.deepEqual(run(result.session, receive("up", { requiredMinRxUs: 40_000 })).did, ["transmit in 50", "detect in 500"])
})

test("§6.8.7: a peer in demand mode gets no periodic packets once both are Up, except for a Poll Sequence", (t) => {
  const quiet = run(up(), receive("up", { demand: true }))
  t.deepEqual(quiet.did, ["no transmit", "detect in 500"])
  const changed = run(quiet.session, { kind: "settings", settings: { ...settings, requiredMinRxUs: 30_000 } })
  t.deepEqual(changed.did, [`send up P diag 0 tx 50 rx 30 to ${theirs}`, "transmit in 50"])
  t.deepEqual(run(changed.session, receive("up", { demand: true, final: true })).did, ["no transmit", "detect in 500"])
})

test("§6.8.7: a Poll is answered at once, without respect to timer or state, with the Poll bit clear", (t) => {
  for (const from of ["down", "init", "up"] as const) {
    const { did } = run(startOf[from](), receive(from === "down" ? "up" : from, { poll: true, requiredMinRxUs: 0 }))
    t.true(
      did.some((line) => / F diag/.test(line) && !line.includes(" P")),
      from,
    )
  }
})

test("§6.1: a passive session sends only while it receives packets", (t) => {
  const first = run(createBfdSession({ ...settings, passive: true }, ours), enable)
  t.deepEqual(first.did, ["admin-down -> down"])
  const received = run(first.session, receive("down", { yourDiscriminator: 0 }))
  t.true(received.did.includes("transmit in 1000"))
  const lost = run(received.session, expire("detect"))
  t.deepEqual(lost.did, ["init -> down", "no transmit"])
})

test("§6.8.3: a longer TX interval waits for the Final, and a longer RX interval does not", (t) => {
  const result = run(up(), {
    kind: "settings",
    settings: { ...settings, desiredMinTxUs: 200_000, requiredMinRxUs: 200_000 },
  })
  t.deepEqual(result.did, [`send up P diag 0 tx 200 rx 200 to ${theirs}`, "transmit in 50"])
  t.is(computeDetectionTimeUs(result.session), 5 * 200_000)
  t.deepEqual(run(result.session, expire("transmit")).did, [
    `send up P diag 0 tx 200 rx 200 to ${theirs}`,
    "transmit in 50",
  ])
  const agreed = run(result.session, receive("up", { final: true }), expire("transmit"))
  t.deepEqual(agreed.did, [`send up diag 0 tx 200 rx 200 to ${theirs}`, "transmit in 200"])
})

test("§6.8.3: a shorter TX interval applies at once, and a shorter RX interval waits for the Final", (t) => {
  const before = up({ desiredMinTxUs: 200_000, requiredMinRxUs: 200_000 })
  const result = run(before, {
    kind: "settings",
    settings: { ...settings, desiredMinTxUs: 50_000, requiredMinRxUs: 150_000 },
  })
  t.deepEqual(result.did, [`send up P diag 0 tx 50 rx 150 to ${theirs}`, "transmit in 50"])
  t.is(computeDetectionTimeUs(result.session), 5 * 200_000)
  t.is(computeDetectionTimeUs(run(result.session, receive("up", { final: true })).session), 5 * 150_000)
})

test("§6.5: a change during a Poll Sequence starts another", (t) => {
  const change = (requiredMinRxUs: number): BfdEvent => ({
    kind: "settings",
    settings: { ...settings, requiredMinRxUs },
  })
  const twice = run(up(), change(200_000), change(300_000), receive("up", { final: true }), expire("transmit"))
  t.deepEqual(twice.did, [`send up P diag 0 tx 50 rx 300 to ${theirs}`, "transmit in 50"])
  const done = run(twice.session, receive("up", { final: true }), expire("transmit"))
  t.deepEqual(done.did, [`send up diag 0 tx 50 rx 300 to ${theirs}`, "transmit in 50"])
})

test("unchanged settings send nothing, and a new multiplier is sent immediately without a Poll", (t) => {
  t.deepEqual(run(up(), { kind: "settings", settings }).did, [])
  const { did } = run(up(), { kind: "settings", settings: { ...settings, detectMultiplier: 4 } })
  t.deepEqual(did, [`send up diag 0 tx 50 rx 60 to ${theirs}`, "transmit in 50"])
})

test("§6.8.16: AdminDown is sent immediately with diagnostic 7, and for the peer's detection time", (t) => {
  t.is(adminDownLingerMs(up()), 150)
  t.is(adminDownLingerMs(started()), 0)
  const { did, session } = run(up(), { kind: "disable" })
  t.deepEqual(did, [
    "up -> admin-down",
    `send admin-down diag 7 tx 1000 rx 60 to ${theirs}`,
    "transmit in 1000",
    "no detect",
  ])
  t.deepEqual(run(session, enable).did, [
    "admin-down -> down",
    "send down diag 0 tx 1000 rx 60 to 0",
    "transmit in 1000",
  ])
})

test("§6.8.9: Echo packets are sent while Up and while the peer accepts them, at the slower of both rates", (t) => {
  const offer = { requiredMinEchoRxUs: 30_000 }
  const start = run(started({ echoIntervalUs: 20_000 }), receive("down", offer))
  t.false(start.did.some((line) => line.startsWith("echo")))
  const active = run(start.session, receive("up", offer))
  t.deepEqual(active.did.slice(-3), ["echo 1", "echo in 30", "detect in 500"])
  t.deepEqual(run(active.session, receive("up")).did.slice(-1), ["no echo"])
})

test("§6.8.5: echoes that fail to return end the session, once one has returned", (t) => {
  const offer = { requiredMinEchoRxUs: 20_000 }
  const active = up({ echoIntervalUs: 20_000 }, offer)
  t.true(active.echo.isActive)
  t.deepEqual(run(active, expire("echo")).did, ["echo 2", "echo in 20"])
  const returned = run(active, { kind: "echo-received", sequence: active.echo.sequence })
  const three = [expire("echo"), expire("echo"), expire("echo")]
  const foreign = run(active, { kind: "echo-received", sequence: 12345 }, ...three, ...three)
  t.is(foreign.session.state, "up", "none has ever returned")
  const waiting = run(returned.session, ...three).session
  t.is(waiting.state, "up", "however late the timers fired")
  t.is(run(waiting, { kind: "echo-received", sequence: waiting.echo.sequence }, ...three).session.state, "up")
  const lost = run(waiting, expire("echo"))
  t.deepEqual(lost.did.slice(0, 2), ["up -> down", `send down diag 2 tx 1000 rx 60 to ${theirs}`])
  const again = run(lost.session, receive("down", offer), receive("up", offer))
  t.is(again.session.state, "up")
  t.is(
    run(again.session, ...three).session.state,
    "down",
    "it has worked before, so its absence means something from the start",
  )
})

test("after echo mode is re-enabled, an Echo packet must return before their absence ends the session", (t) => {
  const offer = { requiredMinEchoRxUs: 20_000 }
  const active = up({ echoIntervalUs: 20_000 }, offer)
  const proven = run(active, { kind: "echo-received", sequence: active.echo.sequence }).session
  const on: BfdEvent = { kind: "settings", settings: { ...settings, echoIntervalUs: 20_000 } }
  const again = run(proven, { kind: "settings", settings }, on)
  t.true(again.session.echo.isActive)
  t.is(
    run(again.session, ...Array.from({ length: 5 }, () => expire("echo"))).session.state,
    "up",
    "the neighbor's MAC has to be learned before one can leave",
  )
})

test("for any events, one transmit timer runs unless the RFC forbids packets, and the values stay in range", async (t) => {
  const anyPacket = fc
    .record({
      state: fc.constantFrom<BfdState>("admin-down", "down", "init", "up"),
      poll: fc.boolean(),
      final: fc.boolean(),
      demand: fc.boolean(),
      detectMultiplier: fc.integer({ min: 1, max: 255 }),
      desiredMinTxUs: fc.constantFrom(0, 1, 50_000, 2 ** 32 - 1),
      requiredMinRxUs: fc.constantFrom(0, 1, 50_000, 2 ** 32 - 1),
      requiredMinEchoRxUs: fc.constantFrom(0, 1, 50_000, 2 ** 32 - 1),
    })
    .map((fields) => receive(fields.state, fields))

  const anyEvent = fc.oneof(
    anyPacket,
    fc.constantFrom<BfdEvent>(enable, { kind: "disable" }, expire("transmit"), expire("detect"), expire("echo")),
    fc
      .record({
        desired: fc.integer({ min: 10, max: 60_000 }),
        required: fc.integer({ min: 10, max: 60_000 }),
        passive: fc.boolean(),
      })
      .map(
        ({ desired, required, passive }): BfdEvent => ({
          kind: "settings",
          settings: {
            ...settings,
            desiredMinTxUs: desired * 1000,
            requiredMinRxUs: required * 1000,
            passive,
            echoIntervalUs: 50_000,
          },
        }),
      ),
    fc.nat(5).map((sequence): BfdEvent => ({ kind: "echo-received", sequence })),
  )

  await fc.assert(
    fc.property(fc.array(anyEvent, { maxLength: 40 }), fc.nat(full), (events, random) => {
      let session = started()
      const running = new Set<string>(["transmit"])
      for (const event of events) {
        // A timer that does not run does not expire.
        if (event.kind === "timer" && !running.delete(event.timer)) continue
        const [next, effects] = stepBfd(session, event, random)
        for (const effect of effects) {
          if (effect.kind === "set-timer") running.add(effect.timer)
          if (effect.kind === "cancel-timer") running.delete(effect.timer)
          if (effect.kind === "send" && effect.packet.state !== "up" && effect.packet.desiredMinTxUs < 1_000_000) {
            t.fail("less than a second while not Up")
          }
        }
        session = next

        const { remote, state, poll } = session
        const silent =
          (session.settings.passive && remote === undefined) ||
          remote?.requiredMinRxUs === 0 ||
          (remote?.demand === true && state === "up" && remote.state === "up" && poll === "none")
        if (running.has("transmit") === silent) t.fail(`${JSON.stringify(session)} ${[...running].join()}`)
        if (state === "up" && (!running.has("detect") || remote === undefined)) t.fail("Up without a watch on the peer")
        if (state === "admin-down" && running.has("detect")) t.fail("a watch in AdminDown")
        if (running.has("echo") !== session.echo.isActive) t.fail("echo timer")
      }
    }),
    { numRuns: isNightly ? 3000 : 500 },
  )
  t.pass()
})

const echoLoss = [receive("down", { diagnostic: 2 }), receive("init"), receive("up", { final: true })]
const upFor = (seconds: number): BfdEvent[] => Array.from({ length: seconds * 10 }, () => receive("up"))

for (const [title, events, intervalUs] of [
  ["may go on after one loss", echoLoss, 50_000],
  ["is told to stop after two losses in a row", [...echoLoss, ...upFor(5), ...echoLoss, ...upFor(120)], 0],
  ["may go on after two losses that are a minute apart", [...echoLoss, ...upFor(61), ...echoLoss], 50_000],
  [
    "may go on after an outage that Control packets show too",
    [1, 2].flatMap(() => [expire("detect"), ...echoLoss]),
    50_000,
  ],
  [
    "may go on after other failures",
    [1, 2].flatMap(() => [receive("down", { diagnostic: 1 }), receive("init")]),
    50_000,
  ],
] as const)
  test(`a peer that sends Echo packets ${title}`, (t) => {
    const { session } = run(up({ requiredMinEchoRxUs: 50_000 }), ...events)
    const [, [sent]] = stepBfd(session, expire("transmit"), full)
    t.like(sent, { packet: { state: "up", requiredMinEchoRxUs: intervalUs } })
  })

test("a session that has refused the peer's Echo packets still does so after a crash", (t) => {
  const { settings: kept, remote } = up({ requiredMinEchoRxUs: 50_000 })
  if (remote === undefined) return t.fail("the session is not Up")
  const resume = (refusesEcho?: true) =>
    stepBfd(createBfdSession(kept, 1), { kind: "resume", remote, refusesEcho }, 0)[1].flatMap((effect) =>
      effect.kind === "send" ? effect.packet.requiredMinEchoRxUs : [],
    )
  t.deepEqual([resume(), resume(true)], [[50_000], [0]])
})
