// Decisions beside retained addresses, known uses and renumbered pools.
import test from "ava"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { ConfigResources, ParsedService } from "../../../../config/objects.ts"
import { findConfiguredAddresses, findServiceAddresses } from "../../../../decisions/allocation/addresses-in-use.ts"
import { AllocationTable } from "../../../../decisions/allocation/allocation-table.ts"
import { decideAllocation } from "../../../../decisions/allocation/decide.ts"
import { describeAllocationReason, describeRetention } from "../../../../decisions/allocation/reasons.ts"
import { ReconcileQueue } from "../../../../decisions/allocation/reconcile-queue.ts"
import { getSharingConstraints } from "../../../../decisions/allocation/request.ts"
import { ClaimTable } from "../../../../decisions/allocation/claim-table.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { node, nothing, peerNamed } from "../../../support/configuration.ts"
import { poolResourcesOf, type PoolSpecs, poolsOf } from "../../../support/pools.ts"
import { dualStack, holding, service } from "../../../support/service.ts"

type Facts = Partial<ParsedService>

/** The surroundings of the Service `ns/web`. Addresses are separated by spaces. */
interface Scene {
  readonly pools: PoolSpecs
  /** The annotations of all pools, without Troupe's prefix. */
  readonly marks?: Readonly<Record<string, string>>
  readonly web?: Facts
  /** What other Services have. */
  readonly taken?: string
  /** What a Service has that shares by the key `k`. */
  readonly shared?: string
  /** What other Services have lost, but still show. */
  readonly shown?: string
  /** By former Service, oldest first. */
  readonly retained?: Readonly<Record<string, string>>
  readonly nodes?: string
  readonly routers?: string
  /** The source address of a BGPPeer. */
  readonly source?: string
  readonly externalIPs?: string
}

const list = (text = "") => text.split(" ").filter(Boolean).map(ip)
const annotated = (annotations: Readonly<Record<string, string>>): Facts => ({
  annotations: Object.fromEntries(Object.entries(annotations).map(([key, value]) => [`metallb.io/${key}`, value])),
})
const sharing = (port: number): Facts => ({
  ...annotated({ "allow-shared-ip": "k" }),
  ports: [{ protocol: "TCP", port }],
})
const withNode = (addresses?: string): ConfigResources => ({
  ...nothing,
  nodes: [{ ...node("n1"), internalIPs: list(addresses) }],
})

function compilePools({ pools, marks = {} }: Scene) {
  const annotations = Object.fromEntries(Object.entries(marks).map(([key, value]) => [`troupe.dev/${key}`, value]))
  const resources = poolResourcesOf(pools).map((pool) => ({ ...pool, annotations }))
  const compiled = compileConfiguration({ ...nothing, pools: resources })
  if (!compiled.ok) throw new Error(compiled.error[0]?.text)
  return compiled.value.pools
}

function decide(scene: Scene) {
  const pools = compilePools(scene)
  const [table, claims, web] = [new AllocationTable(pools), new ClaimTable(1_000), service("ns/web", scene.web)]
  const adopt = (key: string, addresses: string, facts?: Facts) =>
    table.adopt({ terms: getSharingConstraints(service(key, facts)), addresses: list(addresses) })
  for (const address of list(scene.taken)) adopt(`x/${address}`, address)
  for (const address of list(scene.shared)) adopt(`x/${address}`, address, sharing(1))
  claims.setPools(pools)
  claims.hold(service("x/former", sharing(2)), list(scene.shown), [])
  const records = Object.entries(scene.retained ?? {}).map(
    ([key, addresses], sinceMs) => [key, [{ cause: "retained", addresses: list(addresses), sinceMs }]] as const,
  )
  claims.retention.merge(new Map(), new Map(records), 100)
  const gateways = [{ node: "n1", addresses: list(scene.routers) }]
  const peers = list(scene.source).map((sourceAddress) =>
    peerNamed("r", { myASN: 1, peerAddress: "192.0.2.1", sourceAddress }),
  )
  claims.setKnownUses("configuration", findConfiguredAddresses({ ...withNode(scene.nodes), gateways, peers }))
  claims.setKnownUses("x/y", findServiceAddresses(service("x/y", { externalIPs: list(scene.externalIPs) }), ""))
  claims.setKnownUses(web.key, findServiceAddresses(web, ""))
  table.reserve(claims.takeChanges())
  const hints = claims.getHints(web, 100)
  const { decision, reasons } = decideAllocation(web, table, hints)
  return {
    gets: decision.ingress.join(" "),
    events: decision.events.map(({ reason }) => reason).join(" "),
    condition: decision.condition?.reason,
    why: reasons.map(describeAllocationReason).at(-1),
    notes: describeRetention(reasons),
    isWritten: decision.hasChanged,
    annotated: Object.keys(decision.annotations),
  }
}

