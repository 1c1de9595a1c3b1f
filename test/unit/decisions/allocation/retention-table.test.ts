import test from "ava"
import { maxStoredBytes } from "../../../../config/address-records.ts"
import { parseStoredClaims } from "../../../../config/stored-claims.ts"
import { claimMs } from "../../../../decisions/allocation/claim.ts"
import { RetentionTable } from "../../../../decisions/allocation/retention-table.ts"
import { formatStoredRecords } from "../../../../decisions/allocation/stored-records.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { poolsOf } from "../../../support/pools.ts"
import { service } from "../../../support/service.ts"

test("a Service stays awaited at its other address when a neighbor in its namespace takes one after the hour", (t) => {
  const [taken, kept] = [ip("10.0.0.1"), ip("fc00::1")]
  const table = new RetentionTable(2 * claimMs, () => {})
  table.merge(
    new Map(),
    new Map([["ns/restored", [{ cause: "held", addresses: [taken, kept], sinceMs: 0 } as const]]]),
    1_000,
  )
  table.expire(1_000 + claimMs)

  table.update(service("ns/neighbor"), [taken], 2_000 + claimMs)
  t.deepEqual(table.claims.get("ns/restored"), [
    { cause: "retained", addresses: [kept], sinceMs: 1_000, isAwaited: true },
  ])
  t.like(table.byAddress.get(kept), [{ service: "ns/restored", isAwaited: true }])
})

test("displaced claims are all saved, and the history gets the room that is left", (t) => {
  const table = new RetentionTable(24 * claimMs, () => {})
  const count = 7_000
  const at = (network: number, i: number) => [ip(`10.${network}.${i >> 8}.${i & 255}`)]
  for (const network of [1, 2]) {
    table.setPools(poolsOf({ p: [`10.${network}.0.0/16`] }))
    for (let i = 0; i < count; i++) table.update(service(`team-${i % 100}/application-${i}`), at(network, i), network)
  }
  table.prune(3)
  const stored = formatStoredRecords(table, undefined, [], [])
  const claims = [...parseStoredClaims(stored).values()].flat()
  t.is(claims.filter(({ cause }) => cause === "displaced").length, count)
  t.true(Object.values(stored).join("").length <= maxStoredBytes)
})
