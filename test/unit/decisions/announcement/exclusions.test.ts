// Which nodes take part in a layer 2 election, and on which interfaces the leader answers.
import test from "ava"
import { hashName } from "../../../../cluster/node-meta.ts"
import type { ParsedNode } from "../../../../config/objects.ts"
import type { L2Advertisement } from "../../../../config/snapshot.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { describeLayer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import { decideLayer2, findLayer2Leader, isOnlyDrained } from "../../../../decisions/announcement/layer2.ts"
import { hasDrainingTaint } from "../../../../decisions/announcement/fitness.ts"
import { buildElectionMeta } from "../../../../decisions/announcement/policies.ts"
import { emptySpreadAssignment } from "../../../../decisions/announcement/spread.ts"
import { endpoints, ip, l2, node, service, view } from "../../../support/announcer/objects.ts"

/** By the hash: charlie, bravo, alpha. This node is charlie. */
const address = ip("192.0.2.10")
const names = ["alpha", "bravo", "charlie"]

const decide = (around: Partial<ClusterView>, ...advertisements: readonly L2Advertisement[]) =>
  decideLayer2(
    service(),
    [address],
    advertisements.length > 0 ? advertisements : [l2()],
    endpoints("alpha"),
    view(around),
  )
const elect = (...input: Parameters<typeof decide>) => findLayer2Leader(decide(...input))
const explain = (...input: Parameters<typeof decide>) =>
  decide(...input)
    .reasons.map(describeLayer2Reason)
    .join("\n")
const charlie = (over: Partial<ParsedNode>) => ({
  nodes: new Map(names.map((name) => [name, node(name, name === "charlie" ? over : {})])),
})
const tainted = (key: string) => ({ taints: [{ key, value: "", effect: "NoSchedule" }] })

test("a speaker whose Node has not arrived yet is elected by all, so that only one node answers", (t) => {
  const nodes = new Map([["alpha", node("alpha")]])
  t.is(elect({ nodes, nodeName: "alpha" }), "charlie")
  t.is(elect({ nodes, speakers: new Set(["alpha"]) }), "charlie", "before gossip lists it")
})

test("beside MetalLB, a node's own address goes to the node that MetalLB elects", (t) => {
  const advertisement = l2({ nodeAddresses: new Map([[address, "alpha"]]) })
  t.is(elect({}, advertisement), "alpha")
  t.is(elect({ isMixedRing: true }, advertisement), "charlie")
})

for (const key of ["troupe.dev/drain", "node.kubernetes.io/out-of-service"])
  test(`with the taint ${key}, an address does not go to a MetalLB speaker that would never take it`, (t) => {
    t.true(hasDrainingTaint(node("charlie", tainted(key))))
    t.is(elect({ ...charlie(tainted(key)), withoutDrainSupport: new Set(["bravo"]) }), "alpha")
  })

test("a MetalLB speaker keeps the address of a node that MetalLB has given up too", (t) => {
  const mixed = { nodeName: "alpha", withoutDrainSupport: new Set(["bravo"]) }
  t.is(elect({ ...mixed, speakers: new Set(["alpha", "bravo"]) }), "bravo")
  t.is(elect({ ...mixed, ...charlie({ networkUnavailable: true }) }), "bravo")
  const elsewhere = l2({ nodes: new Set(["alpha", "bravo"]) })
  t.is(elect({ ...mixed, drained: new Set(["charlie"]) }, elsewhere), "bravo", "drained, but not selected either")
})

test("a drained node that keeps an address is not also explained as excluded", (t) => {
  const text = explain({ drained: new Set(["charlie"]), withoutDrainSupport: new Set(["alpha", "bravo"]) })
  t.regex(text, /charlie keeps announcing/)
  t.notRegex(text, /charlie is not eligible/)
})

test("a drain is blamed for an unanswered address only if the node would otherwise be eligible", (t) => {
  const isBlamed = (around: Partial<ClusterView>) => isOnlyDrained(decide(around), "charlie")
  t.true(isBlamed({ drained: new Set(["charlie"]) }))
  t.false(isBlamed({ drained: new Set(["bravo"]) }))
  t.false(isBlamed(charlie({ networkUnavailable: true })))
  const owned = l2({ nodeAddresses: new Map([[address, "alpha"]]) })
  t.false(isOnlyDrained(decide({ drained: new Set(["charlie"]) }, owned), "charlie"))
})

test("an interface that only other nodes use does not keep an address on a node that lacks its own", (t) => {
  const missingInterfaces = new Map([["charlie", [hashName("eth1")]]])
  const others = l2({ name: "others", nodes: new Set(["alpha", "bravo"]), interfaces: ["eth0"] })
  t.is(elect({ missingInterfaces }, l2({ interfaces: ["eth1"] }), others), "bravo")
})

test("under subnet-aware, the leader answers only on the interface that is in the subnet", (t) => {
  const list = [{ interface: hashName("eth1"), prefix: "192.0.2.0/24" }]
  const metas = new Map([["charlie", { version: 1, macs: [], subnets: { complete: true, list } }]])
  const on = (name: string) => l2({ name, interfaces: [name], election: ["subnet-aware"] })
  t.regex(
    explain({ election: buildElectionMeta(metas, emptySpreadAssignment) }, on("eth0"), on("eth1")),
    /on the interfaces eth1$/,
  )
})

test("an address without spread does not follow a place that is left from it", (t) => {
  const election = buildElectionMeta(new Map(), { orders: new Map([[address, ["alpha"]]]), shares: new Map() })
  t.is(elect({ election }, l2({ election: ["spread"] })), "alpha")
  t.is(elect({ election }, l2({ election: ["spread"] }), l2({ name: "other" })), "charlie")
})
