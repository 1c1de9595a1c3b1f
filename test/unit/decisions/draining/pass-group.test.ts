import test from "ava"
import { noPassGroup } from "../../../../cluster/node-meta.ts"
import { initialPassGroup, updatePassGroup } from "../../../../decisions/draining/pass-group.ts"
import type { LinkStatus } from "../../../../decisions/draining/status.ts"

const active: LinkStatus = { family: "ipv4", interface: "eth0", reachable: 2, silent: [], skipped: 0 }
const subnet = "192.0.2.0/24"
const joined = updatePassGroup(initialPassGroup, [active], subnet, 0)

test("the nodes of a subnet have the same group, unless they do not reach each other", (t) => {
  t.not(joined.id, noPassGroup)
  t.is(updatePassGroup(initialPassGroup, [{ ...active, silent: ["far"] }], subnet, 0).id, noPassGroup)
  t.not(updatePassGroup(initialPassGroup, [active], "198.51.100.0/24", 0).id, joined.id)
})

test("a problem in either family ends the membership, and the first probes change nothing", (t) => {
  t.is(updatePassGroup(joined, [active, { ...active, problem: { rule: "no-reply" } }], subnet, 0).id, noPassGroup)
  t.is(updatePassGroup(joined, [], undefined, 0).id, noPassGroup)
  for (const before of [initialPassGroup, joined])
    t.is(updatePassGroup(before, [{ ...active, problem: { rule: "starting" } }], subnet, 0), before)
})

test("a problem that shows only while the node announces is remembered, so that the address does not swing", (t) => {
  const vlan: LinkStatus = { ...active, addresses: { count: 1, first: [] }, problem: { rule: "no-peers" } }
  const barred = updatePassGroup(joined, [active, vlan], subnet, 0)
  t.deepEqual(
    [599_000, 601_000].map((nowMs) => updatePassGroup(barred, [active], subnet, nowMs).id),
    [noPassGroup, joined.id],
  )
})
