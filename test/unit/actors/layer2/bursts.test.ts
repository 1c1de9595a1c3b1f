import test from "ava"
import {
  postponeBursts,
  postponeRepeats,
  queueBursts,
  type AnnouncementBursts,
  updateBursts,
  getNextBurstDelayMs,
  takeDueAnnouncements,
} from "../../../../actors/layer2/bursts.ts"
import { FrameCounter, mergeFrameReports, noFrameCounts, FrameTotals } from "../../../../actors/layer2/counts.ts"
import type { Layer2Report } from "../../../../actors/layer2/messages.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/arp/frames.ts"

const [a, b] = [ip("192.0.2.1"), ip("192.0.2.2")]
const set = (...ips: readonly Ip[]): ReadonlySet<Ip> => new Set(ips)

/** Returns the virtual times at which each address was announced. */
function run(
  bursts: AnnouncementBursts,
  fromMs: number,
  untilMs: number,
  repeatMs?: number,
): [string[], AnnouncementBursts] {
  const sent: string[] = []
  let [now, rest] = [fromMs, bursts]
  for (;;) {
    const waitMs = getNextBurstDelayMs(rest, now)
    if (waitMs === undefined || now + waitMs > untilMs) return [sent, rest]
    now += waitMs
    const taken = takeDueAnnouncements(rest, now, repeatMs)
    rest = taken.bursts
    for (const ip of taken.due) sent.push(`${now} ${ip}`)
  }
}

test("postponing delays the repeats, but drops none and does not delay a first announcement", (t) => {
  const [, running] = run(updateBursts(new Map(), set(), set(a), 1000), 1000, 4000)
  const [sent] = run(postponeBursts(updateBursts(running, set(), set(b), 4000), [a, b], 4000), 4000, 6200)
  t.deepEqual(sent, [`4000 ${b}`, `5100 ${a}`, `5100 ${b}`, `6200 ${a}`, `6200 ${b}`])
})

test("after a pause, an overdue repeat waits, but a first announcement does not", (t) => {
  const [, running] = run(updateBursts(new Map(), set(), set(a), 1000), 1000, 4000)
  const [sent] = run(postponeRepeats(updateBursts(running, set(), set(b), 4000), 9000), 9000, 10_100)
  t.deepEqual(sent, [`9000 ${b}`, `10100 ${a}`, `10100 ${b}`])
})

test("an extra announcement is sent at once, and neither shifts nor starts a burst", (t) => {
  const [, running] = run(updateBursts(new Map(), set(), set(a), 1000), 1000, 3300)
  const [sent, rest] = run(queueBursts(running, [a, b]), 3300, 60_000)
  t.deepEqual(sent, [`3300 ${a}`, `3300 ${b}`, `4300 ${a}`, `5400 ${a}`])
  t.is(rest.size, 0)
})

test("a new address is announced five times, 1.1 seconds apart", (t) => {
  const [sent, rest] = run(updateBursts(new Map(), set(), set(a), 1000), 1000, 60_000)
  t.deepEqual(sent, [`1000 ${a}`, `2100 ${a}`, `3200 ${a}`, `4300 ${a}`, `5400 ${a}`])
  t.is(rest.size, 0)
})

test("repeating an address does not restart its burst", (t) => {
  const [, halfway] = run(updateBursts(new Map(), set(), set(a), 0), 0, 2500)
  const [sent, rest] = run(updateBursts(halfway, set(a), set(a), 2500), 2500, 60_000)
  t.deepEqual(sent, [`3300 ${a}`, `4400 ${a}`])
  t.is(updateBursts(rest, set(a), set(a), 9000).size, 0)
})

test("a removed address is no longer announced, and starts a new burst when it returns", (t) => {
  const [, running] = run(updateBursts(new Map(), set(), set(a, b), 0), 0, 1500)
  const without = updateBursts(running, set(a, b), set(b), 1500)
  t.deepEqual(run(new Map(without), 1500, 2300)[0], [`2200 ${b}`])
  const back = updateBursts(without, set(b), set(a, b), 2000)
  t.deepEqual(run(back, 2000, 2300)[0], [`2000 ${a}`, `2200 ${b}`])
})

test("a thousand new addresses are announced in batches, five times each", (t) => {
  const many = new Set(Array.from({ length: 1000 }, (_, i) => ip(`198.51.${i >> 8}.${i & 255}`)))
  const bursts = updateBursts(new Map(), set(), many, 0)
  t.is(takeDueAnnouncements(new Map(bursts), 0).due.length, 64)
  t.is(run(bursts, 0, 60_000)[0].length, 5000)
})

test("a batch of first announcements reads only its own addresses, however many wait", (t) => {
  const many = new Set(Array.from({ length: 6400 }, (_, i) => ip(`198.51.${i >> 8}.${i & 255}`)))
  const bursts = updateBursts(new Map(), set(), many, 0)
  let read = 0
  bursts[Symbol.iterator] = () => bursts.entries().filter(() => ++read > 0)
  t.is(takeDueAnnouncements(bursts, 0).due.length, 64)
  t.is(read, 64)
})

test("periodic announcements repeat until the address is removed", (t) => {
  const [sent, running] = run(updateBursts(new Map(), set(), set(a), 0), 0, 30_000, 10_000)
  t.deepEqual(sent.slice(4), [`4400 ${a}`, `14400 ${a}`, `24400 ${a}`])
  t.is(updateBursts(running, set(a), set(), 30_000).size, 0)
})

test("a machine pause causes no flood of announcements afterwards", (t) => {
  const [, bursts] = run(updateBursts(new Map(), set(), set(a), 0), 0, 0)
  t.deepEqual(run(bursts, 30_000, 31_000)[0], [`30000 ${a}`])
})

test("counts are taken once, and the next count triggers the callback", (t) => {
  let started = 0
  const ledger = new FrameCounter(() => started++)
  t.is(ledger.take(), undefined)
  ledger.add("requestsReceived", a)
  ledger.add("requestsReceived", a)
  ledger.add("responsesSent", a)
  t.is(started, 1)
  const totals = new FrameTotals(new Map())
  totals.add(ledger.take() ?? noFrameCounts)
  t.is(ledger.take(), undefined)
  ledger.add("responsesSent", a)
  t.is(started, 2)
  totals.add(ledger.take() ?? noFrameCounts)
  t.deepEqual(totals.report("all"), {
    requestsReceived: { [a]: 2 },
    responsesSent: { [a]: 2 },
    gratuitousSent: {},
  })
})

test("above the limit, removed addresses are evicted and announced ones are kept", (t) => {
  const all = new FrameTotals(new Map([[ip("10.0.0.0"), "all"]]))
  const totals = all.counts
  let merged: Layer2Report | undefined
  let reported = 0
  for (let i = 0; i < 5000; i++) {
    const ledger = new FrameCounter(() => {})
    ledger.add("gratuitousSent", ip(`10.0.${i >> 8}.${i & 255}`))
    all.add(ledger.take() ?? noFrameCounts)
    const changes = all.report("changes")
    reported += Object.keys(changes.gratuitousSent).length
    merged = mergeFrameReports(merged, { kind: "layer2-report", interfaces: [], ...changes })
  }
  t.true(reported < 10_000, "reports list only the changed totals")
  t.deepEqual(merged?.gratuitousSent, all.report("all").gratuitousSent)
  t.is(totals.gratuitousSent.size, 4097)
  t.true(totals.gratuitousSent.has(ip("10.0.0.0")))
  t.false(totals.gratuitousSent.has(ip("10.0.0.1")))
})
