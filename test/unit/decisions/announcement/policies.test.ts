// Tests the leader and the reasons under each election policy.
import test from "ava"
import { decideLayer2 } from "../../../../decisions/announcement/layer2.ts"
import { computeFailoverRank } from "../../../../decisions/announcement/failover-rank.ts"
import { describeLayer2Reason, type Layer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { type ElectionMeta, buildElectionMeta } from "../../../../decisions/announcement/policies.ts"
import { emptySpreadAssignment, type SpreadAssignment } from "../../../../decisions/announcement/spread.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { hashName, type NodeMeta } from "../../../../cluster/node-meta.ts"
import type { ElectionPolicy } from "../../../../config/election-policy.ts"
import type { L2Advertisement } from "../../../../config/snapshot.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { endpoints, ip, l2, node, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"

/** By the hash: charlie, bravo, alpha. */
const web = ip("192.0.2.10")
const web6 = ip("2001:db8::5")

type AdvertisedMeta = Partial<Pick<NodeMeta, "subnets">>
const on = (
  metas: Readonly<Record<string, AdvertisedMeta>>,
  spread: SpreadAssignment = emptySpreadAssignment,
): ElectionMeta =>
  buildElectionMeta(
    new Map(["alpha", "bravo", "charlie"].map((name) => [name, { version: 1, macs: [], ...metas[name] }] as const)),
    spread,
  )
const subnets = (...of: readonly (readonly [string, string])[]): AdvertisedMeta => ({
  subnets: { complete: true, list: of.map(([name, prefix]) => ({ interface: hashName(name), prefix })) },
})
const spread = (...order: readonly string[]): SpreadAssignment => ({
  orders: new Map([[web, order]]),
  shares: new Map([[order[0] ?? "", 3]]),
})
const withPolicies = (...election: readonly ElectionPolicy[]) => l2({ election })

interface Case {
  readonly advertisements?: readonly L2Advertisement[]
  readonly facts?: ElectionMeta
  readonly around?: Partial<ClusterView>
  readonly ips?: readonly [Ip, ...Ip[]]
}

function leader({ advertisements = [l2()], facts, around = {}, ips = [web] }: Case) {
  const surround = view(omitUndefined({ election: facts, ...around }))
  const { reasons } = decideLayer2(service(), ips, advertisements, endpoints("alpha"), surround)
  const election = reasons.find((reason) => reason.rule === "election")
  return {
    order: election?.candidates.map(({ node }) => node) ?? [],
    texts: reasons.map(describeLayer2Reason),
    reasons,
  }
}

const lan = subnets(["eth0", "192.0.2.0/24"])
const elsewhere = subnets(["eth0", "10.0.0.0/8"], ["eth1", "198.51.100.0/24"])
const table: readonly (readonly [string, Case, readonly string[], string | undefined])[] = [
  ["no policy: spread plays no part", { facts: on({}, spread("alpha")) }, ["charlie", "bravo", "alpha"], undefined],
  [
    "spread: its place",
    { advertisements: [withPolicies("spread")], facts: on({}, spread("bravo", "alpha")) },
    ["bravo", "alpha", "charlie"],
    'the "spread" election policy distributes layer 2 addresses evenly over the nodes. Node bravo gets 3 of the 1 addresses',
  ],
  [
    "subnet-aware: a node in the subnet leads",
    { advertisements: [withPolicies("subnet-aware")], facts: on({ alpha: lan, bravo: elsewhere, charlie: elsewhere }) },
    ["alpha"],
    "charlie is not eligible to announce the address: the node has no address in the subnet of 192.0.2.10",
  ],
  [
    "subnet-aware: no node is in the subnet",
    {
      advertisements: [withPolicies("subnet-aware")],
      facts: on({ alpha: elsewhere, bravo: elsewhere, charlie: subnets() }),
    },
    [],
    "no node is eligible to announce the address",
  ],
  [
    "subnet-aware: a node that has not advertised its subnets yet",
    { advertisements: [withPolicies("subnet-aware")], facts: on({ alpha: lan, bravo: lan }) },
    ["bravo", "alpha"],
    "charlie is not eligible to announce the address: the subnet-aware election policy needs the node's subnets, but the node's speaker has not reported them yet",
  ],
  [
    "subnet-aware: a node with more subnets than its node meta holds is never excluded",
    {
      advertisements: [withPolicies("subnet-aware")],
      facts: on({ alpha: lan, bravo: elsewhere, charlie: { subnets: { list: [], complete: false } } }),
    },
    ["charlie", "alpha"],
    undefined,
  ],
  [
    "subnet-aware: among the advertisement's interfaces",
    {
      advertisements: [l2({ election: ["subnet-aware"], interfaces: ["eth0", "eth7"] })],
      facts: on({ alpha: lan, bravo: subnets(["eth1", "192.0.2.0/24"]), charlie: elsewhere }),
    },
    ["alpha"],
    "bravo is not eligible to announce the address: the node has no address in the subnet of 192.0.2.10 on the selected interfaces (eth0, eth7)",
  ],
  [
    "subnet-aware: a pair needs both",
    {
      ips: [web, web6],
      advertisements: [withPolicies("subnet-aware")],
      facts: on({ alpha: subnets(["eth0", "192.0.2.0/24"], ["eth1", "2001:db8::/64"]), bravo: lan, charlie: lan }),
    },
    ["alpha"],
    "bravo is not eligible to announce the address: the node has no address in the subnet of 2001:db8::5",
  ],
  [
    "subnet-aware narrows its own advertisement alone",
    {
      advertisements: [withPolicies("subnet-aware"), l2({ name: "other", nodes: new Set(["bravo"]) })],
      facts: on({ alpha: elsewhere, bravo: elsewhere, charlie: lan }),
    },
    ["charlie", "bravo"],
    "alpha is not eligible to announce the address: the node has no address in the subnet of 192.0.2.10",
  ],
  [
    "two advertisements, one without spread: it does not count",
    { advertisements: [withPolicies("spread"), l2({ name: "other" })], facts: on({}, spread("alpha")) },
    ["charlie", "bravo", "alpha"],
    'the "spread" election policy has no effect unless every L2Advertisement of the Service sets it. It is missing from L2Advertisement other',
  ],
  [
    "two advertisements that both request it",
    {
      advertisements: [withPolicies("spread"), l2({ name: "other", election: ["spread", "subnet-aware"] })],
      facts: on({}, spread("alpha")),
    },
    ["alpha", "charlie", "bravo"],
    'the "spread" election policy distributes layer 2 addresses evenly over the nodes. Node alpha gets 3 of the 1 addresses',
  ],
  [
    "off: a foreign speaker",
    { advertisements: [withPolicies("spread", "subnet-aware")], facts: { kind: "off", reason: "bravo is not ours" } },
    ["charlie", "bravo", "alpha"],
    "the speakers ignore the L2Advertisement's election-policy annotation (spread, subnet-aware), because bravo is not ours",
  ],
  [
    "off where nothing is known of the others",
    { advertisements: [withPolicies("spread")] },
    ["charlie", "bravo", "alpha"],
    "another node may announce the address, because this prediction ignores the L2Advertisement's election-policy annotation (spread). Run `troupe status layer2` to see the elected node",
  ],
]
for (const [name, input, order, text] of table) {
  test(name, (t) => {
    const found = leader(input)
    t.deepEqual(found.order, order)
    if (text === undefined)
      t.false(
        found.texts.some((each) => /spread|policy/.test(each)),
        found.texts.join("\n"),
      )
    else t.true(found.texts.includes(text), found.texts.join("\n"))
  })
}

test("the reasons of a decision record the effect of each policy", (t) => {
  const { reasons } = leader({ advertisements: [withPolicies("spread")], facts: on({}, spread("bravo")) })
  const rules = reasons.map(({ rule }): Layer2Reason["rule"] => rule)
  t.deepEqual(rules, ["spread", "election"])
})

function standing(
  election: ElectionMeta,
  speakers: readonly string[],
  nodeName: string,
  around: Partial<ClusterView> = {},
) {
  const facts = service()
  const advertisements = [withPolicies("spread")]
  const surround = view({
    nodeName,
    snapshot: snapshot(pool({ l2Advertisements: advertisements })),
    nodes: new Map(["alpha", "bravo", "charlie"].map((name) => [name, node(name)])),
    speakers: new Set(speakers),
    hasFailoverRanks: true,
    election,
    ...around,
  })
  const { decision } = decideService(facts, endpoints("alpha"), surround)
  if (decision.kind !== "considered") throw new Error(decision.kind)
  return computeFailoverRank(facts, decision, advertisements, endpoints("alpha"), surround)
}

test("the failover order is the election order", (t) => {
  const all = ["alpha", "bravo", "charlie"]
  const placed = on({}, spread("alpha", "bravo"))
  t.deepEqual(standing(placed, all, "charlie")?.ahead, ["alpha", "bravo"])
  t.deepEqual(standing(placed, all, "bravo")?.ahead, ["alpha"])
})

test("a node that gossip cuts off leaves an address with the node that spread has chosen", (t) => {
  t.deepEqual(standing(on({}, spread("bravo", "alpha")), ["alpha"], "alpha")?.ahead, ["bravo"])
})

test("a drained node knows all its successors, even those that gossip lists as dead", (t) => {
  const drained = { drained: new Set(["charlie"]) }
  t.like(standing(on({}), ["charlie"], "charlie", drained), { ahead: ["bravo", "alpha"], isExcluded: true })
})