const one = { p: ["10.0.0.1/32"] }
const two = { p: ["10.0.0.1-10.0.0.2"] }
const both = { p: ["10.0.0.1-10.0.0.2", "fc00::1-fc00::2"] }
const required = { ...dualStack, ipFamilyPolicy: "RequireDualStack" } as const
const renumbered = { marks: { "keep-host-bits": "ipv4=8" }, pools: { p: ["10.1.0.0/24"] } }
const only = (addresses: string[], namespace: string) => ({ addresses, serviceAllocation: { namespaces: [namespace] } })
const restored = "the Service's previous address was restored"
const notRestored = "cannot restore the Service's previous address"
const keptHostPart = "10.0.0.7 is renumbered to 10.1.0.7, with the same host part"
const noAddress = "no available IPs in pool p"
const inPool = annotated({ "address-pool": "p" })

const scenes: Readonly<Record<string, readonly [Scene, Partial<ReturnType<typeof decide>>]>> = {
  "a Service whose address is also a node's takes that one again, before one that another Service may want back": [
    { pools: two, nodes: "10.0.0.1 10.0.0.2", retained: { "ns/old": "10.0.0.1", "ns/web": "10.0.0.2" } },
    {
      gets: "10.0.0.2",
      notes: [`${notRestored}: 10.0.0.2 is also the address of node n1`, "10.0.0.2 is also the address of node n1"],
    },
  ],
  "a BGPPeer's source address is skipped while another address is free": [
    { pools: two, source: "10.0.0.1" },
    { gets: "10.0.0.2" },
  ],
  "a Service gets its own half of a pair back, although the other half is retained for somebody else": [
    {
      pools: both,
      web: required,
      taken: "fc00::2",
      retained: { "ns/old": "10.0.0.1 fc00::1", "x/a": "10.0.0.2", "ns/web": "10.0.0.2" },
    },
    {
      gets: "10.0.0.2 fc00::1",
      notes: [
        "fc00::1 is reassigned because no equally good address is free. The address was retained for Service ns/old, which had it before",
      ],
    },
  ],
  "of two retained addresses, the one that was released first is reused": [
    { pools: two, retained: { "x/a": "10.0.0.2", "z/a": "10.0.0.1" } },
    { gets: "10.0.0.2" },
  ],
  "an address that is retained twice is as safe as its newer record": [
    { pools: two, retained: { "a/a": "10.0.0.1", "b/a": "10.0.0.2", "c/a": "10.0.0.1" } },
    { gets: "10.0.0.2" },
  ],
  "of equally bad addresses, the lowest is taken": [{ pools: two, nodes: "10.0.0.2 10.0.0.1" }, { gets: "10.0.0.1" }],
  "of two pools' pairs, the one is taken whose worse half hurts less": [
    {
      pools: { a: ["10.0.0.1/32", "fc00::1/128"], b: ["10.0.1.1/32", "fc01::1/128"] },
      web: required,
      retained: { "x/a": "10.0.1.1", "y/a": "fc01::1", "z/a": "fc00::1" },
    },
    { gets: "10.0.1.1 fc01::1" },
  ],
  "a Service that now has one family gets only that address back": [
    { pools: both, retained: { "ns/web": "fc00::2" } },
    { gets: "10.0.0.1" },
  ],
  "a Service that has become dual-stack gets its address back, and another beside it": [
    { pools: both, web: required, retained: { "ns/web": "10.0.0.2" } },
    { gets: "10.0.0.2 fc00::1", notes: [restored] },
  ],
  "a Service that has become dual-stack gets its address back from its requested pool": [
    { pools: both, web: { ...required, ...inPool }, retained: { "ns/web": "10.0.0.2" } },
    { gets: "10.0.0.2 fc00::1", notes: [restored] },
  ],
  "a Service that has lost a family gets the other address back from its requested pool": [
    { pools: both, web: inPool, retained: { "ns/web": "10.0.0.2 fc00::2" } },
    { gets: "10.0.0.2", notes: [restored] },
  ],
  "a Service that has lost a family gets the other address back": [
    { pools: both, retained: { "ns/web": "10.0.0.2 fc00::2" } },
    { gets: "10.0.0.2" },
  ],
  "a Service that requests another pool does not get its old address back": [
    { pools: { ...one, q: ["10.0.1.1/32"] }, web: inPool, retained: { "ns/web": "10.0.1.1" } },
    { gets: "10.0.0.1", notes: [`${notRestored}: 10.0.1.1 is in no pool that the Service can use`] },
  ],
  "a Service is told who has its former address": [
    { pools: two, taken: "10.0.0.1", retained: { "ns/web": "10.0.0.1" } },
    { gets: "10.0.0.2", notes: [`${notRestored} 10.0.0.1: the address is already in use by Service x/10.0.0.1`] },
  ],
  "a Service does not get its former address back if that is now excluded": [
    { pools: two, marks: { exclude: "10.0.0.1" }, taken: "10.0.0.2", retained: { "ns/web": "10.0.0.1" } },
    { gets: "" },
  ],
  "a Service does not get its former address back if that is now a node's": [
    { pools: two, nodes: "10.0.0.1", retained: { "ns/web": "10.0.0.1" } },
    { gets: "10.0.0.2" },
  ],
  "a dual-stack Service takes one family rather than a node's address as the other": [
    { pools: { a: ["10.0.0.1/32", "fc00::1/128"], b: ["10.0.1.1/32"] }, web: dualStack, nodes: "fc00::1" },
    { gets: "10.0.1.1" },
  ],
  "a Service that prefers IPv6 gets IPv4 if there is nothing else": [
    { pools: one, web: { ...dualStack, ipFamilies: ["IPv6", "IPv4"] } },
    { gets: "10.0.0.1" },
  ],
  "a Service that requires both families gets no half from two pools": [
    { pools: { ...one, q: ["10.0.1.1/32"] }, web: { ...required, ...annotated({ "address-pool": "p,q" }) } },
    { gets: "" },
  ],
  "a Service keeps a pair from two pools after its request is removed": [
    {
      pools: { ...one, q: ["fc00::1/128"] },
      web: { ...required, ...holding("10.0.0.1", "fc00::1"), ...annotated({ "ip-allocated-from-pool": "p,q" }) },
    },
    { gets: "10.0.0.1 fc00::1" },
  ],
  "a Service stays in the pool that it requests": [
    { pools: two, web: { ...inPool, ...holding("10.0.0.2") } },
    { gets: "10.0.0.2", events: "" },
  ],
  "a Service that requests another address moves": [
    {
      pools: two,
      web: { ...holding("10.0.0.1"), loadBalancerIP: "10.0.0.2", ...annotated({ "ip-allocated-from-pool": "p" }) },
    },
    { gets: "10.0.0.2", isWritten: true },
  ],
  "a Service that asks for one new address in place of its pair does not bypass the checks": [
    {
      pools: both,
      routers: "10.0.0.2",
      web: { ...dualStack, ...holding("10.0.0.1", "fc00::1"), loadBalancerIP: "10.0.0.2" },
    },
    { gets: "10.0.0.1 fc00::1", condition: "AddressOfRouter" },
  ],
  "a hostname in the status does not cost a Service its address": [
    { pools: two, web: holding("", "10.0.0.2") },
    { gets: "10.0.0.2" },
  ],
  "a Service is not said to come from a pool that selects it if the pool is open": [
    { pools: one },
    { why: "gets 10.0.0.1 (pool p, assigned automatically)" },
  ],
  "a Service is warned once of a node's address that it requests": [
    { pools: one, nodes: "10.0.0.1", web: { loadBalancerIP: "10.0.0.1" } },
    { events: "IPAllocated AddressInUse" },
  ],
  "a Service is not warned of its own external IP": [
    { pools: one, web: { loadBalancerIP: "10.0.0.1", externalIPs: ["10.0.0.1"] } },
    { events: "IPAllocated" },
  ],
  "a full pool names the router that has its last address": [
    { pools: one, web: inPool, routers: "10.0.0.1" },
    {
      gets: "",
      why: `${noAddress}: 10.0.0.1 is also the gateway of node n1, and a router's address is never assigned`,
    },
  ],
  "a full pool does not blame a router of the other family": [
    { pools: { p: ["10.0.0.1/32", "fc00::1/128"] }, web: inPool, taken: "10.0.0.1", routers: "fc00::1" },
    { why: noAddress },
  ],
  "a full pool does not blame a router whose address a Service has": [
    { pools: one, web: inPool, taken: "10.0.0.1", routers: "10.0.0.1" },
    { why: noAddress },
  ],
  "a full pool does not blame a router whose address is excluded": [
    { pools: two, marks: { exclude: "10.0.0.2" }, web: inPool, taken: "10.0.0.1", routers: "10.0.0.2" },
    { why: noAddress },
  ],
  "a retained address of the other family is no way out of a full pool": [
    { pools: { p: ["10.0.0.1/32", "fc00::1/128"] }, taken: "10.0.0.1", retained: { "x/a": "fc00::1" } },
    { gets: "" },
  ],
  "an excluded range does not hide the retained address that is left": [
    { pools: two, marks: { exclude: "10.0.0.1" }, retained: { "x/a": "10.0.0.1", "x/b": "10.0.0.2" } },
    { gets: "10.0.0.2" },
  ],
  "an exclusion takes nothing from the other ranges": [
    {
      pools: { p: ["10.0.0.4/32", "10.0.0.8/32", "::a00:1/128"] },
      marks: { exclude: "10.0.0.1,10.0.0.10,::a00:4" },
      taken: "10.0.0.4 10.0.0.8",
    },
    { gets: "" },
  ],
  "a sharer does not join a Service on a router's address": [
    { pools: two, web: sharing(80), shared: "10.0.0.1", routers: "10.0.0.1" },
    { gets: "10.0.0.2" },
  ],
  "a sharer joins in a full pool, also in its second range": [
    { pools: { p: ["10.0.0.9/32", "10.0.0.1/32"] }, web: sharing(80), taken: "10.0.0.9", shared: "10.0.0.1" },
    { gets: "10.0.0.1" },
  ],
  "a sharer gets the first range, although it could share a lower address of the second": [
    { pools: { p: ["10.0.0.9/32", "10.0.0.1/32"] }, web: sharing(80), shared: "10.0.0.1" },
    { gets: "10.0.0.9" },
  ],
  "an IPv4 sharer does not get the number of a shared IPv6 address": [
    { pools: { p: ["10.0.0.1/32", "::a00:1/128"] }, web: sharing(80), nodes: "10.0.0.1", shared: "::a00:1" },
    { events: "IPAllocated AddressInUse" },
  ],
  "an address that another Service still shows is skipped": [{ pools: two, shown: "10.0.0.1" }, { gets: "10.0.0.2" }],
  "a renumbered Service is told that it has kept its host part": [
    { ...renumbered, web: holding("10.0.0.7") },
    { gets: "10.1.0.7", notes: [keptHostPart] },
  ],
  "a Service that requests its host part is told that it was renumbered": [
    { ...renumbered, web: { ...holding("10.0.0.7"), loadBalancerIP: "0.0.0.7" } },
    { notes: [keptHostPart], why: "gets 10.1.0.7 (pool p, requested by address)" },
  ],
  "a Service keeps its host part in the pool that it requests": [
    { ...renumbered, web: { ...inPool, ...holding("10.0.0.7") } },
    { gets: "10.1.0.7" },
  ],
  "a Service does not show an address outside every pool if the new pool is full": [
    { ...renumbered, pools: { p: ["10.1.0.7/32"] }, taken: "10.1.0.7", web: holding("10.0.0.7") },
    { gets: "" },
  ],
  "a host part is not looked for in another namespace's pool": [
    { ...renumbered, pools: { p: only(["10.1.0.0/24"], "x"), q: ["10.2.0.0/24"] }, web: holding("10.0.0.7") },
    { gets: "10.2.0.7", notes: [keptHostPart.replace("10.1", "10.2")] },
  ],
  "a move to an ordinary pool is not called renumbering": [
    { pools: one, retained: { "ns/web": "192.0.2.7" } },
    { events: "IPAllocated" },
  ],
  "a move between two pools that exist is not called renumbering": [
    {
      ...renumbered,
      pools: { p: ["10.1.0.0/24"], q: ["10.0.0.0/24"] },
      web: inPool,
      retained: { "ns/web": "10.0.0.7" },
    },
    { events: "IPAllocated" },
  ],
  "a Service follows the address that the DHCP server has replaced": [
    {
      pools: two,
      marks: { "keep-host-bits": "ipv4=8", "replaced-addresses": "10.9.0.1=10.0.0.2" },
      web: holding("10.9.0.1"),
    },
    { gets: "10.0.0.2", notes: ["the DHCP server has replaced 10.9.0.1 with 10.0.0.2", restored] },
  ],
  "a Service that did not get the replacement is not told that it did": [
    { pools: two, marks: { "replaced-addresses": "10.9.0.1=10.0.0.2" }, taken: "10.0.0.2", web: holding("10.9.0.1") },
    { gets: "10.0.0.1", notes: [`${notRestored} 10.0.0.2: the address is already in use by Service x/10.0.0.2`] },
  ],
  "a Service with an unreadable cluster IP does not lose its pool's name": [
    { pools: one, web: { clusterIPs: ["x"], ...holding("10.0.0.1"), ...annotated({ "ip-allocated-from-pool": "p" }) } },
    { annotated: [] },
  ],
  "a Service whose only cluster IP is IPv4 does not keep an IPv6 address": [
    { pools: both, web: { ipFamilyPolicy: "PreferDualStack", ...holding("fc00::1") } },
    { gets: "10.0.0.1" },
  ],
  "avoidBuggyIPs costs no IPv6 address": [
    { pools: { p: { addresses: ["fc00::100/128"], avoidBuggyIPs: true } }, web: { clusterIPs: ["fd00::1"] } },
    { gets: "fc00::100" },
  ],
  "an excluded IPv6 address takes no IPv4 address of the same number": [
    { pools: { p: ["10.0.0.1/32", "::a00:1/128"] }, marks: { exclude: "::a00:1" } },
    { gets: "10.0.0.1" },
  ],
  "a sharer takes a free address of the second range before a shared one of the third": [
    {
      pools: { p: ["10.0.0.1/32", "10.0.0.3/32", "10.0.0.5/32"] },
      web: sharing(80),
      taken: "10.0.0.1",
      shared: "10.0.0.5",
    },
    { gets: "10.0.0.3" },
  ],
  "a Service does not get its address back from a pool that no longer selects it": [
    {
      pools: {
        ...one,
        q: { addresses: ["10.0.1.1/32"], serviceAllocation: { serviceSelectors: [{ matchLabels: { a: "b" } }] } },
      },
      retained: { "ns/web": "10.0.1.1" },
    },
    { gets: "10.0.0.1", notes: [`${notRestored}: 10.0.1.1 is in no pool that the Service can use`] },
  ],
  "a Service is told once why it cannot keep its host part": [
    { ...renumbered, pools: { p: ["10.1.0.1/32"] }, web: holding("10.0.0.7") },
    { notes: ["10.0.0.7 is renumbered to 10.1.0.1, because its host part is not available in the pool"] },
  ],
  "a renumbered address is not called the Service's previous one": [
    { ...renumbered, web: { ...holding("10.0.0.7"), ...annotated({ "ip-allocated-from-pool": "p" }) } },
    { notes: [keptHostPart] },
  ],
  "a Service without a cluster IP is told so": [{ pools: one, web: { clusterIPs: [] } }, { condition: "NoClusterIPs" }],
  "a Service with too few cluster IPs is told so": [
    { pools: one, web: { ipFamilyPolicy: "RequireDualStack" } },
    { condition: "TooFewClusterIPs" },
  ],
  "a Service with an unreadable cluster IP gets no address": [{ pools: one, web: { clusterIPs: ["x"] } }, { gets: "" }],
  "a Service with an unreadable cluster IP keeps its status and annotation": [
    { pools: one, web: { clusterIPs: ["x"], ...holding("10.0.0.1"), ...annotated({ "ip-allocated-from-pool": "p" }) } },
    { gets: "10.0.0.1", condition: "UnknownFamily" },
  ],
}
for (const [title, [scene, expected]] of Object.entries(scenes)) test(title, (t) => t.like(decide(scene), expected))

