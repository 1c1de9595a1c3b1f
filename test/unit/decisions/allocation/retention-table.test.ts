import test from "ava"
import { claimMs } from "../../../../decisions/allocation/claim.ts"
import { RetentionTable } from "../../../../decisions/allocation/retention-table.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { poolsOf } from "../../../support/pools.ts"
import { service } from "../../../support/service.ts"

test("a Service stays awaited at its other address when a neighbor in its namespace takes one after the hour", (t) => {
  const [taken, kept] = [ip("10.0.0.1"), ip("fc00::1")]
  const table = new RetentionTable(2 * claimMs, () => {})
  table.merge(new Map(), new Map([["ns/restored", { addresses: [taken, kept] }]]), 1_000)
  table.expire(1_000 + claimMs)

  table.update(service("ns/neighbor"), [taken], poolsOf({ p: ["10.0.0.0/24", "fc00::/120"] }), 2_000 + claimMs)
  t.deepEqual(table.records.get("ns/restored"), { addresses: [kept], releasedAtMs: 1_000, isAwaited: true })
  t.like(table.byAddress.get(kept), [{ service: "ns/restored", isAwaited: true }])
})
