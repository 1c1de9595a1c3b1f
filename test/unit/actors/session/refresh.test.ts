import test from "ava"
import type { Ip } from "../../../../protocols/ip.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { startRouter } from "../../../support/session/simulated-router.ts"
import { startSpeaker } from "../../../support/session/system.ts"

test("ROUTE-REFRESH is answered once a second, also if a request overtakes a late timer", async (t) => {
  const sim = simulate(1)
  const address = "10.1.0.1"
  const identity = { asn: 64513, peerAsn: 64512, identifier: address as Ip, holdSeconds: 90 }
  const router = await startRouter(sim.environment("router", { addresses: [address] }), address, identity)
  const node = sim.environment("node", { addresses: ["10.1.0.9"] })
  let lagMs = 0
  const clock = { ...node.clock, monotonicMs: () => node.clock.monotonicMs() + lagMs }
  startSpeaker({ environment: { ...node, clock }, config: {} }).want({
    name: "router",
    session: { myASN: 64512, peerASN: 64513, address, port: 179, holdSeconds: 90 },
    routes: [{ localPref: 0, communities: [], prefixes: ["10.2.0.1/32"] }],
  })
  await sim.runFor(10_000)
  const before = router.updates()
  const countAnswersAfter = async (requests: number, ms: number) => {
    for (let i = 0; i < requests; i++) router.send({ kind: "route-refresh", afi: 1, safi: 1, subtype: 0 })
    await sim.runFor(ms)
    return router.updates() - before
  }

  t.is(await countAnswersAfter(3, 900), 1)
  t.is(await countAnswersAfter(0, 200), 2, "the requests that had to wait share one answer")
  t.is(await countAnswersAfter(1, 100), 2)
  lagMs = 1_000
  t.is(await countAnswersAfter(1, 5_000), 3)
})
