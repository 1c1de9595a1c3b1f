import test from "ava"
import type { SpeakerStatus } from "../../../../actors/announcer/messages.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { createExplainer, explainService } from "../../../../command/admin/planning/explain.ts"
import type { JsonObject } from "../../../../common/json.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import {
  endpoints,
  installNamespace,
  machines,
  node,
  nodes,
  options,
  peer,
  pool,
  resource,
  service,
  set,
  speaker,
} from "../../../support/cli/small-cluster.ts"

const explain = (...objects: JsonObject[]) => {
  const found = explainService(set(...objects), "default/web", options)
  if (found === undefined) throw new Error("an unknown Service has no explanation")
  return found
}
const result = (explanation: ReturnType<typeof explain>) =>
  Object.fromEntries(explanation.allocation.pools.map(({ pool, result }) => [pool, result]))

test("a missing Service is reported", (t) => t.is(explainService(set(), "default/web", options), undefined))

test("every pool is listed with its result", (t) => {
  const explained = explain(
    ...machines,
    pool("manual", ["10.1.0.0/30"], { autoAssign: false }),
    pool("elsewhere", ["10.2.0.0/30"], { serviceAllocation: { namespaces: ["other"] } }),
    pool("labelled", ["10.3.0.0/30"], { serviceAllocation: { serviceSelectors: [{ matchLabels: { tier: "db" } }] } }),
    pool("full", ["10.4.0.1/32"]),
    pool("good", ["10.5.0.0/30"]),
    pool("later", ["10.6.0.0/30"]),
    service("other", { ip: "10.4.0.1", pool: "full" }),
    service("web", { ip: "10.5.0.0", pool: "good" }),
  )
  t.like(explained, { addresses: ["10.5.0.0"], pool: "good", allocation: { state: "assigned" } })
  t.deepEqual(explained.allocation.reasons, ["keeps 10.5.0.0 (pool good)"])
  t.regex(explained.allocation.rule ?? "", /good/)
  t.deepEqual(result(explained), {
    full: "no available IPs in pool full",
    good: "would assign 10.5.0.0 (assigned automatically)",
    later: "this pool is skipped because the controller prefers pool good",
    elsewhere: "pool elsewhere not compatible for ip assignment: the pool is restricted to Services in namespace other",
    labelled:
      "pool labelled not compatible for ip assignment: the pool is restricted to Services with the labels tier=db",
    manual: "pool manual has autoAssign false",
  })
})

