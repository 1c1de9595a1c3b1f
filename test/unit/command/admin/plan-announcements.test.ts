import test from "ava"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { planChanges, type ServiceChange } from "../../../../command/admin/planning/plan.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import {
  endpoints,
  machines,
  manifest,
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

const web = service("web", { ip: "10.0.0.1", pool: "a" })
const wide = pool("a", ["10.0.0.0/24"])
const everything = [...machines, wide, web, endpoints("web", ...nodes)]
const change = (present: JsonObject[], ...manifests: JsonObject[]) =>
  planChanges(set(...present), manifests.map(manifest), options)
const only = (t: { fail: (text: string) => never }, services: readonly ServiceChange[]): ServiceChange =>
  services.length === 1 && services[0] !== undefined ? services[0] : t.fail(JSON.stringify(services))
const leader = (ip: string, among = nodes) =>
  rankCandidates(
    among,
    parseIp(ip) ??
      (() => {
        throw new Error(ip)
      })(),
    () => 0,
  )[0]?.node

test("applying the current objects changes nothing", (t) => {
  const planned = change(
    [...everything, resource("L2Advertisement", "l2")],
    wide,
    resource("L2Advertisement", "l2"),
    web,
  )
  t.deepEqual(planned, {
    valid: true,
    objects: [
      { object: "IPAddressPool metallb-system/a", change: "none" },
      { object: "L2Advertisement metallb-system/l2", change: "none" },
      { object: "Service default/web", change: "none" },
    ],
    errors: [],
    services: [],
    unchanged: 1,
    notes: [],
  })
})

test("a plan for a renumbered pool shows that each Service keeps its host part", (t) => {
  const metadata = { name: "a", namespace: "metallb-system", annotations: { "troupe.dev/keep-host-bits": "ipv4=8" } }
  const present = [...everything, service("admin", { ip: "10.0.0.7", pool: "a" })]
  const text = JSON.stringify(change(present, { ...pool("a", ["10.0.1.0/24"]), metadata }).services)
  for (const host of [1, 7])
    t.true(text.includes(`10.0.0.${host} is renumbered to 10.0.1.${host}, with the same`), text)
})

test("a new advertisement predicts the leader that the speakers elect", (t) => {
  const found = only(t, change(everything, resource("L2Advertisement", "l2")).services)
  t.deepEqual(found.addresses.before, found.addresses.after)
  t.like(found.announcements.layer2, { after: leader("10.0.0.1") })
  t.false("before" in found.announcements.layer2)
  t.regex(
    found.announcements.layer2.reasons.join("\n"),
    /candidates for 10\.0\.0\.1 in election order: n\d, n\d, n\d$/m,
  )
})

