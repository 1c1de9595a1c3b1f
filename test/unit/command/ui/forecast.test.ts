import test from "ava"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { estimateExhaustionMs } from "../../../../command/ui/model/forecast.ts"

const dayMs = 86_400_000

const entry = (days: number, what: "assigned" | "released", ip: string, name = ip): SourcedHistoryEntry => ({
  atMs: days * dayMs,
  type: `address-${what}`,
  service: `default/${name}`,
  ips: [ip],
  component: "controller",
  by: "controller-1",
})

/** Each of the addresses .1 to .4 has a Service that is named after it. */
function estimateDays(entries: readonly SourcedHistoryEntry[], { days = 4, free = 12, sharers = [] as string[] } = {}) {
  const taken = [1, 2, 3, 4].map((offset) => ({ offset, ip: `192.0.2.${offset}` }))
  const ranges = [{ text: "192.0.2.0/28", first: "192.0.2.0", length: 16, size: 16, taken }]
  const usage = [
    { family: "IPv4", size: 16, assigned: 4, free, reserved: 0, awaited: 0, retained: 0, excluded: 0 },
  ] as const
  const services = [...taken.map(({ ip }) => [ip, ip]), ...sharers.map((name) => [name, "192.0.2.1"])].map(
    ([name, ip = ""]) => ({ key: `default/${name}`, addresses: [ip], layer2: [], bgp: [] }),
  )
  const pools = [{ name: "office", autoAssign: true, notes: [], ranges, usage }]
  const { office } = estimateExhaustionMs({ pools, services, atMs: days * dayMs }, entries)
  return office && office / dayMs
}

const growing = [
  entry(0, "released", "192.0.2.9"),
  entry(1, "assigned", "192.0.2.2"),
  entry(2, "assigned", "198.51.100.7"),
  entry(3, "assigned", "192.0.2.3"),
  entry(3, "assigned", "192.0.2.4"),
]

test("a pool that released one address and assigned three in four days is full after twenty-four", (t) => {
  // Usage grew by two in four days, and twelve are free.
  t.is(estimateDays(growing), 24)
})

test("Services that join an address take no further one", (t) => {
  const sharers = ["dns", "ntp"]
  t.is(estimateDays([...growing, ...sharers.map((name) => entry(3, "assigned", "192.0.2.1", name))], { sharers }), 24)
})

test("there is no forecast for a pool that does not grow, for a short history, or for a /64", (t) => {
  t.is(estimateDays([entry(0, "assigned", "192.0.2.2"), entry(1, "released", "192.0.2.9")]), undefined)
  t.is(estimateDays([entry(0, "assigned", "192.0.2.2")], { days: 0.5 }), undefined)
  t.is(estimateDays(growing, { free: 2 ** 64 }), undefined)
})
