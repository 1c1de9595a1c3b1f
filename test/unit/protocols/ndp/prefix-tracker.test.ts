import test from "ava"
import { parsePrefixes } from "../../../../config/address-source/source.ts"
import { findPrefixProblem, idleTracker, stepTracker } from "../../../../protocols/ndp/prefix-tracker.ts"
import { decodeRouterFrame } from "../../../../protocols/ndp/router-discovery.ts"
import { type AdvertisedPrefix, encodeAdvertisement, toRouterFrame } from "../../../support/address-source/router.ts"

const [a, b, c] = ["2001:db8:a::/64", "2001:db8:b::/64", "2001:db8:c::/64"]
const [router, rogue] = ["fe80::1", "fe80::bad"]

/** A tracker on a segment whose routers answer each solicitation. */
function start(length = 64, isRouterGone = false) {
  let [tracker] = stepTracker(
    idleTracker,
    { kind: "configure", settings: { length, isRouterGone, within: parsePrefixes(["2000::/3"]) } },
    0,
  )

  let nowMs = 0
  const routers = new Map<string, readonly AdvertisedPrefix[]>()
  const send = (from: string, prefixes = routers.get(from) ?? []) => {
    const decoded = decodeRouterFrame(toRouterFrame(from, encodeAdvertisement(prefixes)))
    if (decoded.ok) [tracker] = stepTracker(tracker, { kind: "received", advertisement: decoded.value }, nowMs)
  }

  return {
    routers,
    send,
    problem: () => findPrefixProblem(tracker, nowMs),
    entries: () => tracker.entries.length,
    advertise: (from: string, ...prefixes: readonly (string | AdvertisedPrefix)[]) => {
      routers.set(
        from,
        prefixes.map((prefix) => (typeof prefix === "string" ? { prefix } : prefix)),
      )
      send(from)
    },

    /** Returns the prefix after that time. `answerFirst` answers each solicitation before the routers do. */
    wait: (seconds: number, answerFirst?: () => void) => {
      for (let i = 0; i < seconds; i++) {
        nowMs += 1_000
        const [next, shouldSolicit] = stepTracker(tracker, { kind: "timer" }, nowMs)
        tracker = next
        if (shouldSolicit) answerFirst?.()
        if (shouldSolicit) for (const from of routers.keys()) send(from)
      }
      return tracker.current?.prefix.text
    },
  }
}

test("a prefix counts only if it is on-link, preferred and within the limits", (t) => {
  const { advertise, wait } = start()
  advertise(router, { prefix: a, flags: 0x40 }, { prefix: b, preferredSeconds: 0 }, "fd00::/64", "2001:db8::/48")
  advertise("2001:db8::1", c)
  t.is(wait(10), undefined)
  t.like(decodeRouterFrame(toRouterFrame(router, encodeAdvertisement([{ prefix: a }]), 254)), {
    error: { kind: "hop-limit" },
  })
  advertise(router, a)
  t.is(wait(4), a)
})

test("a shorter length cuts the subnet ID off", (t) => {
  const { advertise, wait } = start(56)
  advertise(router, "2001:db8:a:ab01::/64")
  t.is(wait(1), "2001:db8:a:ab00::/56")
})

test("a deprecated prefix is replaced after three answers, but only once a minute", (t) => {
  const { advertise, wait } = start()
  advertise(router, a, b)
  t.is(wait(100), a)
  advertise(router, { prefix: a, preferredSeconds: 0 }, b)
  t.deepEqual([wait(8), wait(1)], [a, b])
  advertise(router, { prefix: b, preferredSeconds: 0 }, c)
  t.deepEqual([wait(59), wait(1)], [b, c])
})

test("a prefix that three solicited advertisements lack is replaced, however long the router was away", (t) => {
  const { advertise, wait, routers } = start()
  advertise(router, a)
  wait(10)
  advertise(router)
  routers.clear()
  t.is(wait(300), a)
  advertise(router, b)
  t.is(wait(13), b)
})