const describeUses = (resources: Partial<ConfigResources>) =>
  Array.from(findConfiguredAddresses({ ...nothing, ...resources }).values(), ({ text }) => text)

test("only a pool that is the nodes' whole subnet avoids its network and broadcast addresses", (t) => {
  const avoided = (cidr: string, address: string) =>
    [...findConfiguredAddresses({ ...withNode(address), pools: poolResourcesOf({ p: [cidr] }) }).keys()].slice(1)
  t.deepEqual(avoided("10.0.0.0/24", "10.0.0.9"), ["10.0.0.0", "10.0.0.255"])
  t.deepEqual(avoided("10.0.0.0/25", "10.0.0.9"), [])
  t.deepEqual(avoided("fc00::/64", "fc00::9"), ["fc00::"])
})

test("a router whose address is in a node's label is not taken over", (t) => {
  const from = (source: string) => ({
    nodes: [node("n1", { tor: "10.0.0.1" })],
    peers: [
      {
        ...peerNamed("r", { myASN: 1, peerAddress: "192.0.2.1" }),
        annotations: { "troupe.dev/peer-address-from": source },
      },
    ],
  })
  t.deepEqual(describeUses(from("label:tor")), ["10.0.0.1 is also the address of BGPPeer r"])
  t.deepEqual(describeUses(from("other:tor")), [])
})

