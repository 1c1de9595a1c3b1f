import test from "ava"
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
const short: SessionConfig = { ...usual, prefersShortHold: true }
const gracefulRestart = { seconds: 120, restarting: false, notifications: true }
const open = (holdSeconds = 180): BgpEvent => ({
  kind: "open",
  open: buildOpenMessage(64513, holdSeconds, ip("192.0.2.2"), { families: ["ipv4"], gracefulRestart }),
})
const refusal = (code: number, subcode: number): BgpEvent => ({
  kind: "notification",
  notification: createNotification(code, subcode),
})
const closed: BgpEvent = { kind: "tcp-closed" }
const accepted: readonly BgpEvent[] = [open(), { kind: "keepalive" }, closed]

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

test("the short hold time has a KEEPALIVE every second, and we wait for the router as long as without it", (t) => {
  t.like(run(short, [open()]), {
    offers: [9],
    timers: { hold: 90_000, keepalive: 1_000 },
    session: { negotiated: { holdSeconds: 9 } },
  })
  t.deepEqual(run(short, [open(30)]).timers, { hold: 30_000, keepalive: 1_000 })
  t.deepEqual(run(short, [open(0)]).timers, run(usual, [open(0)]).timers)
  t.like(run(usual, [open()]), { offers: [90], timers: { hold: 90_000, keepalive: 30_000 } })
})

test("an Unacceptable Hold Time ends the short offers for good", (t) => {
  t.deepEqual(run(short, [refusal(2, 6)], [closed], accepted, []).offers, [9, 90, 90, 90])
  t.deepEqual(run(short, [open(), refusal(2, 6)], []).offers, [9, 90])
})

test("after a refusal without a cause, the usual time stays only if it helps", (t) => {
  for (const answers of [[refusal(2, 0)], [open(), closed], [open(), refusal(6, 5)]]) {
    t.deepEqual(run(short, answers, accepted, []).offers, [9, 90, 90])
    t.deepEqual(run(short, answers, answers, []).offers, [9, 90, 9])
  }
  t.deepEqual(run(short, [closed], [closed], [closed], [closed], []).offers, [9, 9, 9, 90, 9])
})

test("another cause, or a pause of a router that has accepted the short time, changes nothing", (t) => {
  t.deepEqual(run(short, [refusal(2, 2)], [refusal(2, 3)], [open(), refusal(6, 7)], []).offers, [9, 9, 9, 9])
  t.deepEqual(run(short, accepted, [closed], [closed], [open(), closed], []).offers, [9, 9, 9, 9, 9])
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
