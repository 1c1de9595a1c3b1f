import test from "ava"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { type FetchedHistory, mergeHistories } from "../../../../actors/history/merge.ts"
import { reconstructState } from "../../../../actors/history/historical-state.ts"
import { reconstructMoment } from "../../../../actors/history/moment.ts"
import { listMoves } from "../../../../actors/history/moves.ts"
import { markStandIns } from "../../../../actors/history/stand-ins.ts"

const ips = ["192.0.2.1"]
const leads = (atMs: number): HistoryEntry => ({
  atMs,
  type: "announcement-started",
  service: "default/web",
  ips,
  protocol: "layer2",
})

/** A history requested at time 10,000 with a round trip of 20 ms. */
const fetched = (name: string, entries: readonly HistoryEntry[], aheadMs = 0): FetchedHistory => ({
  requestedAtMs: 10_000,
  receivedAtMs: 10_020,
  history: { component: "speaker", name, nowMs: 10_010 + aheadMs, entries },
})

test("a clock offset of an hour is corrected, and one within the round trip is not", (t) => {
  const hourMs = 3_600_000
  const merged = mergeHistories([
    fetched("alpha", [leads(5000 + hourMs)], hourMs),
    fetched("bravo", [leads(4000), leads(6000)], 9),
  ])
  t.deepEqual(
    merged.map(({ by, atMs }) => [by, atMs]),
    [
      ["bravo", 4000],
      ["alpha", 5000],
      ["bravo", 6000],
    ],
  )
})

test("a hand-over sorts after the takeover despite clock skew", (t) => {
  const merged = mergeHistories([
    fetched("bravo", [{ atMs: 2000, type: "handed-back", ips, to: "alpha" }]),
    fetched("charlie", [leads(2001)]),
    fetched("alpha", [leads(2005)]),
  ])
  t.deepEqual(
    merged.map(({ by }) => by),
    ["alpha", "bravo", "charlie"],
  )
})

test("the announcing node is reconstructed throughout a failover and fail-back", (t) => {
  const merged = mergeHistories([
    fetched("alpha", [leads(1000), { atMs: 5000, type: "started", version: "1" }, leads(5500)]),
    fetched("bravo", [
      { atMs: 2000, type: "taken-over", ips, from: "alpha" },
      leads(4000),
      { ...leads(5600), type: "announcement-ended", to: "alpha" } as HistoryEntry,
      { atMs: 5510, type: "handed-back", ips, to: "alpha" },
    ]),
  ])
  const answers = (atMs: number) => reconstructState(merged, atMs).addresses.get("192.0.2.1")?.layer2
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

test("entries that skew has swapped stay in time order", (t) => {
  const merged = mergeHistories([
    fetched("bravo", [{ atMs: 2000, type: "handed-back", ips, to: "alpha" }]),
    fetched("alpha", [leads(2005)]),
  ])
  t.deepEqual(
    merged.map(({ by, atMs }) => `${by} ${atMs}`),
    ["alpha 2000", "bravo 2000"],
  )
})

test("a speaker's start ends its earlier announcements", (t) => {
  const bgp: HistoryEntry = {
    atMs: 1000,
    type: "announcement-started",
    service: "default/web",
    ips,
    protocol: "bgp",
  }
  const session: HistoryEntry = { atMs: 1100, type: "session-up", peer: "router", address: "192.0.2.254" }
  const merged = mergeHistories([fetched("alpha", [bgp, session, { atMs: 3000, type: "started", version: "1" }])])
  const [before, after] = [1100, 3000].map((atMs) => reconstructMoment(merged, [{ name: "alpha", fromMs: 0 }], atMs))
  t.deepEqual(before?.addresses.get("192.0.2.1")?.bgp, ["alpha"])
  t.like(before?.sessions, [{ node: "alpha", peer: "router", state: "up" }])
  t.deepEqual(after?.addresses.get("192.0.2.1")?.bgp, [])
  t.like(after?.sessions, [{ state: "down" }])
})

test("an address stays on a node through its speaker's restart, for which another one stands in", (t) => {
  const restart: HistoryEntry[] = [
    { atMs: 2000, type: "stopped" },
    { atMs: 4000, type: "started", version: "1" },
  ]
  const merged = mergeHistories([
    fetched("alpha", [leads(1000), ...restart, leads(6000)]),
    fetched("bravo", [{ atMs: 2010, type: "stood-in", ips, node: "alpha" }, leads(2020)]),
  ])
  const answers = (atMs: number) => reconstructState(merged, atMs).addresses.get("192.0.2.1")?.layer2
  t.deepEqual([3000, 5000, 7000].map(answers), ["alpha", "alpha", "alpha"])
  t.like(listMoves(markStandIns(merged)), [{ from: undefined, to: "alpha" }, undefined])
})