test("a pool that shrinks moves the address, and with it the leader", (t) => {
  const present = [...everything, resource("L2Advertisement", "l2")]
  const found = only(t, change(present, pool("a", ["10.0.0.8/30"])).services)
  t.deepEqual([found.addresses.before, found.addresses.after, found.pool], [["10.0.0.1"], ["10.0.0.8"], "a"])
  t.regex(found.addresses.reasons[0] ?? "", /^cannot keep 10\.0\.0\.1: .* is not allowed in config$/)
  t.regex(found.addresses.reasons[1] ?? "", /^gets 10\.0\.0\.8 \(pool a/)
  t.is(found.announcements.layer2.before, leader("10.0.0.1"))
  t.is(found.announcements.layer2.after, leader("10.0.0.8"))
})

test("a label on the leader's node hands over to the next", (t) => {
  const first = leader("10.0.0.1") ?? ""
  const rest = nodes.filter((name) => name !== first)
  const label = { "node.kubernetes.io/exclude-from-external-load-balancers": "" }
  const found = only(t, change([...everything, resource("L2Advertisement", "l2")], node(first, label)).services)
  t.like(found.announcements.layer2, { before: first, after: leader("10.0.0.1", rest) })
  t.regex(
    found.announcements.layer2.reasons.join("\n"),
    new RegExp(`${first} is not eligible to announce the address: the node has the label`),
  )
})

test("BGP changes list nodes, peers and reasons", (t) => {
  const present = [
    ...everything.filter(({ kind }) => kind !== "Node"),
    node("n1", { rack: "1" }),
    node("n2", { rack: "2" }),
    node("n3", { rack: "2" }),
    peer("tor"),
    peer("spine", { nodeSelectors: [{ matchLabels: { rack: "2" } }] }),
  ]
  const advertisement = (spec: JsonObject) => resource("BGPAdvertisement", "bgp", spec)
  const starting = only(t, change(present, advertisement({})).services).announcements.bgp
  t.deepEqual(starting.starts, [
    { prefix: "10.0.0.1/32", peers: ["tor"], nodes: ["n1"] },
    { prefix: "10.0.0.1/32", peers: ["spine", "tor"], nodes: ["n2", "n3"] },
  ])
  t.deepEqual(starting.stops, [])
  const narrow = advertisement({ nodeSelectors: [{ matchLabels: { rack: "2" } }] })
  const stopping = only(t, change([...present, advertisement({})], narrow).services).announcements.bgp
  t.deepEqual([stopping.starts, stopping.stops], [[], [{ prefix: "10.0.0.1/32", peers: ["tor"], nodes: ["n1"] }]])
  t.deepEqual(stopping.reasons, ["no BGPAdvertisement of the pool selects this node"])
  t.deepEqual(change([...present, advertisement({})], advertisement({ peers: ["tor", "spine"] })).services, [])
})

test("an invalid configuration moves nothing and lists its errors", (t) => {
  const planned = change([...everything, resource("L2Advertisement", "l2")], pool("b", ["10.0.0.128/25"]))
  t.false(planned.valid)
  t.deepEqual(planned.services, [])
  t.deepEqual(planned.errors, [
    {
      object: "IPAddressPool metallb-system/b",
      field: "addresses",
      text: 'CIDR "10.0.0.128/25" in pool "b" overlaps with already defined CIDR "10.0.0.0/24" of IPAddressPool metallb-system/a',
    },
  ])
})

test("an object that an API server rejects is not applied", (t) => {
  const planned = change(everything, resource("IPAddressPool", "a", { addresses: 7 }))
  t.deepEqual(planned.objects, [{ object: "IPAddressPool metallb-system/a", change: "refused" }])
  t.like(planned.errors[0], { object: "IPAddressPool metallb-system/a", field: "spec.addresses" })
  t.deepEqual([planned.valid, planned.services], [false, []])
})

test("a result that depends on the order of changes gets a note", (t) => {
  const planned = change([...machines, pool("z", ["10.9.0.0/24"])], service("web"), wide)
  t.deepEqual(only(t, planned.services).addresses.after, ["10.9.0.0"])
  t.is(
    planned.notes.at(-1),
    "the address of Service default/web depends on timing. It gets 10.9.0.0 if the controller sees your manifests one by one, and 10.0.0.0 if it sees them all at once",
  )
})

test("a new Service shows its address and announcing node", (t) => {
  const { metadata, spec } = service("new", { spec: { selector: { app: "new" } } })
  const { clusterIPs: _, ipFamilies: __, ipFamilyPolicy: ___, ...written } = spec
  const manifest = { apiVersion: "v1", kind: "Service", metadata, spec: written }
  const planned = change([...everything, resource("L2Advertisement", "l2")], manifest)
  const found = only(t, planned.services)
  t.deepEqual([found.addresses.before, found.addresses.after], [[], ["10.0.0.0"]])
  t.is(found.announcements.layer2.after, leader("10.0.0.0"))
  t.regex(found.notes.join(), /no ready endpoint/)
  t.is(planned.unchanged, 1)
})

test("a waiting Service gets a released address", (t) => {
  const tight = pool("a", ["10.0.0.1/32"])
  const waiting = service("waits")
  const present = [...machines, tight, web, waiting]
  const planned = change(present, service("web", { spec: { type: "ClusterIP" } }))
  t.deepEqual(
    planned.services.map(({ service, addresses }) => [service, addresses.after]),
    [
      ["default/waits", ["10.0.0.1"]],
      ["default/web", []],
    ],
  )
})

test("beside a broken peer, layer 2 changes and BGP stays, and a note says what a restart will cost", (t) => {
  const present = [...everything, resource("BGPAdvertisement", "bgp"), peer("tor")]
  const planned = change(present, peer("tor", { bfdProfile: "missing" }), resource("L2Advertisement", "l2"))
  const { layer2, bgp } = only(t, planned.services).announcements
  t.deepEqual([planned.valid, layer2.after, bgp.stops], [false, leader("10.0.0.1"), []])
  t.regex(planned.notes.join(), /until it restarts.* leaves out the session to BGPPeer tor/)
})

test("assumptions are listed as notes", (t) => {
  const broken = [...machines, wide, pool("b", ["10.0.0.0/30"]), web]
  t.regex(
    change(broken, peer("p")).notes.join("\n"),
    /IPAddressPools are invalid.*\n.*current configuration is invalid/,
  )
  t.deepEqual(change([node("n1"), wide, web], peer("p")).notes, [
    "no speaker Pod was found, so every node is assumed to run one",
  ])
  t.deepEqual(change([node("n1"), speaker("n1"), wide, service("late")], peer("p")).services[0]?.notes, [
    "the controller will update this Service's address assignment even without your changes",
  ])
})

test("Services of another class are ignored", (t) => {
  const other = service("other", { spec: { loadBalancerClass: "example.com/other" } })
  const planned = change([...machines, wide, other, web], pool("a", ["10.0.0.8/30"]))
  t.deepEqual(
    planned.services.map(({ service }) => service),
    ["default/web"],
  )
})

test("a drain taint on the leader moves the address, with a reason", (t) => {
  const present = [...everything, resource("L2Advertisement", "l2")]
  const led = leader("10.0.0.1")
  const next = leader(
    "10.0.0.1",
    nodes.filter((name) => name !== led),
  )
  for (const [key, text] of [
    ["troupe.dev/drain", `${led} is not eligible to announce the address: the node has the taint troupe.dev/drain`],
    [
      "node.kubernetes.io/out-of-service",
      `${led} is not eligible to announce the address: the node has the taint node.kubernetes.io/out-of-service`,
    ],
  ] as const) {
    const tainted = { ...node(led ?? ""), spec: { taints: [{ key, effect: "NoSchedule" }] } }
    const found = only(t, change(present, tainted).services)
    t.like(found.announcements.layer2, { before: led, after: next })
    t.true(
      found.announcements.layer2.reasons.some((reason) => reason.startsWith(text)),
      JSON.stringify(found),
    )
  }
  const cordoned = { ...node(led ?? ""), spec: { unschedulable: true } }
  t.deepEqual(change(present, cordoned).services, [])
})

test("adding a peer does not change the routes to existing peers", (t) => {
  const present = [...everything, peer("router"), resource("BGPAdvertisement", "bgp")]
  const { announcements } = only(t, change(present, peer("second")).services)
  t.deepEqual(announcements.bgp.stops, [])
  t.deepEqual(announcements.bgp.starts, [{ prefix: "10.0.0.1/32", peers: ["second"], nodes: [...nodes] }])
})

test("a last-resort taint moves the address, and lowers the preference of the node's routes", (t) => {
  const name = leader("10.0.0.1") ?? ""
  const present = [...everything, resource("L2Advertisement", "l2"), resource("BGPAdvertisement", "bgp"), peer("tor")]
  const taints = [{ key: "ToBeDeletedByClusterAutoscaler", effect: "NoSchedule" }]
  const { layer2, bgp } = only(t, change(present, { ...node(name), spec: { taints } }).services).announcements
  t.like(layer2, {
    before: name,
    after: leader(
      "10.0.0.1",
      nodes.filter((other) => other !== name),
    ),
  })
  t.deepEqual([bgp.starts, bgp.stops, bgp.preferences], [[], [], [{ node: name, preference: "lowest" }]])
})

test("a node without the annotation that a BGPPeer reads gets no route, and the plan says why", (t) => {
  const annotations = { "troupe.dev/peer-address-from": "annotation:tor" }
  const byNode = { ...peer("tor"), metadata: { name: "tor", namespace: options.installNamespace, annotations } }
  const annotated = { ...node("n1"), metadata: { name: "n1", annotations: { tor: "192.0.2.7" } } }
  const planned = change([...everything, annotated, resource("BGPAdvertisement", "bgp")], byNode)
  t.deepEqual(only(t, planned.services).announcements.bgp.starts[0]?.nodes, ["n1"])
  t.regex(planned.notes.join(), /^BGPPeer tor has no session on n2.* n3, because the Node has no annotation tor$/)
})
