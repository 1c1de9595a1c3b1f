// In a large cluster, a speaker ranks only a shortlist, and decides again only what a change can affect.
import { isDeepStrictEqual } from "node:util"
import test from "ava"
import { hashName, type NodeMeta } from "../../../../cluster/node-meta.ts"
import type { ParsedNode } from "../../../../config/objects.ts"
import type { L2Advertisement } from "../../../../config/snapshot.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { buildElectionMeta } from "../../../../decisions/announcement/policies.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { buildShortlist, type ElectionInput } from "../../../../decisions/announcement/shortlist.ts"
import { emptySpreadAssignment } from "../../../../decisions/announcement/spread.ts"
import { compareViews, isAffected } from "../../../../decisions/announcement/view-change.ts"
import { bgp, endpoints, ip, l2, node, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"

const address = ip("192.0.2.10")
const hosts = Array.from({ length: 80 }, (_, i) => `node-${i}`)
/** The nodes in the order of the election. The last one is this speaker's. */
const names = rankCandidates(hosts, address, () => 0).map(({ node }) => node)
const at = (...ranks: readonly number[]) => ranks.map((rank) => names[rank] ?? "")
const [first = "", far = "", self = ""] = at(0, 40, 79)
const except = (...left: readonly string[]) => new Set(names).difference(new Set(left))

type Around = Partial<ClusterView>
const advertise = (over: Partial<L2Advertisement>, bgpNodes = except()): Around => ({
  snapshot: snapshot(
    pool({ l2Advertisements: [l2({ nodes: except(), ...over })], bgpAdvertisements: [bgp({ nodes: bgpNodes })] }),
  ),
})
const withNode = (name: string, over: Partial<ParsedNode>): Around => ({
  nodes: new Map(names.map((each) => [each, node(each, each === name ? over : {})])),
})
const placedOn = (holder: string, placed = address): Around => ({
  ...advertise({ election: ["spread"] }),
  election: buildElectionMeta(new Map(), { orders: new Map([[placed, [holder]]]), shares: new Map() }),
})
const outsideSubnet = (outsider: string): Around => {
  const getMeta = (name: string): NodeMeta => ({
    version: 1,
    macs: [],
    subnets: { complete: true, list: [{ interface: 1, prefix: name === outsider ? "10.0.0.0/8" : "192.0.2.0/24" }] },
  })
  const metas = new Map(names.map((name) => [name, getMeta(name)]))
  return { ...advertise({ election: ["subnet-aware"] }), election: buildElectionMeta(metas, emptySpreadAssignment) }
}

const healthy = view({ nodeName: self, speakers: except(), ...advertise({}), ...withNode("", {}) })
const toInput = (around: Around, over: Partial<ElectionInput> = {}): ElectionInput => ({
  service: service(),
  endpoints: endpoints(first),
  view: { ...healthy, ...around },
  ...over,
})
const localOn = (...podsOn: readonly string[]) => ({
  service: service({ externalTrafficPolicy: "Local" }),
  endpoints: endpoints(...podsOn),
})

/** Returns the leader, its four standbys, and this node's routes. */
function decide(input: ElectionInput, shortlist?: ReturnType<typeof buildShortlist>) {
  const { decision } = decideService(input.service, input.endpoints, input.view, { shortlist })
  if (decision.kind !== "considered") throw new Error("The Service has no pool.")
  const election = decision.layer2.reasons.find((reason) => reason.rule === "election")
  return { best: election?.candidates.slice(0, 5).map(({ node }) => node), bgp: decision.bgp.decision }
}

function isDecidedAgain(before: ElectionInput, after: ElectionInput): boolean {
  const change = compareViews(before.view, after.view)
  if (change === undefined || change === "all") return change === "all"
  return isAffected(change, { ips: [address], shortlist: buildShortlist(before) }, after)
}

const linkDown = { interfaces: [], subnets: [{ interface: 1, prefix: "192.0.2.0/24" }] }
const allLinksDown = {
  downLinks: new Map(
    names
      .slice(0, -2)
      .concat(self)
      .map((name) => [name, linkDown]),
  ),
}
const terminatingHere = {
  ...localOn(),
  endpoints: {
    key: "default/web",
    endpoints: [
      ...endpoints(far).endpoints,
      { addresses: ["10.244.1.1"], nodeName: self, ready: false, serving: true },
    ],
  },
}
const withoutFar = advertise({ nodes: except(far) })

const changes: readonly (readonly [string, Around, Around, Partial<ElectionInput>?])[] = [
  ["the leader dies", {}, { speakers: except(first) }],
  ["the last standby dies", {}, { speakers: except(...at(4)) }],
  ["the best 20 nodes die", {}, { speakers: except(...names.slice(0, 20)) }],
  ["the best 20 nodes are drained", {}, { drained: new Set(names.slice(0, 20)) }],
  ["the leader loses its network", {}, withNode(first, { networkUnavailable: true })],
  ["the leader shuts down", {}, withNode(first, { departure: "shutting-down" })],
  [
    "the leader's Node is deleted, without gossip",
    { speakers: "off" },
    { speakers: "off", nodes: new Map([...healthy.nodes].slice(1)) },
  ],
  [
    "the leader's speaker is removed",
    { speakerNodes: except() },
    { speakers: except(first), speakerNodes: except(first) },
  ],
  [
    "a speaker without a Node leaves",
    { nodes: new Map([...healthy.nodes].slice(1)) },
    { nodes: new Map([...healthy.nodes].slice(1)), speakers: except(first) },
  ],
  [
    "the 17th of many dead nodes returns",
    { speakers: except(...names.slice(0, 20)) },
    { speakers: except(...names.slice(0, 20).toSpliced(16, 1)) },
  ],
  ["gossip lists its members", { speakers: "unknown" }, {}],
  ["the leader is no longer selected", {}, advertise({ nodes: except(first) })],
  ["another node is preferred", {}, advertise({ scores: new Map([[far, 1]]) })],
  ["spread chooses another node", placedOn(first), placedOn(far)],
  ["the leader leaves the subnet", outsideSubnet(""), outsideSubnet(first)],
  [
    "the leader misses the interface",
    advertise({ interfaces: ["eth1"] }),
    { ...advertise({ interfaces: ["eth1"] }), missingInterfaces: new Map([[first, [hashName("eth1")]]]) },
  ],
  ["the only node with a link dies", allLinksDown, { ...allLinksDown, speakers: except(...at(78)) }],
  [
    "only MetalLB's speakers rank high, and the leader is drained",
    {},
    { drained: new Set([first]), withoutDrainSupport: new Set(names.slice(1, 20)) },
  ],
  [
    "this node is drained before gossip lists it",
    { speakers: except(self), speakerNodes: except(self) },
    { speakers: except(self), speakerNodes: except(self), drained: new Set([self]) },
  ],
]
for (const [what, from, to, over] of changes)
  test(`the address and the routes follow when ${what}, and back`, (t) => {
    const [before, after] = [toInput(from, over), toInput(to, over)]
    t.false(isDeepStrictEqual(decide(before), decide(after)), "the change matters")
    for (const input of [before, after]) t.deepEqual(decide(input, buildShortlist(input)), decide(input))
    t.true(isDecidedAgain(before, after))
    t.true(isDecidedAgain(after, before))
  })

test("the other BGP nodes of a Service with the policy Local are counted again, but do not change this node's routes", (t) => {
  const before = toInput(withoutFar, terminatingHere)
  for (const change of [{ speakers: except(far) }, { nodesWithoutPeer: new Set([far]) }]) {
    const after = toInput({ ...withoutFar, ...change }, terminatingHere)
    t.deepEqual(decide(after), decide(before))
    t.true(isDecidedAgain(before, after))
  }
})

const nonChanges: typeof changes = [
  ["a node that ranks low dies", {}, { speakers: except(far) }],
  ["a node that ranks low is drained", {}, { drained: new Set([far]) }],
  ["a node without a Pod dies", {}, { speakers: except(first) }, localOn(far)],
  [
    "a node that is not selected dies",
    advertise({ nodes: except(first) }),
    { ...advertise({ nodes: except(first) }), speakers: except(first) },
  ],
  [
    "a Node without a speaker changes",
    { speakers: except(first), speakerNodes: except(first) },
    { speakers: except(first), speakerNodes: except(first), ...withNode(first, { departure: "deleting" }) },
  ],
  ["spread moves another address", placedOn(first, ip("192.0.2.11")), placedOn(far, ip("192.0.2.11"))],
  ["a node dies that spread has not chosen", placedOn(first), { ...placedOn(first), speakers: except(far) }],
  [
    "a node dies and the Service is not on layer 2",
    {},
    { speakers: except(first) },
    { service: service({ type: "NodePort" }) },
  ],
  ["a node dies and the Service is deleted", {}, { speakers: except(first) }, { service: undefined }],
]
for (const [what, from, to, over] of nonChanges)
  test(`failovers do not wait for a needless election when ${what}`, (t) => {
    const [before, after] = [toInput(from, over), toInput(to, over)]
    t.false(isDecidedAgain(before, after))
    t.false(isDecidedAgain(after, before))
  })

test("a small cluster holds no election when spread moves only another address", (t) => {
  const nodes = new Map([...healthy.nodes].slice(0, 8))
  t.false(
    isDecidedAgain(
      toInput({ ...placedOn(first, ip("192.0.2.11")), nodes }),
      toInput({ ...placedOn(far, ip("192.0.2.11")), nodes }),
    ),
  )
})

test("when most nodes change, all is decided again without a search for what is affected", (t) => {
  t.is(compareViews(healthy, { ...healthy, speakers: new Set([self]) }), "all")
})

const listRanks = (around: Around, over?: Partial<ElectionInput>) =>
  buildShortlist(toInput(around, over))
    ?.nodes.map((name) => names.indexOf(name))
    .sort((a, b) => a - b)

test("an election ranks the leader, four standbys and this node, however many nodes there are", (t) => {
  t.deepEqual(listRanks({}), [0, 1, 2, 3, 4, 79])
  const worstFirst = new Set(names.toReversed())
  t.deepEqual(
    listRanks({ speakerNodes: worstFirst, speakers: except(far), drained: new Set(at(41)) }),
    [0, 1, 2, 3, 4, 79],
  )
  t.deepEqual(listRanks({ snapshot: snapshot(pool()) }), [], "the pool has no L2Advertisement")
})

test("a dead, drained or last-resort node stays on the shortlist, because it may still answer", (t) => {
  for (const around of [
    { speakers: except(first) },
    { drained: new Set([first]) },
    withNode(first, { departure: "deleting" }),
  ])
    t.deepEqual(listRanks(around), [0, 1, 2, 3, 4, 5, 79])
  const unselected = { ...advertise({ nodes: except(first) }), ...withNode(first, { departure: "deleting" }) }
  t.deepEqual(listRanks(unselected), [1, 2, 3, 4, 5, 79])
  t.true(isDecidedAgain(toInput(unselected), toInput({ drained: new Set([first]) })))
})

test("a Node without a speaker does not take a standby's place", (t) => {
  t.deepEqual(
    listRanks({ speakers: except(first), speakerNodes: except(first) }, localOn(...names)),
    [1, 2, 3, 4, 5, 79],
  )
})

test("a cluster of up to eight nodes ranks them all, so that explain can name each", (t) => {
  t.is(listRanks({ nodes: new Map([...healthy.nodes].slice(0, 8)) }), undefined)
})

test("a drained node withdraws the routes of a Service that has no layer 2 election", (t) => {
  const bgpOnly = { snapshot: snapshot(pool({ bgpAdvertisements: [bgp({ nodes: except() })] })) }
  t.true(isDecidedAgain(toInput(bgpOnly), toInput({ ...bgpOnly, drained: new Set([self]) })))
})
