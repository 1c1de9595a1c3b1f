import test from "ava"
import type { Entry } from "../../../../actors/history/entry.ts"
import { type Heard, merge } from "../../../../actors/history/merge.ts"
import { momentAt } from "../../../../actors/history/moment.ts"

const ips = ["192.0.2.1"]
const leads = (atMs: number): Entry => ({
  atMs,
  what: "announcement-begun",
  service: "default/web",
  ips,
  protocol: "layer2",
})

/** Asked at 10,000 by a clock that is right; the answer took 20 ms. */
const heard = (name: string, entries: readonly Entry[], aheadMs = 0): Heard => ({
  askedMs: 10_000,
  answeredMs: 10_020,
  history: { component: "speaker", name, nowMs: 10_010 + aheadMs, entries },
})

test("a clock that is an hour ahead is set right, one that may be right is left alone", (t) => {
  const hourMs = 3_600_000
  const told = merge([heard("alpha", [leads(5000 + hourMs)], hourMs), heard("bravo", [leads(4000), leads(6000)], 9)])
  t.deepEqual(
    told.map(({ by, atMs }) => [by, atMs]),
    [
      ["bravo", 4000],
      ["alpha", 5000],
      ["bravo", 6000],
    ],
  )
})

test("a node that leaves an address to another one comes after that one, though its clock is some milliseconds behind", (t) => {
  const told = merge([
    heard("bravo", [{ atMs: 2000, what: "given-back", ips, to: "alpha" }]),
    heard("charlie", [leads(2001)]),
    heard("alpha", [leads(2005)]),
  ])
  t.deepEqual(
    told.map(({ by }) => by),
    ["alpha", "bravo", "charlie"],
  )
})

test("who answered at each moment of a fail-over and of the way back", (t) => {
  const told = merge([
    heard("alpha", [leads(1000), { atMs: 5000, what: "started", version: "1" }, leads(5500)]),
    heard("bravo", [
      { atMs: 2000, what: "taken-over", ips, from: "alpha" },
      leads(4000),
      { ...leads(5600), what: "announcement-ended", to: "alpha" } as Entry,
      { atMs: 5510, what: "given-back", ips, to: "alpha" },
    ]),
  ])
  const answers = (atMs: number) => momentAt(told, atMs).addresses.get("192.0.2.1")?.layer2
  t.deepEqual([500, 1000, 2500, 4500, 5200, 5505, 6000].map(answers), [
    undefined,
    "alpha",
    "bravo",
    "bravo",
    "bravo",
    "alpha",
    "alpha",
  ])
})

test("a speaker that has just started announces nothing yet, whatever it did before", (t) => {
  const bgp: Entry = { atMs: 1000, what: "announcement-begun", service: "default/web", ips, protocol: "bgp" }
  const session: Entry = { atMs: 1100, what: "session-up", peer: "router", address: "192.0.2.254" }
  const told = merge([heard("alpha", [bgp, session, { atMs: 3000, what: "started", version: "1" }])])
  t.deepEqual(momentAt(told, 2000).addresses.get("192.0.2.1")?.bgp, ["alpha"])
  t.deepEqual(momentAt(told, 2000).sessions, [{ node: "alpha", peer: "router", isUp: true }])
  t.deepEqual(momentAt(told, 3000).addresses.get("192.0.2.1")?.bgp, [])
  t.deepEqual(momentAt(told, 3000).sessions, [])
})