test("a waiting Service shows its request and the reason", (t) => {
  const explained = explain(
    ...machines,
    pool("a", ["10.0.0.1/32"]),
    service("holder", { ip: "10.0.0.1", pool: "a" }),
    service("web", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1", "metallb.io/address-pool": "a" } }),
  )
  t.like(explained, { addresses: [], allocation: { state: "waiting" } })
  t.true(explained.request.includes("addresses 10.0.0.1"))
  t.true(explained.request.includes("pool a"))
  t.regex(explained.allocation.reasons.join("\n"), /the address is in use by Service default\/holder/)
  t.is(result(explained)["a"], "this pool is skipped because the Service requests specific addresses")
})

test("a full requested pool is reported", (t) => {
  const explained = explain(
    ...machines,
    pool("manual", ["10.0.0.1/32"], { autoAssign: false }),
    service("holder", { ip: "10.0.0.1", pool: "manual" }),
    service("web", { annotations: { "metallb.io/address-pool": "manual" } }),
  )
  t.deepEqual(result(explained), { manual: "no available IPs in pool manual" })
})

test("an address that would no longer be chosen is shown as kept", (t) => {
  const explained = explain(
    ...machines,
    pool("a", ["10.0.0.0/30"]),
    pool("pinned", ["10.1.0.0/30"], { serviceAllocation: { priority: 1 } }),
    service("web", { ip: "10.0.0.2", pool: "a" }),
  )
  t.is(result(explained)["pinned"], "would assign 10.1.0.0 (the pool's serviceAllocation selects this Service)")
  t.is(result(explained)["a"], "this pool is skipped because the controller prefers pool pinned")
  t.deepEqual(explained.addresses, ["10.0.0.2"])
})

test("Services that share the address are listed", (t) => {
  const sharing = { "metallb.io/allow-shared-ip": "k" }
  const explained = explain(
    ...machines,
    pool("a", ["10.0.0.1/32"]),
    service("dns", {
      ip: "10.0.0.1",
      pool: "a",
      annotations: sharing,
      spec: { ports: [{ protocol: "UDP", port: 53 }] },
    }),
    service("web", { ip: "10.0.0.1", pool: "a", annotations: sharing }),
  )
  t.deepEqual(explained.sharesWith, ["default/dns"])
})

const web = service("web", { ip: "10.0.0.1", pool: "a" })
const order = rankCandidates(nodes, "10.0.0.1" as Ip, () => 0).map((ranked) => ranked.node)

test("layer 2 shows the leader, the standbys and the ineligible nodes", (t) => {
  const [first = "", second = ""] = order
  const label = { "node.kubernetes.io/exclude-from-external-load-balancers": "" }
  const { announcements } = explain(
    ...machines.filter(({ metadata }) => (metadata as JsonObject)["name"] !== first),
    node(first, label),
    pool("a", ["10.0.0.0/24"]),
    resource("L2Advertisement", "l2"),
    endpoints("web", "n1"),
    web,
  )
  t.is(announcements.layer2, second)
  t.regex(
    announcements.election.join("\n"),
    new RegExp(`${first} is not eligible to announce the address: the node has the label`),
  )
  t.regex(announcements.election.join("\n"), new RegExp(`candidates for 10\\.0\\.0\\.1 in election order: ${second} `))
  const of = new Map(announcements.nodes.map(({ node, layer2 }) => [node, layer2]))
  t.deepEqual(of.get(second), { announces: true, reasons: ["on all interfaces"] })
  t.deepEqual(of.get(first), { announces: false, reasons: [`${second} is elected`] })
  for (const { bgp } of announcements.nodes)
    t.deepEqual(bgp, { announces: false, reasons: ["no BGPAdvertisement of the pool selects this node"] })
})

test("BGP shows local endpoints, peers, and a node without a speaker", (t) => {
  const { announcements } = explain(
    ...["n1", "n2", "n3", "n4"].map((name) => node(name)),
    ...nodes.map(speaker),
    pool("a", ["10.0.0.0/24"]),
    resource("BGPAdvertisement", "bgp", { peers: ["tor"] }),
    peer("tor", { nodeSelectors: [{ matchLabels: { none: "such" } }] }),
    peer("other", { peerAddress: "192.0.2.2" }),
    endpoints("web", "n1"),
    service("web", { ip: "10.0.0.1", pool: "a", spec: { externalTrafficPolicy: "Local" } }),
  )
  t.deepEqual(
    announcements.nodes.map(({ node, bgp }) => [node, bgp.reasons.join("; ")]),
    [
      ["n1", "none of the advertisement's BGPPeers selects this node"],
      ["n2", "externalTrafficPolicy is Local and this node has no ready endpoint"],
      ["n3", "externalTrafficPolicy is Local and this node has no ready endpoint"],
      ["n4", "no speaker Pod runs on this node"],
    ],
  )
})

test("reasons that apply to both protocols are shown", (t) => {
  const none = explain(...machines, pool("a", ["10.0.0.0/24"]), service("web", { spec: { type: "ClusterIP" } }))
  t.deepEqual(none.allocation.reasons, ["type is ClusterIP, not LoadBalancer"])
  t.deepEqual(none.announcements.nodes[0]?.layer2.reasons, ["the Service's type is ClusterIP, not LoadBalancer"])
  const other = explain(...machines, pool("a", ["10.0.0.0/24"]), service("web", { spec: { loadBalancerClass: "x/y" } }))
  t.deepEqual(other.allocation.reasons, ["the Service's loadBalancerClass is x/y, but the controller's is none"])
  const broken = explain(...machines, pool("a", ["nonsense"]), web)
  t.regex(broken.notes.join("\n"), /keeps using the last valid pool configuration because .* is invalid.*nonsense/)
  t.regex(
    broken.notes.join("\n"),
    /ignores these invalid objects: IPAddressPool a.*keep their last valid configuration/,
  )
})

test("with a partly invalid configuration, the active announcements are shown", (t) => {
  const [leader = ""] = order
  const valid = [
    ...machines,
    pool("a", ["10.0.0.0/24"]),
    resource("L2Advertisement", "l2"),
    endpoints("web", "n1"),
    web,
  ]
  const stray = explain(...valid, peer("tor", { peerAddress: "nonsense" }))
  t.is(stray.announcements.layer2, leader)
  t.regex(stray.notes.join("\n"), /ignores these invalid objects: BGPPeer tor/)
  // Only the speakers know the last valid version of an invalid pool.
  const [first = ""] = nodes
  const status = { node: first, serviceName: "web", serviceNamespace: "default" }
  const changed = explain(...valid.slice(0, -4), pool("a", ["nonsense"]), web, {
    ...resource("ServiceL2Status", "l2-abc"),
    status,
  })
  t.is(changed.announcements.layer2, first)
})

const sessionState = (node: string, bgpStatus: string, lastError = "") => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "BGPSessionState",
  metadata: { name: node, namespace: installNamespace },
  status: { node, peerName: "tor", peer: "192.0.2.1", bgpStatus, lastError },
})
const routed = [
  ...machines,
  pool("a", ["10.0.0.0/24"]),
  resource("BGPAdvertisement", "bgp"),
  peer("tor"),
  endpoints("web", "n1"),
  web,
]

