// Counts the work that a change causes: decisions, and the bytes sent to threads and to `troupe status`.
import { serialize } from "node:v8"
import test from "ava"
import { node } from "../../../support/announcer/objects.ts"
import { put, type Speaker, speaker } from "../../../support/speaker/harness.ts"
import {
  dualStack,
  endpointsOn,
  families,
  fastFailover,
  nodeNames,
  troupeMember,
} from "../../../support/speaker/large-cluster.ts"

async function started(services: number, nodes: number): Promise<Speaker> {
  const harness = await speaker({
    livenessConfig: fastFailover,
    before(cluster) {
      for (const name of nodeNames(nodes)) cluster.putNode(node(name))
      cluster.configure(dualStack)
      for (let i = 0; i < services; i++) put(cluster, `s${i}`, families.IPv4(i))
    },
  })
  await harness.layer2Report({})
  await harness.members(...nodeNames(nodes).map((name) => troupeMember(name)))
  await harness.pass(1000)
  return harness
}

async function workOf(speaker: Speaker, change: () => Promise<void>) {
  const decisions = async () => (await speaker.metrics()).deciding?.results.success ?? Number.NaN
  const bytes = () =>
    [...speaker.layer2.flat(), ...speaker.bgp.flat()].reduce((sum, message) => sum + serialize(message).length, 0)
  const [decisionsBefore, bytesBefore] = [await decisions(), bytes()]
  await change()
  return { decisions: (await decisions()) - decisionsBefore, bytes: bytes() - bytesBefore }
}

test("one more Service costs the same among 10 and among 1,000", async (t) => {
  for (const services of [10, 1000]) {
    const speaker = await started(services, 3)
    const { decisions, bytes } = await workOf(speaker, () =>
      speaker.change((cluster) => {
        cluster.putEndpoints(endpointsOn("more", ["charlie"]))
        put(cluster, "more", families.IPv6(0), { externalTrafficPolicy: "Local" })
      }),
    )
    t.true(speaker.addresses()?.includes(families.IPv6(0)))
    t.is(decisions, 1)
    t.true(bytes < 600, `${bytes} bytes`)
  }
})

test("a change that no rule reads causes no decision", async (t) => {
  const speaker = await started(50, 20)
  const work = await workOf(speaker, async () => {
    await speaker.change((cluster) => cluster.putNode(node("alpha", { labels: { team: "a" } })))
    await speaker.change((cluster) =>
      cluster.putNode(
        node("bravo", { taints: [{ key: "node.kubernetes.io/unschedulable", value: "", effect: "NoSchedule" }] }),
      ),
    )
    await speaker.change((cluster) => cluster.putNode(node("without-speaker")))
    await speaker.layer2Report({ interfaces: ["eth0", "pod1"] })
  })
  t.deepEqual(work, { decisions: 0, bytes: 0 })
})

test("a node that fails or returns affects only the Services for which it ranks high", async (t) => {
  const speaker = await started(300, 100)
  for (const state of ["dead", "alive"] as const) {
    const members = nodeNames(100).map((name) => troupeMember(name, name === "alpha" ? state : "alive"))
    const { decisions } = await workOf(speaker, () => speaker.members(...members))
    t.true(decisions > 0 && decisions < 30, `${decisions} decisions`)
  }
})

test("a summary of the status has the same verdicts, or the same announcements", async (t) => {
  const speaker = await started(12, 3)
  const { services } = await speaker.status()
  t.like(await speaker.status({ services: "verdicts" }), {
    services: [],
    verdicts: services.map(({ key, verdict }) => ({ key, verdict })),
  })

  const { own = [], others = [] } = Object.groupBy(services, ({ layer2 }) => (layer2.announced ? "own" : "others"))
  t.true(own.length > 0 && others.length > 0)
  const summary = await speaker.status({ services: "layer2" })
  t.deepEqual([summary.services, summary.routed], [own, others.map(({ key }) => key)])
})

test("each page of the status is below 100 KB with 1,000 speakers, and the pages list each Service once", async (t) => {
  const speaker = await started(100, 1000)
  const keys: string[] = []
  for (let from: string | undefined = ""; from !== undefined;) {
    const page = await speaker.status({ continue: from })
    t.true(JSON.stringify(page).length < 100_000)
    keys.push(...page.services.map(({ key }) => key))
    from = page.continue
  }
  t.deepEqual(keys, [...speaker.cluster.services.keys()].sort())
  const summary = await speaker.status({ services: "none" })
  t.is(summary.services.length, 0)
  t.like(summary, { counts: { services: 100, bgp: 100 }, gossip: { omitted: { members: 936, alive: 936 } } })
})