test("a gateway's message names the same node, whichever reports first", (t) => {
  const gateways = ["a", "b"].map((name) => ({ node: name, addresses: list("10.0.0.1") }))
  for (const order of [gateways, gateways.toReversed()])
    t.deepEqual(describeUses({ gateways: order }), ["10.0.0.1 is also the gateway of node a"])
})

test("an address that Troupe has assigned is not blamed on another load balancer", (t) =>
  t.false(findServiceAddresses(service("ns/web", holding("10.0.0.1")), "").has(ip("10.0.0.1"))))

test("the addresses of nodes stay avoided after a new list of Services, and those of deleted Services do not", (t) => {
  const claims = new ClaimTable(0)
  claims.setKnownUses("configuration", findConfiguredAddresses(withNode("10.0.0.1")))
  for (const [key, address] of [
    ["x/stays", "10.0.0.2"],
    ["x/gone", "10.0.0.3"],
  ] as const)
    claims.setKnownUses(key, findServiceAddresses(service(key, { clusterIPs: [address] }), ""))
  claims.pruneKnownUses(new Set(["x/stays"]))
  claims.setPools(poolsOf({ p: ["10.0.0.0/24"] }))
  const changes = claims.takeChanges().get("p") ?? []
  t.deepEqual(
    [...changes].flatMap(([address, { use }]) => (use ? address : [])),
    ["10.0.0.1", "10.0.0.2"],
  )
})

