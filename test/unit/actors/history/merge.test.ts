import test from "ava"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { type FetchedHistory, mergeHistories } from "../../../../actors/history/merge.ts"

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
