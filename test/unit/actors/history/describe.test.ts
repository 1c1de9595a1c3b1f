import test from "ava"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { historyActor, historyRef } from "../../../../actors/history/history.ts"
import type { HistoryCommand, HistoryPage } from "../../../../actors/history/messages.ts"
import { describeEntry } from "../../../../actors/history/describe.ts"
import { buildLayer2Entry } from "../../../../actors/history/layer2.ts"
import type { BgpSessionReport } from "../../../../actors/session/messages.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { poolNamed } from "../../../support/configuration.ts"
import { plain, put, speaker } from "../../../support/speaker/harness.ts"

const session: BgpSessionReport = {
  name: "router",
  address: "10.0.0.254",
  port: 179,
  myASN: 64500,
  peerASN: 64501,
  state: "established",
  sinceMs: 1_700_000_010_000,
  prefixesDesired: 1,
  prefixesSent: 1,
  updatesSent: 1,
  ups: 1,
  downs: 0,
  transport: { remote: { address: "10.0.0.254", port: 179 }, authentication: "none" },
}

test("a speaker's events are described in order", async (t) => {
  const it = await speaker({ history: historyRef })
  it.system.spawn({
    id: "history",
    actor: historyActor,
    config: { maxEntries: 100 },
  })
  await it.members("alpha", "bravo", "charlie")
  await it.pass(2000)
  const describeAll = async (): Promise<readonly string[]> => {
    const reply = it.system.ask<HistoryCommand, HistoryPage>(
      historyRef,
      (replyTo) => ({ kind: "read", query: { subjects: [] }, waitMs: 0, replyTo }),
      1000,
    )
    await it.quiet()
    const page = await reply
    if (!page.ok) throw new Error(page.error.kind)
    return page.value.lines.map((line) => describeEntry(JSON.parse(line) as HistoryEntry, "charlie"))
  }

  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  await it.bgpReport({ kind: "bgp-report", sessions: [session] })
  await it.change((cluster) =>
    cluster.configure({ ...plain, pools: [...plain.pools, poolNamed("twice", { addresses: ["192.0.2.0/28"] })] }),
  )
  await it.bgpReport({
    kind: "bgp-report",
    sessions: [{ ...session, state: "idle", sinceMs: 1_700_000_020_000, lastError: "hold timer expired" }],
  })
  await it.change((cluster) => cluster.deleteService("default/web"))
  t.deepEqual(await describeAll(), [
    "charlie advertises 192.0.2.1 for default/web over BGP: 192.0.2.1/32 through bgp",
    "charlie wants a BGP session to router (10.0.0.254)",
    "charlie establishes a BGP session to router (10.0.0.254)",
    'charlie rejects a new configuration and keeps the last valid one: configuration error: CIDR "192.0.2.0/28" in pool "twice" overlaps with already defined CIDR "192.0.2.0/24"',
    "charlie loses the BGP session to router (10.0.0.254): hold timer expired",
    "charlie withdraws 192.0.2.1 for default/web from BGP: the Service does not exist",
  ])
  await it.system.stop()
})

test("the interface of a layer 2 event is shown in parentheses", (t) => {
  const mac = "02:00:00:00:00:01"
  const event = { kind: "yielded", ip: "192.0.2.10" as Ip, to: "bravo", mac } as const
  const entry = buildLayer2Entry({ kind: "layer2-event", atMs: 0, interface: "eth0", mac, event })
  t.is(entry && describeEntry(entry, "alpha"), "alpha yields 192.0.2.10 to bravo (on interface eth0)")
})
