import test from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import { hashName } from "../../../../cluster/node-meta.ts"
import type { ParsedNode } from "../../../../config/objects.ts"
import { decideBgp } from "../../../../decisions/announcement/bgp.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { decideLayer2, findLayer2Leader } from "../../../../decisions/announcement/layer2.ts"
import { judgeNode } from "../../../../decisions/announcement/fitness.ts"
import { parseNode } from "../../../../kubernetes/client/watch/parse/cluster.ts"
import { bgp, endpoints, ip, l2, node, pool, service, view } from "../../../support/announcer/objects.ts"

const condition = (type: string, status: string, message = "") => ({
  status: { conditions: [{ type, status, message }] },
})
const taint = (key: string) => ({ spec: { taints: [{ key, effect: "NoSchedule" }] } })
const cordon = "node.kubernetes.io/unschedulable"

test("a Node's conditions, taints and deletion make it the last resort", (t) => {
  for (const [object, reason, lastResortTaints] of [
    [condition("Ready", "False", "[PLEG is not healthy, node is shutting down]"), "shutting-down"],
    [condition("GracefulNodeShutdownInProgress", "True"), "shutting-down"],
    [condition("DrainInProgress", "True"), "maintenance"],
    [condition("Drained", "False"), undefined],
    [condition("Ready", "False", "container runtime is down"), undefined],
    [condition("Ready", "Unknown", "node is shutting down"), undefined],
    [{ metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } }, "deleting"],
    [taint("ToBeDeletedByClusterAutoscaler"), "tainted"],
    [taint(cordon), undefined],
    [taint(cordon), "tainted", [cordon]],
  ] as const) {
    const nodes = new Map([["a", parseNode(object)]])
    t.is(
      judgeNode(view({ nodes, ...(lastResortTaints && { lastResortTaints }) }), "a")[0],
      reason,
      JSON.stringify(object),
    )
  }
})

const mark = (...names: readonly string[]): Partial<ClusterView> => {
  const over: Partial<ParsedNode> = { departure: "shutting-down" }
  return {
    nodes: new Map(["alpha", "bravo", "charlie"].map((name) => [name, node(name, names.includes(name) ? over : {})])),
  }
}
const lacking = (...names: readonly string[]) => ({
  missingInterfaces: new Map(names.map((name) => [name, [hashName("eth1")]])),
})

for (const address of [ip("192.0.2.10"), ip("2001:db8::10")]) {
  const elect = (around: Partial<ClusterView>, advertisement = l2(), podsOn?: string) => {
    const local = service({ externalTrafficPolicy: podsOn === undefined ? "Cluster" : "Local" })
    return findLayer2Leader(decideLayer2(local, [address], [advertisement], endpoints(podsOn ?? "alpha"), view(around)))
  }
  const first = elect({}) ?? ""

  test(`${address}: a last-resort node leads only if no other can`, (t) => {
    t.not(elect(mark(first)), first)
    t.not(elect(mark(first), l2({ scores: new Map([[first, 100]]) })), first, "even if it is preferred")
    t.is(elect(mark("alpha", "bravo", "charlie")), first)
    t.is(elect(mark(first), l2(), first), first, "it has the only Pod of a Local Service")
    t.is(elect({ ...mark(first), isMixedRing: true }), first)
  })

  test(`${address}: what a speaker reports counts only with gossip`, (t) => {
    const lastResort = new Map([[first, "warming-up" as const]])
    t.not(elect({ lastResort }), first)
    t.is(elect({ lastResort, speakers: "off" }), first)
  })

  test(`${address}: a node without the interface ranks after other last-resort nodes, and only for that Service`, (t) => {
    const others = ["alpha", "bravo", "charlie"].filter((name) => name !== first)
    t.not(elect({ ...mark(...others), ...lacking(first) }, l2({ interfaces: ["eth1"] })), first)
    t.is(elect(lacking(first), l2({ interfaces: ["eth0", "eth1"] })), first)
    t.is(elect(lacking(first)), first)
  })
}

test("a hold-down leaves the routes as they are", (t) => {
  const decide = (around: Partial<ClusterView>) =>
    decideBgp(service(), [ip("192.0.2.10")], pool({ bgpAdvertisements: [bgp()] }), endpoints("alpha"), view(around))
  t.deepEqual(decide({ lastResort: new Map([["charlie", "hold-down"]]) }), decide({}))
  t.notDeepEqual(decide({ lastResort: new Map([["charlie", "warming-up"]]) }), decide({}))
})

test("a last-resort node keeps its routes, with the lowest preference for eBGP and iBGP", (t) => {
  const advertisement = bgp({ localPref: 50, communities: ["65000:1"], prepend: 1 })
  const addresses = [ip("192.0.2.10"), ip("2001:db8::10")]
  const { decision } = decideBgp(
    service(),
    addresses,
    pool({ bgpAdvertisements: [advertisement] }),
    endpoints("alpha"),
    view(mark("charlie")),
  )
  const lowest = { localPref: 0, communities: ["65000:1", "65535:0"], med: 2 ** 32 - 2, prepend: 4 }
  t.deepEqual(decision, {
    kind: "announce",
    routes: ["192.0.2.10/32", "2001:db8::10/128"].map((prefix) => ({ ...lowest, prefix, peers: [] })),
  })
  const session = { myASN: 64500, peerASN: 64500, address: "10.0.0.1", port: 179, holdSeconds: 90 }
  const { configuration } = buildFrrConfiguration([
    { name: "tor", session, routes: [{ ...lowest, prefixes: ["192.0.2.10/32"] }] },
  ])
  t.is(configuration.routers[0]?.neighbors[0]?.routes[0]?.localPref, 1, "FRR would turn 0 into 100")
})

test("a last-resort node has a longer AS path than a backup site with many prepends", (t) => {
  const bgpAdvertisements = [bgp(), bgp({ name: "backup", nodes: new Set(["alpha"]), prepend: 5 })]
  const { decision } = decideBgp(
    service(),
    [ip("192.0.2.10")],
    pool({ bgpAdvertisements }),
    endpoints("alpha"),
    view(mark("charlie")),
  )
  t.like(decision, { routes: [{ prepend: 8 }] })
})