test("unsolicited advertisements with only some prefixes change nothing", (t) => {
  const { advertise, wait } = start()
  advertise(router, a)
  for (let i = 0; i < 20; i++) {
    wait(10)
    for (let j = 0; j < 5; j++) advertise(router, b)
    advertise(router, a, b)
  }
  t.is(wait(10), a)
})

test("without any advertisement, the prefix stays beyond its lifetime", (t) => {
  const { advertise, wait, routers } = start()
  advertise(router, { prefix: a, preferredSeconds: 10 })
  wait(1)
  routers.clear()
  t.is(wait(7_200), a)
})

test("a rogue router changes nothing: it cannot deprecate the prefix, flood the table, or step in during a reboot", (t) => {
  const { advertise, wait, routers, entries } = start()
  advertise(router, a)
  wait(1)
  advertise(rogue, { prefix: a, preferredSeconds: 0 }, c)
  for (let i = 0; i < 100; i++) advertise(`fe80::f:${i}`, `2001:db8:f:${i}::/64`)
  t.deepEqual([wait(100), entries()], [a, 32])
  advertise(router, { prefix: a, preferredSeconds: 0 })
  routers.delete(router)
  t.is(wait(300), a)
  advertise(router, b)
  t.is(wait(12), b)
})

test("a router that is unplugged is missed within minutes, however long its prefix lasts", (t) => {
  const { advertise, wait, routers, problem } = start()
  advertise(router, { prefix: a, preferredSeconds: 86_400 })
  wait(1_000)
  t.is(problem(), undefined)
  routers.clear()
  t.deepEqual([wait(315), problem()], [a, "silent"])
})

test("a router that counts as gone is replaced only while it is silent, and only by one that answers", (t) => {
  const { advertise, wait, routers } = start(64, true)
  advertise(router, a)
  wait(1)
  advertise(rogue, c)
  t.is(wait(100), a)
  routers.clear()
  t.is(wait(600), a)
  advertise("fe80::2", b)
  t.is(wait(12), b)
})

const forged = [{ prefix: a, preferredSeconds: 0 }, { prefix: c }]

for (const state of ["answers", "has just failed", "is long gone"])
  test(`forged advertisements that answer no solicitation move no Service while the router ${state}`, (t) => {
    const { advertise, wait, send, routers } = start(64, true)
    advertise(router, a)
    wait(100)
    if (state !== "answers") routers.clear()
    if (state === "is long gone") wait(1_000)
    for (const from of [router, rogue]) for (let i = 0; i < 5; i++) send(from, forged)
    for (let second = 0; second < 30; second++) t.is(wait(1), a)
  })

for (const real of [router, "fe80::2"])
  test(`a forger who answers first moves no Service while ${real} answers with the prefix`, (t) => {
    const { advertise, wait, send, routers } = start()
    advertise(router, a)
    wait(100)
    routers.clear()
    advertise(real, a)
    const forge = () => send(router, forged)
    for (let second = 0; second < 400; second++) {
      forge()
      t.is(wait(1, forge), a)
    }
  })

test("one forged advertisement gives a network without IPv6 no prefix, and a router that comes late does", (t) => {
  const { advertise, wait, send } = start()
  wait(100)
  send(rogue, forged)
  t.is(wait(100), undefined)
  advertise(router, b)
  t.is(wait(4), b)
})

test("an advertisement behind an extension header, which can pass a switch's RA Guard, is refused", (t) => {
  const frame = toRouterFrame(router, encodeAdvertisement([{ prefix: a }]))
  const hidden = Uint8Array.of(...frame.subarray(0, 54), 58, 0, 1, 4, 0, 0, 0, 0, ...frame.subarray(54))
  t.like(decodeRouterFrame(hidden.with(19, hidden.length - 54).with(20, 60)), { error: { kind: "next-header" } })
})
