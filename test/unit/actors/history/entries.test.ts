import test from "ava"
import { HistoryBuffer, maxActive } from "../../../../actors/history/entry-list.ts"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"

const announcementStart = (atMs: number, service: string, ip: string): HistoryEntry => ({
  atMs,
  type: "announcement-started",
  service,
  ips: [ip],
  protocol: "layer2",
})
const ended = (atMs: number, service: string, ip: string): HistoryEntry => ({
  atMs,
  type: "announcement-ended",
  service,
  ips: [ip],
  protocol: "layer2",
})
const taken = (atMs: number): HistoryEntry => ({ atMs, type: "taken-over", ips: ["192.0.2.9"], from: "alpha" })
const all = { subjects: [] }
const times = (lines: readonly string[]) => lines.map((line) => (JSON.parse(line) as HistoryEntry).atMs)

test("a full list drops the oldest entries but keeps ongoing announcements", (t) => {
  const list = new HistoryBuffer(10, "a")
  list.add(announcementStart(1, "default/web", "192.0.2.1"))
  list.add(announcementStart(2, "default/shop", "192.0.2.2"))
  list.add(ended(3, "default/shop", "192.0.2.2"))
  for (let atMs = 4; atMs <= 30; atMs++) list.add(taken(atMs))
  t.is(list.counts.entries, 10)
  t.is(list.counts.written, 30)
  const { lines, completeSinceMs } = list.read(all)
  t.deepEqual(times(lines), [1, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30])
  t.is(completeSinceMs, 21)
})

test("repeated entries are dropped after an actor restart, but recorded after a process restart", (t) => {
  const list = new HistoryBuffer(10, "a")
  t.truthy(list.add(announcementStart(1, "default/web", "192.0.2.1")))
  t.falsy(list.add(announcementStart(2, "default/web", "192.0.2.1")))
  t.truthy(list.add(announcementStart(3, "default/web", "192.0.2.7")), "another address is news")
  const refused = (atMs: number, reason: string): HistoryEntry => ({ atMs, type: "configuration-refused", reason })
  t.truthy(list.add(refused(4, "pool a overlaps")))
  t.falsy(list.add(refused(4, "pool a overlaps")))
  t.truthy(list.add(refused(4, "pool b overlaps")), "another reason, too")
  list.add({ atMs: 4, type: "started", version: "1" })
  t.truthy(list.add(announcementStart(5, "default/web", "192.0.2.7")))
})

test("a cursor stays valid across a process restart", (t) => {
  const list = new HistoryBuffer(10, "a")
  list.add(taken(1))
  list.add(taken(2))
  const { next } = list.read(all)
  t.deepEqual(list.read({ ...all, after: next }).lines, [])
  list.add(taken(3))
  t.deepEqual(times(list.read({ ...all, after: next }).lines), [3])

  const restarted = new HistoryBuffer(10, "b")
  for (const atMs of [1, 2, 4]) restarted.add(taken(atMs))
  t.deepEqual(times(restarted.read({ ...all, after: next }).lines), [4])
})

test("a Service matches with or without its namespace, and an address only in full", (t) => {
  const list = new HistoryBuffer(10, "a")
  list.add(announcementStart(1, "default/web", "192.0.2.10"))
  const found = (name: string) => list.read({ subjects: [name] }).lines.length
  t.deepEqual(["default/web", "web", "192.0.2.10"].map(found), [1, 1, 1])
  t.deepEqual(["eb", "192.0.2.1", "layer2", "default"].map(found), [0, 0, 0, 0])
})

test("the assignments of Services that vanished unseen are limited, and one that is confirmed stays", (t) => {
  const list = new HistoryBuffer(10, "a")
  const kept = (atMs: number, service: string): HistoryEntry => ({ atMs, type: "address-kept", service, ips: [] })
  for (let i = 0; i < maxActive + 100; i++) {
    list.add(kept(i, `default/gone-${i}`))
    if (i % 1000 === 0) list.add(kept(i, "default/web"))
  }
  t.is(list.listActiveLines().length, maxActive)
  t.is(list.read({ subjects: ["default/web"], sinceMs: -1 }).lines.length, 1)
})
