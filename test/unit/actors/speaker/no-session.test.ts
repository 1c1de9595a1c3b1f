// The condition of a Service without a BGP session. Runs a speaker and the controller's condition writer.
import test from "ava"
import { reachableCondition } from "../../../../decisions/service-conditions.ts"
import { serviceConditionsActor } from "../../../../actors/service-conditions/service-conditions.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { endpoints, node } from "../../../support/announcer/objects.ts"
import { bgpNamed, peerNamed } from "../../../support/configuration.ts"
import { plain, put, sessionReport, speaker } from "../../../support/speaker/harness.ts"

const key = "default/shop"
const line = `${key} does not answer at 192.0.2.10: the BGP session to router (10.0.0.254) is down, because connections to port 179 are refused`

/** Charlie is one of the nodes that announce `default/shop`, by BGP alone. */
async function cluster(peer: Partial<BGPPeerSpec> = {}) {
  const harness = await speaker()
  const { system } = harness
  system.spawn({ id: "service-conditions", actor: serviceConditionsActor, config: { api: harness.cluster } })
  const router = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254", ...peer }
  await harness.change((api) => {
    api.configure({ ...plain, l2Advertisements: [], peers: [peerNamed("router", router)] })
    put(api, "shop", "192.0.2.10")
  })
  await harness.members("alpha", "bravo", "charlie")

  const session = (state: "established" | "active") =>
    harness.bgpReport({
      kind: "bgp-report",
      sessions: [sessionReport("router", state === "active" ? { state, failure: { kind: "refused" } } : { state })],
    })
  await session("established")
  await harness.pass(20_000)

  return {
    ...harness,
    session,
    findings: () => harness.cluster.serviceReports.findLast(({ nodeName }) => nodeName === "charlie")?.findings ?? [],
    /** The speakers of the other nodes report the same as this one. */
    async othersAgree() {
      const findings = harness.cluster.serviceReports.findLast(({ nodeName }) => nodeName === "charlie")?.findings ?? []
      await harness.change((api) => {
        for (const nodeName of ["alpha", "bravo"]) api.reportServices({ nodeName, findings })
      })
      await harness.pass(5_000)
    },
    condition: () => harness.cluster.services.get(key)?.conditions?.[reachableCondition.type],
    events: () =>
      harness.cluster.events.filter(({ reason }) => reason === reachableCondition.event).map(({ message }) => message),
  }
}

test("the condition is set when all nodes report no session, and cleared afterwards", async (t) => {
  const speaker = await cluster()
  t.teardown(() => speaker.system.stop())
  await speaker.session("active")
  await speaker.pass(55_000)
  t.deepEqual(speaker.findings(), [], "a router may be starting again")
  await speaker.pass(15_000)
  t.like(speaker.findings()[0], { service: key, reason: "NoSession", message: line, nodes: 3 })
  t.is(speaker.condition(), undefined, "other nodes have a session")
  await speaker.othersAgree()
  t.deepEqual(speaker.condition(), { status: "False", reason: "NoSession", message: line })

  await speaker.kill("/speaker/reports")
  await speaker.pass(40_000)
  t.like(speaker.condition(), { status: "False" }, "a repeated report gives the same condition")
  await speaker.othersAgree()
  await speaker.session("established")
  await speaker.pass(6_000)
  t.like(speaker.condition(), { status: "True" }, "one node is enough")
  t.deepEqual(speaker.events(), [line], "reported once")
})

test("nothing is reported during a router restart, or for a Service that a node announces by ARP", async (t) => {
  const speaker = await cluster()
  t.teardown(() => speaker.system.stop())
  for (let i = 0; i < 5; i++) {
    await speaker.session("active")
    await speaker.pass(45_000)
    await speaker.session("established")
    await speaker.pass(5_000)
  }
  await speaker.change((api) => api.configure(plain))
  await speaker.session("active")
  await speaker.pass(120_000)
  t.deepEqual(speaker.findings(), [])
})

test("with graceful restart the router keeps the routes for a while", async (t) => {
  const speaker = await cluster({ enableGracefulRestart: true })
  t.teardown(() => speaker.system.stop())
  await speaker.session("active")
  await speaker.pass(170_000)
  t.deepEqual(speaker.findings(), [])
  await speaker.pass(20_000)
  t.is(speaker.findings().length, 1)
})

test("only announcing nodes count: those that are not excluded and, under policy Local, have an endpoint", async (t) => {
  const speaker = await cluster()
  t.teardown(() => speaker.system.stop())
  await speaker.change((api) => {
    put(api, "shop", "192.0.2.10", { externalTrafficPolicy: "Local" })
    api.putEndpoints({ ...endpoints("alpha", "charlie"), key })
  })
  await speaker.session("active")
  await speaker.pass(70_000)
  t.is(speaker.findings()[0]?.nodes, 2)
  t.is(speaker.condition(), undefined)
  await speaker.change((api) =>
    api.putNode(node("alpha", { labels: { "node.kubernetes.io/exclude-from-external-load-balancers": "" } })),
  )
  await speaker.pass(10_000)
  t.is(speaker.findings()[0]?.nodes, 1)
  t.like(speaker.condition(), { status: "False", reason: "NoSession" })
})

test("a node does not count if the advertisement names only peers of other nodes", async (t) => {
  const speaker = await cluster()
  t.teardown(() => speaker.system.stop())
  const session = { myASN: 64500, peerASN: 64501 }
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": "charlie" } }]
  const peers = [
    peerNamed("router", { ...session, peerAddress: "10.0.0.254", nodeSelectors }),
    peerNamed("other", { ...session, peerAddress: "10.0.0.253" }),
  ]
  const bgpAdvertisements = [bgpNamed("bgp", { peers: ["router"] })]
  await speaker.change((api) => api.configure({ ...plain, l2Advertisements: [], bgpAdvertisements, peers }))
  await speaker.session("active")
  await speaker.pass(70_000)
  t.is(speaker.findings()[0]?.nodes, 1)
  t.like(speaker.condition(), { status: "False", reason: "NoSession" })
})