test("a Service that is being renumbered reserves only the address that it would get", (t) => {
  const pools = compilePools({ ...renumbered, pools: { p: ["10.1.0.0/24"], q: ["10.2.0.0/24"] } })
  const claims = (facts: Facts) => {
    const claims = new ClaimTable(0)
    claims.setPools(pools)
    claims.hold(service("ns/web", { ...holding("10.0.0.7"), ...facts }), list("10.0.0.7"), [])
    return [...claims.takeChanges().values()].flatMap((changes) => [...changes.keys()])
  }
  t.deepEqual(claims({}), ["10.1.0.7"])
  t.deepEqual(claims({ loadBalancerIP: "10.2.0.7" }), ["10.2.0.7"])
  t.deepEqual(claims({ loadBalancerIP: "nonsense" }), [])
  t.deepEqual(claims({ type: "ClusterIP" }), [])
})

/** Returns a retention table, and functions that change and list its records. */
function startRetention() {
  const { retention } = new ClaimTable(100_000)
  retention.setPools(poolsOf(two))
  return {
    retention,
    update: (key: string, addresses: string, facts?: Facts) =>
      retention.update(service(key, facts), list(addresses), 0),
    listRecords: () =>
      Array.from(
        retention.claims,
        ([key, claims]) => `${key} ${claims.flatMap(({ addresses }) => addresses).join(" ")}`,
      ),
  }
}