test("a route without an established session is not announced", (t) => {
  const { announcements } = explain(
    ...routed,
    sessionState("n1", "Established"),
    sessionState("n2", "Active", "possible cause: a wrong or missing password on either side"),
  )
  const [n1, n2] = announcements.nodes.map(({ bgp }) => bgp)
  t.deepEqual(n1, { announces: true, reasons: ["10.0.0.1/32 to tor"] })
  t.false(n2?.announces)
  t.regex(
    n2?.reasons.join("; ") ?? "",
    /BGP session to tor is down \(state Active\): possible cause: a wrong or missing password/,
  )
})

test("a speaker's answer outranks its BGPSessionState, which is written later", (t) => {
  const answer = (node: string, state: string) => {
    const sessions = [{ name: "tor", address: "192.0.2.1", state, transport: {} }]
    return {
      node,
      sessions,
      bfd: [],
      services: [],
      gossip: "off",
      configuration: { errors: [] },
    } as unknown as SpeakerStatus
  }
  const written = [sessionState("n1", "Active"), sessionState("n2", "Established"), sessionState("n3", "OpenConfirm")]
  const statuses = [answer("n1", "established"), answer("n2", "connect")]
  const explained = explainService(set(...routed, ...written), "default/web", { ...options, statuses })
  t.deepEqual(
    explained?.announcements.nodes.map(({ bgp }) => [bgp.announces, bgp.reasons.at(-1)]),
    [
      [true, "10.0.0.1/32 to tor"],
      [false, "BGP session to tor is down (state Connect) (troupe status bgp tor)"],
      [false, "BGP session to tor is down (state OpenConfirm) (troupe status bgp tor)"],
    ],
  )
})

test("a pending status change is shown", (t) => {
  const late = explain(...machines, pool("a", ["10.0.0.0/24"]), service("web"))
  t.deepEqual(late.allocation.due, ["the Service should have 10.0.0.0, but the controller has not updated it yet"])
})

test("explaining one Service does not affect the explanation of another", (t) => {
  const shared = { annotations: { "metallb.io/allow-shared-ip": "k" } }
  const dual = { clusterIPs: ["10.96.0.7", "fd00::7"], ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" }
  const objects = set(
    ...machines,
    pool("a", ["10.0.0.0/31"]),
    pool("b", ["10.0.1.0/32", "fc00::/126"], { serviceAllocation: { namespaces: ["default"], priority: 1 } }),
    resource("L2Advertisement", "l2"),
    service("has", { ip: "10.0.0.0", pool: "a" }),
    service("shares", { ip: "10.0.0.1", pool: "a", ...shared }),
    service("shares-too", { ip: "10.0.0.1", pool: "a", ...shared, spec: { ports: [{ protocol: "TCP", port: 81 }] } }),
    // Three Services compete for the last address.
    service("first"),
    service("second"),
    service("dual", { spec: dual }),
    service("stray", { ip: "192.0.2.77" }),
    service("unhappy", { annotations: { "metallb.io/address-pool": "nope" } }),
  )
  const keys = ["has", "shares", "shares-too", "first", "second", "dual", "stray", "unhappy"].map((n) => `default/${n}`)
  const alone = new Map(keys.map((key) => [key, explainService(objects, key, options)]))
  for (const order of [keys, keys.toReversed(), [...keys, ...keys]]) {
    const explain = createExplainer(objects, options)
    for (const key of order) t.deepEqual(explain(key), alone.get(key), key)
  }
})
