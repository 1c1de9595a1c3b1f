import test from "ava"
import { describeSessions, listHoldNotes, listSessionViews } from "../../../../command/admin/status/bgp.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import type { HoldCause } from "../../../../protocols/bgp/short-hold.ts"
import { node } from "../../../support/announcer/objects.ts"
import { peerNamed } from "../../../support/configuration.ts"
import { sessionReport, speaker } from "../../../support/speaker/harness.ts"

const spec = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }
const agreed = {
  peerASN: 64501,
  peerRouterId: "10.0.0.254",
  keepaliveSeconds: 1,
  families: ["ipv4"],
  fourOctetAs: true,
  extendedMessage: false,
  extendedNextHop: false,
  routeRefresh: "no",
  gracefulRestart: false,
} as const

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

test("the status gives each session's hold time with its cause, and a refusal gets a note", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  async function show(holdSeconds: number, holdCause: HoldCause) {
    const negotiated = { ...agreed, holdSeconds, holdCause }
    await harness.bgpReport({ kind: "bgp-report", sessions: [sessionReport("router", { negotiated })] })
    const status = await harness.status()
    return [describeSessions(listSessionViews(status), 0).split("  ").at(-1), ...listHoldNotes([status])]
  }
  t.deepEqual(await show(9, "router"), ["9s (set by the router)"])
  t.deepEqual(await show(90, "unforgiving"), ["90s (the router may recover slowly)"])
  t.deepEqual(await show(90, "refused"), [
    "90s (the router refused 9s)",
    "charlie: BGPPeer router refused a hold time of 9 s, so it is offered 90 s, and keeps a dead node's routes that long",
  ])
})
