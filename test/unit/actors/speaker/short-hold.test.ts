import test from "ava"
import { listHoldNotes } from "../../../../command/admin/status/bgp.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { node } from "../../../support/announcer/objects.ts"
import { peerNamed } from "../../../support/configuration.ts"
import { sessionReport, speaker } from "../../../support/speaker/harness.ts"

const spec = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }

test("only a BGPPeer without timers and BFD prefers the short hold time, and only if another node has a BGPPeer", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  async function configure(more: Partial<BGPPeerSpec>) {
    const bfdProfiles = [{ name: "bfd", labels: {}, spec: {} }]
    await harness.change((cluster) =>
      cluster.configure({ peers: [peerNamed("router", { ...spec, ...more })], bfdProfiles }),
    )
    return harness.peers()?.[0]
  }
  const plain = await configure({})
  t.true(plain?.prefersShortHold)
  t.is((await configure({ holdTime: "90s" }))?.prefersShortHold, undefined)
  t.is((await configure({ keepaliveTime: "30s" }))?.prefersShortHold, undefined)
  t.like(await configure({ bfdProfile: "bfd" }), { prefersShortHold: undefined, hasBfd: true, session: plain?.session })

  const labels = { bgp: "yes" }
  await harness.change((cluster) => cluster.putNode(node("charlie", { labels })))
  t.like(await configure({ nodeSelectors: [{ matchLabels: labels }] }), {
    prefersShortHold: undefined,
    session: plain?.session,
  })
  await harness.change((cluster) => cluster.putNode(node("alpha", { labels, notReady: "gone" })))
  t.true(harness.peers()?.[0]?.prefersShortHold)
})

test("a refusal is kept for the BGP thread and the next speaker, and the status names it", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  await harness.bgpReport({ kind: "bgp-report", sessions: [sessionReport("router", { shortHold: "refused" })] })
  await harness.pass(10_000)
  t.true(harness.cluster.sessionStateSets.at(-1)?.sessions.get("router")?.refusesShortHold)
  t.deepEqual(listHoldNotes([await harness.status()]), [
    "charlie: BGPPeer router refused a hold time of 9 s, so it is offered 90 s, and keeps a dead node's routes that long",
  ])
  await harness.bgpReport({ kind: "bgp-report", sessions: [] })
  await harness.kill("/speaker/peers")
  t.true(harness.peers()?.[0]?.refusesShortHold)

  const next = await speaker({
    gossip: "off",
    listRefusals: async () => [{ name: "router", session: { address: "10.0.0.254" } }],
  })
  t.teardown(() => next.system.stop())
  const first = next.bgp.flat().find((message) => message.kind === "peers-update")
  t.true(first?.update.header?.[0]?.refusesShortHold)
})

test("a refusal does not count for another BGPPeer at the same address", async (t) => {
  const listRefusals = async () => [{ name: "other-port", session: { address: "10.0.0.254" } }]
  const harness = await speaker({ gossip: "off", listRefusals })
  t.teardown(() => harness.system.stop())
  t.like(harness.peers()?.[0], { name: "router", prefersShortHold: true, refusesShortHold: undefined })
})
