import test from "ava"
import { type BgpCapability, getCapabilityCode } from "../../../../protocols/bgp/capability.ts"
import { createNotification } from "../../../../protocols/bgp/notification.ts"
import { buildOpenMessage, findCapability } from "../../../../protocols/bgp/open.ts"
import {
  type BgpEffect,
  type BgpEvent,
  createBgpSession,
  type SessionConfig,
  stepBgp,
} from "../../../../protocols/bgp/session.ts"
import { ip } from "./goldens.ts"

const usual: SessionConfig = {
  myASN: 64512,
  peerASN: 64513,
  holdSeconds: 90,
  retry: { firstMs: 1000, maxMs: 10_000 },
  offer: { families: ["ipv4"], gracefulRestart: { seconds: 120 } },
}
const alone: SessionConfig = { ...usual, hasDefaultTimers: true }
const short: SessionConfig = { ...alone, prefersShortHold: true }
const gracefulRestart = { seconds: 120, restarting: false, notifications: true }
/** The capability codes of real OPENs, in their order. */
const codes = {
  frr: [1, 128, 2, 70, 65, 6, 69, 73, 64, 71],
  gobgp: [2, 73, 1, 65, 5],
  bird: [1, 2, 64, 65, 70, 71],
  birdWithName: [1, 2, 64, 65, 70, 71, 73],
  openbgpd: [1, 2, 64, 65],
}
function open(holdSeconds = 180, order = codes.frr): BgpEvent {
  const plain = buildOpenMessage(64513, holdSeconds, ip("192.0.2.2"), { families: ["ipv4"], gracefulRestart })
  const capabilities = order.map(
    (code): BgpCapability =>
      plain.capabilities.find((one) => getCapabilityCode(one) === code) ?? {
        kind: "unknown",
        code,
        value: new Uint8Array(),
      },
  )
  return { kind: "open", open: { ...plain, capabilities } }
}
const refusal = (code: number, subcode: number): BgpEvent => ({
  kind: "notification",
  notification: createNotification(code, subcode),
})
const closed: BgpEvent = { kind: "tcp-closed" }
const up: readonly BgpEvent[] = [open(), { kind: "keepalive" }]

/** Makes one attempt for each list of the router's answers. */
function run(config: SessionConfig, ...attempts: readonly (readonly BgpEvent[])[]) {
  let session = createBgpSession(config)
  const effects: BgpEffect[] = []
  const connect: readonly BgpEvent[] = [
    { kind: "start" },
    { kind: "retry-timer" },
    { kind: "tcp-opened", local: ip("192.0.2.1") },
  ]
  for (const event of attempts.flatMap((answers) => [...connect, ...answers])) {
    const [next, some] = stepBgp(session, event, 2 ** 32 - 1)
    session = next
    effects.push(...some)
  }
  const opens = effects.flatMap((effect) =>
    effect.kind === "send" && effect.message.kind === "open" ? effect.message : [],
  )
  const timers = Object.fromEntries(
    effects.flatMap((effect) => (effect.kind === "set-timer" ? [[effect.timer, effect.afterMs]] : [])),
  )
  return { session, opens, timers, offers: opens.map(({ holdSeconds }) => holdSeconds) }
}

test("only a router that is known to forgive is offered the short hold time", (t) => {
  const cases: readonly (readonly [keyof typeof codes, number, number])[] = [
    ["frr", 180, 9],
    ["gobgp", 90, 9],
    ["frr", 240, 90],
    ["bird", 240, 90],
    ["bird", 90, 90],
    ["birdWithName", 240, 90],
    ["birdWithName", 90, 90],
    ["openbgpd", 90, 90],
  ]
  for (const [router, theirs, ours] of cases)
    t.deepEqual(run(short, [open(theirs, codes[router])]).offers, [ours], `${router} with ${theirs} s`)
})

test("our OPEN waits a second for the router's, and only if the short hold time is in question", (t) => {
  t.like(run(short, []), { timers: { hold: 1_000 }, opens: { length: 0 } })
  t.like(run(short, [{ kind: "hold-timer" }]), { offers: [90], timers: { hold: 10_000 } })
  const late = run(short, [{ kind: "hold-timer" }, ...up])
  t.deepEqual([late.offers, late.session.state], [[90], "established"])
  t.is(run(short, [{ kind: "hold-timer" }, { kind: "hold-timer" }]).session.state, "idle")
  for (const config of [usual, alone]) t.like(run(config, []), { offers: [90], timers: { hold: 10_000 } })
})

