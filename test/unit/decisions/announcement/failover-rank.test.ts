// Whom a node waits for before it takes an address over, and when it keeps answering for a successor.
import test from "ava"
import type { L2Advertisement } from "../../../../config/snapshot.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { computeFailoverRank } from "../../../../decisions/announcement/failover-rank.ts"
import { findSuccessor } from "../../../../decisions/announcement/layer2.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { endpoints, ip, l2, node, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"

const address = ip("192.0.2.10")
const hosts = Array.from({ length: 24 }, (_, i) => `node-${i}`)
const names = rankCandidates(hosts, address, () => 0).map(({ node }) => node)
const [first = "", second = "", third = ""] = names
const nodes = new Map(names.map((name) => [name, node(name)]))
const all = l2({ nodes: new Set(names) })

function decide(
  position: number,
  around: Partial<ClusterView> = {},
  advertisements: readonly L2Advertisement[] = [all],
) {
  const nodeName = names[position] ?? ""
  const configuration = snapshot(pool({ l2Advertisements: advertisements }))
  const cluster = view({ nodeName, nodes, speakers: new Set(names), snapshot: configuration, ...around })
  const { decision } = decideService(service(), endpoints(first), cluster)
  if (decision.kind !== "considered") throw new Error("The Service has no pool.")
  const rank = computeFailoverRank(service(), decision, advertisements, endpoints(first), cluster)
  return { rank, successor: findSuccessor(decision.layer2, nodeName) }
}

test("a standby waits for the nodes ahead, and a node far behind does not take over on its short list", (t) => {
  t.deepEqual(decide(4).rank, { ips: [address], interfaces: "all", ahead: names.slice(0, 4) })
  t.like(decide(20).rank, { ahead: names.slice(0, 5), isDistant: true })
})

test("a standby waits for up to 16 nodes that gossip has given up, because they may still answer", (t) => {
  t.deepEqual(decide(21, { speakers: new Set(names.slice(20)) }).rank?.ahead, [...names.slice(0, 16), names[20]])
})

test("a node takes over even before gossip lists its own speaker, and waits for no Node without one", (t) => {
  const speakers = new Set([second, ...names.slice(4)])
  t.deepEqual(decide(3, { speakers: speakers.difference(new Set([second])), speakerNodes: speakers }).rank?.ahead, [
    second,
  ])
})

test("without gossip, no node takes over on its own", (t) => {
  t.is(decide(1, { speakers: "off" }).rank, undefined)
})

test("a standby knows on which interfaces the leader answers, so that silence on another does not count", (t) => {
  const leaders = l2({ name: "leaders", nodes: new Set([first]), interfaces: ["eth1"] })
  t.deepEqual(decide(2, {}, [leaders, l2({ nodes: new Set([second, third]) })]).rank?.interfacesOf, {
    [first]: ["eth1"],
  })
})

test("a drained or outranked node answers until its successor does", (t) => {
  const { rank, successor } = decide(0, { drained: new Set([first]) })
  t.is(successor, second)
  t.like(rank, { isExcluded: true, ahead: names.slice(1, 6) })
  t.is(decide(1, { drained: new Set([third]) }).successor, first)
  t.is(decide(0).successor, undefined)
})

test("a node that cannot serve an address stops answering at once", (t) => {
  const none = { rank: undefined, successor: undefined }
  const outOfService = { taints: [{ key: "node.kubernetes.io/out-of-service", value: "", effect: "NoExecute" }] }
  for (const over of [{ networkUnavailable: true }, outOfService])
    t.deepEqual(decide(0, { nodes: new Map(nodes).set(first, node(first, over)) }), none)
  t.deepEqual(decide(0, {}, [{ ...all, nodeAddresses: new Map([[address, second]]) }]), none)
})
