import test from "ava"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { estimatePoolExhaustionMs } from "../../../../command/ui/model/forecast.ts"

const dayMs = 86_400_000

const entry = (days: number, what: "address-assigned" | "address-released", ip: string): SourcedHistoryEntry => ({
  atMs: days * dayMs,
  type: what,
  service: `default/of-${ip}`,
  ips: [ip],
  component: "controller",
  by: "controller-1",
})

const pool = {
  name: "office",
  autoAssign: true,
  notes: [],
  ranges: [
    {
      text: "192.0.2.0/28",
      first: "192.0.2.0",
      length: 16,
      size: 16,
      taken: [1, 2, 3, 4].map((offset) => ({ offset, ip: `192.0.2.${offset}` })),
    },
  ],
}

test("a pool that released one address and assigned three in four days is full after twenty-four", (t) => {
  const past = [
    entry(0, "address-released", "192.0.2.9"),
    entry(1, "address-assigned", "192.0.2.2"),
    entry(2, "address-assigned", "198.51.100.7"),
    entry(3, "address-assigned", "192.0.2.3"),
    entry(3, "address-assigned", "192.0.2.4"),
  ]
  // Usage grew by two in four days, and twelve are free.
  t.is(estimatePoolExhaustionMs(pool, past, 4 * dayMs), 24 * dayMs)
})

test("there is no forecast for a pool that does not grow or for a short history", (t) => {
  t.is(
    estimatePoolExhaustionMs(
      pool,
      [entry(0, "address-assigned", "192.0.2.2"), entry(1, "address-released", "192.0.2.9")],
      4 * dayMs,
    ),
    undefined,
  )
  t.is(estimatePoolExhaustionMs(pool, [entry(0, "address-assigned", "192.0.2.2")], dayMs / 2), undefined)
})
