import test from "ava"
import type { BgpSessionReport } from "../../../../actors/session/messages.ts"
import { peerNamed } from "../../../support/configuration.ts"
import { plain, put, sessionReport as report, speaker } from "../../../support/speaker/harness.ts"

test("session objects show up and down within a second and connection attempts every ten, and survive a thread restart", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  await harness.change((cluster) => put(cluster, "web", "192.0.2.1"))
  const sets = harness.cluster.sessionStateSets
  const written = () => [...(sets.at(-1)?.sessions ?? [])].map(([name, { bgpStatus }]) => `${name} ${bgpStatus}`).join()
  const sendReport = (...sessions: readonly BgpSessionReport[]) => harness.bgpReport({ kind: "bgp-report", sessions })
  await harness.pass(1_000)
  t.is(written(), "router Idle")
  t.is(sets.at(-1)?.nodeName, "charlie")

  await sendReport(report("router", { state: "connect" }))
  await harness.pass(9_000)
  t.is(sets.length, 1, "not yet")
  await sendReport(report("router", { state: "active", lastError: "refused" }))
  await harness.pass(1_000)
  t.deepEqual(sets.at(-1)?.sessions.get("router"), {
    peer: "10.0.0.254",
    bgpStatus: "Active",
    bfdStatus: "N/A",
    lastError: "refused",
  })
  t.is(sets.length, 2)

  await sendReport(report("router", { state: "established", sinceMs: 5_000, prefixesSent: 1 }))
  await harness.pass(1_000)
  t.like(sets.at(-1)?.sessions.get("router"), { bgpStatus: "Established", establishedSinceMs: 5_000 })
  for (let prefixesSent = 2; prefixesSent < 50; prefixesSent++) {
    await sendReport(report("router", { state: "established", sinceMs: 5_000, prefixesSent }))
  }
  await harness.pass(30_000)
  t.is(sets.length, 3, "prefixes are not in it")

  await sendReport()
  await harness.pass(2_000)
  t.is(written(), "router Idle", "wanted, and nothing known of it")
  await harness.change((cluster) =>
    cluster.configure({
      ...plain,
      peers: [peerNamed("other", { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.253" })],
    }),
  )
  await harness.pass(2_000)
  t.is(written(), "other Idle")
})

test("a peer is awaited until its session has sent every route that it can carry", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  const listAwaited = async (more?: Partial<BgpSessionReport>) => {
    const sessions = more === undefined ? [] : [report("router", { prefixesDesired: 2, ...more })]
    await harness.bgpReport({ kind: "bgp-report", sessions })
    return (await harness.status()).awaitedPeers
  }
  await harness.change((cluster) => put(cluster, "web", "192.0.2.1"))
  t.deepEqual(await listAwaited(), ["router"], "the BGP thread has not reported it yet")
  t.deepEqual(await listAwaited({ state: "connect", prefixesDesired: 0 }), ["router"])
  t.deepEqual(await listAwaited({ state: "established", prefixesSent: 1 }), ["router"])
  t.deepEqual(await listAwaited({ state: "established", prefixesSent: 2 }), [])
  t.deepEqual(await listAwaited({ state: "established", prefixesSent: 1, prefixesRefused: 1 }), [])
})