test("with default timers, a short hold time of either side has a KEEPALIVE every second and our usual wait", (t) => {
  for (const config of [short, alone, { ...alone, hasBfd: true } as const])
    t.deepEqual(run(config, [open(9, codes.bird)]).timers, { hold: 90_000, keepalive: 1_000 })
  t.like(run(short, [open()]), {
    timers: { hold: 90_000, keepalive: 1_000 },
    session: { negotiated: { holdSeconds: 9 } },
  })
  t.deepEqual(run(short, [open(30, codes.bird)]).timers, { hold: 30_000, keepalive: 1_000 })
  t.deepEqual(run({ ...alone, hasBfd: true }, [open()]).timers, { hold: 90_000, keepalive: 30_000 })
  t.deepEqual(run(usual, [open(9)]).timers, { hold: 9_000, keepalive: 3_000 })
  t.false("keepalive" in run(short, [open(0)]).timers)
  t.like(run(short, [open(9, codes.bird)]).session, { negotiated: { gracefulRestart: { notifications: false } } })
})

test("jitter never makes KEEPALIVEs come more often than once a second", (t) => {
  for (const config of [short, { ...usual, holdSeconds: 3 }, { ...usual, keepaliveSeconds: 1 }]) {
    const [, effects] = stepBgp(run(config, up).session, { kind: "keepalive-timer" }, 0)
    t.deepEqual(effects.at(-1), { kind: "set-timer", timer: "keepalive", afterMs: 1_000 })
  }
})

test("only an Unacceptable Hold Time ends the short offers", (t) => {
  t.deepEqual(run(short, [open(), refusal(2, 6)], [closed], [...up, closed], up).offers, [9, 90, 90])
  for (const end of [refusal(2, 0), refusal(2, 2), refusal(6, 5), closed])
    t.deepEqual(run(short, [open(), end], up).offers, [9, 9])
})

test("a session without acknowledgments for the hold time ends, and sends no NOTIFICATION", (t) => {
  const { session } = run(short, up)
  t.is(stepBgp(session, { kind: "keepalive-timer", unackedMs: 8_999 }, 0)[0].state, "established")
  const [next, effects] = stepBgp(session, { kind: "keepalive-timer", unackedMs: 9_000 }, 0)
  t.is(next.state, "idle")
  t.false(effects.some(({ kind }) => kind === "send"))
})

test("with default timers, a network fault does not count as the router's silence", (t) => {
  const restartsWait = (config: SessionConfig, unackedMs: number) =>
    stepBgp(run(config, up).session, { kind: "keepalive-timer", unackedMs }, 0)[1].some(
      (effect) => effect.kind === "set-timer" && effect.timer === "hold",
    )
  t.deepEqual(
    [restartsWait(alone, 30_000), restartsWait(alone, 1_000), restartsWait(usual, 30_000)],
    [true, false, false],
  )
})

test("a lost session tries each second for a minute, and one that never lasts gets no more of that", (t) => {
  const config = { ...short, retry: { ...short.retry, quickTries: 60 } }
  const opened: BgpEvent = { kind: "tcp-opened", local: ip("192.0.2.1") }
  /** Returns the timeout of each attempt, and the pause after it. */
  function retry(answers: readonly BgpEvent[]): readonly string[] {
    let { session } = run(config, [...up, closed])
    return Array.from({ length: 63 }, () =>
      [{ kind: "retry-timer" } as const, ...answers]
        .flatMap((event) => {
          const [next, effects] = stepBgp(session, event, 2 ** 32 - 1)
          session = next
          return effects.flatMap((effect) => {
            if (effect.kind === "connect") return effect.timeoutMs ?? "usual"
            return effect.kind === "set-timer" && effect.timer === "retry" ? effect.afterMs : []
          })
        })
        .join(" "),
    )
  }
  const backoff = ["usual 2000", "usual 4000", "usual 8000"]
  t.deepEqual(retry([{ kind: "tcp-closed", errno: "ETIMEDOUT" }]), [...Array(60).fill("1000 0"), ...backoff])
  for (const answers of [[{ kind: "tcp-closed", errno: "ECONNREFUSED" } as const], [opened, ...up, closed]])
    t.deepEqual(retry(answers), [...Array(60).fill("1000 1000"), ...backoff])
})

test("the Notification bit is left out where the hold timer must end the routes, and then counts for neither side", (t) => {
  const configs: readonly (readonly [SessionConfig, boolean])[] = [
    [short, false],
    [{ ...usual, holdSeconds: 29 }, false],
    [{ ...usual, holdSeconds: 30 }, true],
    [{ ...usual, holdSeconds: 0 }, true],
    [{ ...usual, holdSeconds: 9, hasBfd: true }, true],
  ]
  for (const [config, hasBit] of configs) {
    const { opens, session } = run(config, [open()])
    t.deepEqual(
      opens.map((one) => findCapability(one, "graceful-restart")?.notifications),
      [hasBit],
    )
    t.is(session.negotiated?.gracefulRestart?.notifications, hasBit)
  }
})
