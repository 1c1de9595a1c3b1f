// The ConfigMap `troupe-address-retention` and its export. The samples are never written again.
import ava from "ava"
import { formatTenure, parseAddressHistory } from "../../../config/address-history.ts"
import { formatAddressRecords, parseAddressRecords, readBackup } from "../../../config/address-records.ts"
import type { ConfigMapData } from "../../../config/config-map-store.ts"
import { graceMs } from "../../../decisions/allocation/claim.ts"
import { readNote } from "../../../decisions/allocation/note.ts"
import { parseGateways } from "../../../kubernetes/client/watch/parse/cluster.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import type { ApiObject, Service } from "../../../kubernetes/objects.ts"
import { startSimulatedController as start } from "../../support/allocator/simulated.ts"
import { readSample } from "../../support/formats/samples.ts"

const test = ava.serial
const { data } = JSON.parse(readSample("address-records.configmap")) as { data: ConfigMapData }
const lan = { lan: ["198.51.100.1-198.51.100.9"] }

const expected = {
  "default/dns": { addresses: ["198.51.100.3"] },
  "default/old": { addresses: ["198.51.100.2"], releasedAtMs: Date.parse("2027-01-05T05:03:44.277Z") },
  "default/web": { addresses: ["198.51.100.1", "2001:db8:1::"] },
  "shop/cart": { addresses: ["198.51.100.7"], releasedAtMs: Date.parse("2027-01-05T05:03:46.535Z"), isAwaited: true },
}

test("the ConfigMap of version 1 opens whole, and is written back byte for byte", (t) => {
  const { records, ...rest } = parseAddressRecords(data["assignments"] ?? "")
  t.deepEqual<object, object>(Object.fromEntries(records), expected)
  t.deepEqual(rest, { unknown: [], damagedLines: [] })
  t.is(formatAddressRecords(records), data["assignments"] ?? "")
})

test("the displaced Services, the history, a note and the other hosts open whole as they were first written", (t) => {
  const { items } = JSON.parse(readSample("address-claims.json")) as {
    items: [{ data: ConfigMapData }, Service, ApiObject, ApiObject]
  }
  const [{ data: stored }, service, ...states] = items
  const at = (time: string) => Date.parse(`2027-01-05T08:22:${time}Z`)
  t.deepEqual<object, object>(Object.fromEntries(parseAddressRecords(stored["displaced"] ?? "").records), {
    "default/db": { addresses: ["203.0.113.1"], releasedAtMs: at("45.462") },
  })
  t.deepEqual<object, object>(parseAddressHistory(stored["history"] ?? "").tenures, [
    { address: "198.51.100.1", service: "default/old", fromMs: at("21"), untilMs: at("25") },
    { address: "198.51.100.2", service: "default/web", fromMs: at("21") },
    { address: "203.0.113.1", service: "default/db", fromMs: at("22"), untilMs: at("45") },
  ])
  t.is(readNote(parseService({ ...service, status: {} }))?.join(), "198.51.100.2")
  const printer = "0a:c3:f9:8f:d8:fb"
  t.deepEqual(Object.fromEntries(states.flatMap((state) => [...(parseGateways(state)?.otherHosts ?? [])])), {
    "192.0.2.160": printer,
    "192.0.2.161": printer,
    "2001:db8:1::160": printer,
    "192.0.2.1": "api-server",
  })
})

test("the export of version 1 opens whole, also with other line ends and a line twice", (t) => {
  const text = readSample("address-records.txt")
  for (const variant of [text, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\r"), text + text]) {
    const backup = readBackup(variant)
    t.deepEqual<unknown, unknown>(backup.ok && Object.fromEntries(backup.value.records), expected)
  }
})

test("an export with a slip is refused at its line, and what a later release has added is skipped", (t) => {
  const read = (text: string) => {
    const backup = readBackup(text)
    return backup.ok ? [...backup.value.records.keys(), ...backup.value.skippedLines].join() : backup.error
  }
  t.deepEqual(read("a/b 10.0.0.1\n\na/b 10.0.0.2"), {
    line: 3,
    text: "a/b has a different record in line 1. Remove one of the two lines",
  })
  for (const slip of [
    "a/b 10.0.0.1 10.0.0.2",
    "a/b 10.0.0.1 fc00::1",
    "a/b 10.0.0",
    "b 10.0.0.1",
    "a/b 10.0.0.1 awaited:x",
  ])
    t.like(read(`a/a 10.0.0.9\n${slip}`), { line: 2 }, slip)
  t.is(read("a/b 10.0.0.1 pool=lan"), "a/b")
  t.is(read("# version 2\nlease a/c 10.0.0.2\na/b 10.0.0.1"), "a/b,2")
})

test("a controller keeps the keys, lines and fields of a later release, and calls nothing damaged", async (t) => {
  const { store, create, advance, metrics, log } = await start(t, lan)
  const lines = ["ns/web 198.51.100.5 pool=lan", "lease ns/db 198.51.100.6"]
  const history = ["198.51.100.4 ns/a - 2026-01-01T00:00:00Z by=me", "moved ns/a"]
  store.replace({ assignments: `${lines.join("\n")}\n`, history: `${history.join("\n")}\n`, leases: "x" })
  await advance(2_000)
  t.deepEqual([await create("web"), await create("new")], ["198.51.100.5", "198.51.100.1"])
  await advance(2_000)
  t.like(store.stored?.data, { assignments: `${lines.join("\n")}\nns/new 198.51.100.1\n`, leases: "x" })
  for (const line of history) t.true(store.stored?.data["history"]?.split("\n").includes(line), line)
  t.is((await metrics()).retention.errors, 0)
  t.notRegex(JSON.stringify(log.lines), /damaged/)
})

test("a controller reads a later version as far as it can, and does not write over it", async (t) => {
  const { store, create, advance, metrics, log } = await start(t, lan)
  const later = { version: "2", assignments: "ns/web 198.51.100.5\n?\n" }
  store.replace(later)
  await advance(2_000)
  t.is(await create("web"), "198.51.100.5")
  await create("new")
  await advance(60_000)
  t.deepEqual(store.stored?.data, later)
  t.is((await metrics()).retention.errors, 0)
  t.regex(JSON.stringify(log.lines), /a later release has written/)
})

test("displaced Services and the history have keys of their own, so `assignments` has only the lines of version 1", async (t) => {
  const { store, create, pools, advance } = await start(t, lan)
  await create("web")
  pools({ other: ["203.0.113.1/32"] })
  await advance(graceMs + 2_000)
  const history =
    "198.51.100.1 ns/web 2026-01-01T00:00:00Z 2026-01-01T00:00:20Z\n203.0.113.1 ns/web 2026-01-01T00:00:20Z -\n"
  t.deepEqual(store.stored?.data, {
    retention: "1h0m0s",
    assignments: "ns/web 203.0.113.1\n",
    displaced: "ns/web 198.51.100.1 2026-01-01T00:00:20.100Z\n",
    claims:
      /^ns\/web 198.51.100.1 request none:[\da-f]{8}\n$/.exec(store.stored?.data["claims"] ?? "")?.[0] ?? "a line",
    history,
  })
  t.is(parseAddressHistory(history).tenures.map(formatTenure).join(""), history)
})
