// The condition of a Service without a BGP session. Runs a speaker and the controller's condition writer.
import test from "ava"
import { reachableCondition } from "../../../../decisions/service-conditions.ts"
import { serviceConditionsActor } from "../../../../actors/service-conditions/service-conditions.ts"
import type { BGPPeerSpec } from "../../../../config/facts.ts"
import { endpoints, node } from "../../../support/announcer/facts.ts"
import { bgpNamed, peerNamed } from "../../../support/configuration.ts"
import { plain, put, sessionReport, speaker } from "../../../support/speaker/harness.ts"

const key = "default/shop"
const refused = "connect ECONNREFUSED 10.0.0.254:179"
const line = `${key} does not answer at 192.0.2.10: the BGP session to router (10.0.0.254) is down, because connections to port 179 are refused`

/** Charlie is one of the nodes that announce `default/shop`, by BGP alone. */
async function cluster(peer: Partial<BGPPeerSpec> = {}) {
  const it = await speaker()
  const { system } = it
  system.spawn({ id: "service-conditions", actor: serviceConditionsActor, config: { api: it.cluster } })
  const router = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254", ...peer }
  await it.change((api) => {
    api.configure({ ...plain, l2Advertisements: [], peers: [peerNamed("router", router)] })
    put(api, "shop", "192.0.2.10")
  })
  await it.members("alpha", "bravo", "charlie")
  const session = (state: "established" | "active") =>
    it.bgpReport({
      kind: "bgp-report",
      sessions: [sessionReport("router", state === "active" ? { state, lastError: refused } : { state })],
    })
  await session("established")
  await it.pass(20_000)
  return {
    ...it,
    session,
    findings: () => it.cluster.serviceReports.findLast(({ nodeName }) => nodeName === "charlie")?.findings ?? [],
    /** The speakers of the other nodes report the same as this one. */
    async othersAgree() {
      const findings = it.cluster.serviceReports.findLast(({ nodeName }) => nodeName === "charlie")?.findings ?? []
      await it.change((api) => {
        for (const nodeName of ["alpha", "bravo"]) api.reportServices({ nodeName, findings })
      })
      await it.pass(5_000)
    },
    condition: () => it.cluster.services.get(key)?.conditions?.[reachableCondition.type],
    events: () =>
      it.cluster.events.filter(({ reason }) => reason === reachableCondition.event).map(({ message }) => message),
  }
}

test("the condition is set when all nodes report no session, and cleared afterwards", async (t) => {
  const it = await cluster()
  t.teardown(() => it.system.stop())
  await it.session("active")
  await it.pass(55_000)
  t.deepEqual(it.findings(), [], "a router may be starting again")
  await it.pass(15_000)
  t.like(it.findings()[0], { service: key, reason: "NoSession", message: line, nodes: 3 })
  t.is(it.condition(), undefined, "other nodes have a session")
  await it.othersAgree()
  t.deepEqual(it.condition(), { status: "False", reason: "NoSession", message: line })

  await it.kill("/speaker/reports")
  await it.pass(40_000)
  t.like(it.condition(), { status: "False" }, "a repeated report gives the same condition")
  await it.othersAgree()
  await it.session("established")
  await it.pass(6_000)
  t.like(it.condition(), { status: "True" }, "one node is enough")
  t.deepEqual(it.events(), [line], "reported once")
})

test("nothing is reported during a router restart, or for a Service that a node announces by ARP", async (t) => {
  const it = await cluster()
  t.teardown(() => it.system.stop())
  for (let i = 0; i < 5; i++) {
    await it.session("active")
    await it.pass(45_000)
    await it.session("established")
    await it.pass(5_000)
  }
  await it.change((api) => api.configure(plain))
  await it.session("active")
  await it.pass(120_000)
  t.deepEqual(it.findings(), [])
})

test("with graceful restart the router keeps the routes for a while", async (t) => {
  const it = await cluster({ enableGracefulRestart: true })
  t.teardown(() => it.system.stop())
  await it.session("active")
  await it.pass(170_000)
  t.deepEqual(it.findings(), [])
  await it.pass(20_000)
  t.is(it.findings().length, 1)
})

test("only announcing nodes count: those that are not excluded and, under policy Local, have an endpoint", async (t) => {
  const it = await cluster()
  t.teardown(() => it.system.stop())
  await it.change((api) => {
    put(api, "shop", "192.0.2.10", { externalTrafficPolicy: "Local" })
    api.putEndpoints({ ...endpoints("alpha", "charlie"), key })
  })
  await it.session("active")
  await it.pass(70_000)
  t.is(it.findings()[0]?.nodes, 2)
  t.is(it.condition(), undefined)
  await it.change((api) =>
    api.putNode(node("alpha", { labels: { "node.kubernetes.io/exclude-from-external-load-balancers": "" } })),
  )
  await it.pass(10_000)
  t.is(it.findings()[0]?.nodes, 1)
  t.like(it.condition(), { status: "False", reason: "NoSession" })
})

test("a node does not count if the advertisement names only peers of other nodes", async (t) => {
  const it = await cluster()
  t.teardown(() => it.system.stop())
  const session = { myASN: 64500, peerASN: 64501 }
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": "charlie" } }]
  const peers = [
    peerNamed("router", { ...session, peerAddress: "10.0.0.254", nodeSelectors }),
    peerNamed("other", { ...session, peerAddress: "10.0.0.253" }),
  ]
  const bgpAdvertisements = [bgpNamed("bgp", { peers: ["router"] })]
  await it.change((api) => api.configure({ ...plain, l2Advertisements: [], bgpAdvertisements, peers }))
  await it.session("active")
  await it.pass(70_000)
  t.is(it.findings()[0]?.nodes, 1)
  t.like(it.condition(), { status: "False", reason: "NoSession" })
})