test("a Service that takes a neighbor's retained address ends that record, unless it can share", (t) => {
  const { update, listRecords } = startRetention()
  update("ns/old", "10.0.0.1")
  update("ns/old", "")
  update("ns/sharer", "10.0.0.1", sharing(1))
  t.deepEqual(listRecords(), ["ns/old 10.0.0.1", "ns/sharer 10.0.0.1"])
  update("ns/new", "10.0.0.1")
  t.deepEqual(listRecords(), ["ns/sharer 10.0.0.1", "ns/new 10.0.0.1"])
})

test("a record expires only after its release, and is no eviction", (t) => {
  const { retention, update, listRecords } = startRetention()
  update("ns/held", "10.0.0.1")
  update("ns/gone", "10.0.0.2")
  update("ns/gone", "")
  t.deepEqual([...retention.byAddress.keys()], ["10.0.0.2"])
  retention.prune(100_000)
  t.deepEqual([listRecords(), retention.byAddress.size, retention.evictions], [["ns/held 10.0.0.1"], 0, 0])
})

test("a stale line of the ConfigMap does not undo a release that is not saved yet", (t) => {
  const { retention, update, listRecords } = startRetention()
  const stored = new Map([["ns/web", [{ cause: "held", addresses: list("10.0.0.1"), sinceMs: 0 } as const]]])
  update("ns/web", "10.0.0.2")
  update("ns/web", "")
  retention.merge(stored, stored, 0)
  t.deepEqual(listRecords(), ["ns/web 10.0.0.2"])
})

