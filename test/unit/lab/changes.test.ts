import test from "ava"
import { describeChanges, describeRestart, toScreenContent } from "../../../lab/interact.ts"
import type { LabState } from "../../../lab/observe.ts"

const web = { name: "web", ip: "192.0.2.200", arp: "node-1", answer: "from node-1", ok: true }
const route = (...nextHops: string[]) => ({ prefix: "198.51.100.1/32", nextHops })
const before: LabState = { services: [web, { ...web, name: "new", ip: undefined }], routes: [route("a", "b")] }

test("without a terminal, another backend or another order of next hops is no change", (t) => {
  const after = { services: before.services.with(0, { ...web, answer: "from node-2" }), routes: [route("b", "a")] }
  t.deepEqual(describeChanges(before, after), [])
})

test("without a terminal, only the lines that changed are printed", (t) => {
  const services = [web, { ...web, name: "new", ip: "192.0.2.201", arp: undefined, ok: false }]
  t.deepEqual(describeChanges(before, { services, routes: [] }), [
    "route 198.51.100.1/32 is gone",
    "new 192.0.2.201 does not answer",
  ])
})

test("the screen shows who answers without the address, and an error whole", (t) => {
  const show = (answer: string) =>
    toScreenContent([], { services: [{ ...web, answer }], routes: [] }).client.get(web.ip)
  t.is(show("node-2 answers at 192.0.2.200")?.text, "node-2 answers")
  t.is(show("curl: (7) Failed to connect to 192.0.2.200")?.text, "curl: (7) Failed to connect to 192.0.2.200")
})

test("the notice after a restart names the hold-down within 80 columns, unless no node was left to take over", (t) => {
  for (const started of [["node-1"], ["node-1", "node-2"]])
    t.regex(describeRestart(started, 3), /^(?=.*hold-down).{1,80}$/)
  t.notRegex(describeRestart(["node-1", "node-2", "node-3"], 3), /hold-down/)
})
