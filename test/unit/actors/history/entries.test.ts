import test from "ava"
import { EntryList } from "../../../../actors/history/entry-list.ts"
import type { Entry } from "../../../../actors/history/entry.ts"

const begun = (atMs: number, service: string, ip: string): Entry => ({
  atMs,
  what: "announcement-begun",
  service,
  ips: [ip],
  protocol: "layer2",
})
const ended = (atMs: number, service: string, ip: string): Entry => ({
  atMs,
  what: "announcement-ended",
  service,
  ips: [ip],
  protocol: "layer2",
})
const taken = (atMs: number): Entry => ({ atMs, what: "taken-over", ips: ["192.0.2.9"], from: "alpha" })
const all = { about: [] }
const times = (lines: readonly string[]) => lines.map((line) => (JSON.parse(line) as Entry).atMs)

test("a full list forgets the oldest entries, but not an announcement that goes on", (t) => {
  const list = new EntryList(10, "a")
  list.add(begun(1, "default/web", "192.0.2.1"))
  list.add(begun(2, "default/shop", "192.0.2.2"))
  list.add(ended(3, "default/shop", "192.0.2.2"))
  for (let atMs = 4; atMs <= 30; atMs++) list.add(taken(atMs))
  t.is(list.counts.entries, 10)
  t.is(list.counts.written, 30)
  const { lines, completeSinceMs } = list.read(all)
  t.deepEqual(times(lines), [1, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30])
  t.is(completeSinceMs, 21)
})

test("the facts of Services that have gone are forgotten, also if nobody decided about them at the end", (t) => {
  const list = new EntryList(10, "a")
  const fact = (atMs: number, service: string, endpoints: number) =>
    list.add({ atMs, what: "fact", about: `service ${service}`, is: { endpoints } })
  fact(1, "default/web", 1)
  list.add(begun(1, "default/web", "192.0.2.1"))
  for (let i = 2; i <= 1000; i++) {
    fact(i, `default/job-${i}`, 1)
    list.add(begun(i, `default/job-${i}`, "192.0.2.2"))
    // Its last endpoint goes first, and then the Service itself, which nobody announces any more.
    fact(i, `default/job-${i}`, 0)
    list.add(ended(i, `default/job-${i}`, "192.0.2.2"))
  }
  const { lines } = list.read({ ...all, facts: true })
  t.true(lines.length < 30, `${lines.length} lines`)
  t.true(lines.some((line) => line.includes('"service default/web"')))
})

test("what an actor tells again after its restart is written once, and anew after a restart of the process", (t) => {
  const list = new EntryList(10, "a")
  t.truthy(list.add(begun(1, "default/web", "192.0.2.1")))
  t.falsy(list.add(begun(2, "default/web", "192.0.2.1")))
  t.truthy(list.add(begun(3, "default/web", "192.0.2.7")), "another address is news")
  const refused = (atMs: number, because: string): Entry => ({ atMs, what: "configuration-refused", because })
  t.truthy(list.add(refused(4, "pool a overlaps")))
  t.falsy(list.add(refused(4, "pool a overlaps")))
  t.truthy(list.add(refused(4, "pool b overlaps")), "another reason, too")
  list.add({ atMs: 4, what: "started", version: "1" })
  t.truthy(list.add(begun(5, "default/web", "192.0.2.7")))
})

test("a reader goes on where it was, also when another process with another list answers", (t) => {
  const list = new EntryList(10, "a")
  list.add(taken(1))
  list.add(taken(2))
  const { next } = list.read(all)
  t.deepEqual(list.read({ ...all, after: next }).lines, [])
  list.add(taken(3))
  t.deepEqual(times(list.read({ ...all, after: next }).lines), [3])

  const restarted = new EntryList(10, "b")
  for (const atMs of [1, 2, 4]) restarted.add(taken(atMs))
  t.deepEqual(times(restarted.read({ ...all, after: next }).lines), [4])
})

test("a Service is found by its name with and without its namespace, an address not by a part of it", (t) => {
  const list = new EntryList(10, "a")
  list.add(begun(1, "default/web", "192.0.2.10"))
  const found = (name: string) => list.read({ about: [name] }).lines.length
  t.deepEqual(["default/web", "web", "192.0.2.10"].map(found), [1, 1, 1])
  t.deepEqual(["eb", "192.0.2.1", "layer2", "default"].map(found), [0, 0, 0, 0])
})