test("plan does not count a Service in a pool that it has left", (t) => {
  const table = new AllocationTable(poolsOf({ ...one, q: ["10.0.1.1/32"] }))
  const terms = getSharingConstraints(service("ns/web"))
  const countAssigned = () => Array.from(table.getCounters().values(), ({ assigned }) => assigned.ipv4)
  table.adopt({ terms, addresses: list("10.0.0.1") })
  table.handle({ kind: "assign", pool: "q", terms, addresses: list("10.0.1.1"), dryRun: true })
  t.deepEqual(countAssigned(), [1n, 0n])
  table.adopt({ terms, addresses: list("10.0.1.1") })
  t.deepEqual(countAssigned(), [0n, 1n])
  table.handle({ kind: "release", key: "ns/web" })
  t.deepEqual(countAssigned(), [0n, 0n])
})

test("a shared address stays taken until its last Service is gone, and free ones go lowest first", (t) => {
  const table = new AllocationTable(poolsOf({ p: ["10.0.0.0/28"] }))
  const create = (name: string, facts?: Facts) =>
    decideAllocation(service(`ns/${name}`, facts), table).decision.ingress.join()
  for (const port of [1, 2]) create(`sharer${port}`, sharing(port))
  const names = Array.from({ length: 12 }, (_, i) => String(i + 1))
  for (const name of names) create(name)
  for (const name of ["sharer1", 7, 2, 12, 9, 1, 11, 4, 10, 3, 8, 6, 5]) table.release(`ns/${name}`)
  t.deepEqual(
    names.map((name) => create(name)),
    names.map((name) => `10.0.0.${name}`),
  )
})

test("requests are served first, then returning Services, and a change costs nobody its place", (t) => {
  const { retention, update } = startRetention()
  update("ns/returns", "10.0.0.1")
  update("ns/returns", "")
  const queue = new ReconcileQueue(retention)
  const requests = { loadBalancerIP: "10.0.0.2" }
  for (const name of ["a", "b", "a", "returns"]) queue.add(service(`ns/${name}`))
  queue.add(service("ns/restless", requests), true)
  queue.add(service("ns/requests", requests))
  t.deepEqual([...queue], ["ns/requests", "ns/returns", "ns/a", "ns/b", "ns/restless"])
})

test("Services with the same Pods may share, however their selectors are ordered", (t) => {
  const getBackend = (selector: ParsedService["selector"]) =>
    getSharingConstraints(service("ns/web", { externalTrafficPolicy: "Local", selector })).backend
  t.is(getBackend({ a: "1", b: "2" }), getBackend({ b: "2", a: "1" }))
})

test("a node's address stays avoided when a Service stops listing it, and an address that is no longer shown is free", (t) => {
  const [claims, pools] = [new ClaimTable(0), poolsOf({ p: ["10.0.0.0/24"] })]
  claims.setPools(pools)
  claims.setKnownUses("configuration", findConfiguredAddresses(withNode("10.0.0.1")))
  claims.setKnownUses("x/y", findServiceAddresses(service("x/y", { externalIPs: ["10.0.0.1"] }), ""))
  claims.setKnownUses("x/y", undefined)
  for (const shown of ["10.0.0.2", "10.0.0.3"]) claims.hold(service("x/y"), list(shown), [])
  const changes = Array.from(claims.takeChanges().get("p") ?? [], ([address, why]) => [address, ...Object.keys(why)])
  t.deepEqual(changes, [["10.0.0.1", "use", "isNode"], ["10.0.0.2"], ["10.0.0.3", "holders"]])
})
