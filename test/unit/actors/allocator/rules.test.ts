import test from "ava"
import { AllocationTable } from "../../../../decisions/allocation/allocation-table.ts"
import { orderAdoptions } from "../../../../actors/allocator/allocator-state.ts"
import { countPoolCapacity } from "../../../../decisions/allocation/capacity.ts"
import { needsReconcile } from "../../../../actors/allocator/allocator.ts"
import { addressConditionType } from "../../../../decisions/allocation/condition.ts"
import { decideAllocation } from "../../../../decisions/allocation/decide.ts"
import { getStackFamily } from "../../../../decisions/allocation/families.ts"
import { buildAllocationLogLines } from "../../../../actors/allocator/log-lines.ts"
import { describeRefusal } from "../../../../decisions/allocation/reasons.ts"
import {
  parseRequestedAddresses,
  getRequestedPool,
  getSharingConstraints,
} from "../../../../decisions/allocation/request.ts"
import type { IPAddressPoolSpec, ParsedNamespace, ParsedService } from "../../../../config/objects.ts"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { Pool } from "../../../../config/snapshot.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { nothing } from "../../../support/configuration.ts"
import { poolResourcesOf, type PoolSpecs, poolsOf } from "../../../support/pools.ts"
import { dualStack, holding, service } from "../../../support/service.ts"

/** MetalLB's allocation rules as tables. Each row has an input and the expected result. */

const poolsWith = (specs: PoolSpecs, namespaces: readonly ParsedNamespace[]): ReadonlyMap<string, Pool> => {
  const result = compileConfiguration({ ...nothing, pools: poolResourcesOf(specs), namespaces })
  if (!result.ok) throw new Error(result.error.map(({ text }) => text).join("; "))
  return result.value.pools
}

// Sharing terms: ports, sharing key, backend key.

const selector = { b: "2", a: "1" }
for (const [what, facts, want] of [
  [
    "every port with its protocol; node and target port play no part",
    {
      ports: [
        { protocol: "TCP", port: 80 },
        { protocol: "UDP", port: 53 },
        { protocol: "SCTP", port: 9 },
      ],
    },
    { ports: ["TCP/80", "UDP/53", "SCTP/9"] },
  ],
  ["no annotation: no sharing key", {}, { sharing: "" }],
  ["the sharing key", { annotations: { "metallb.io/allow-shared-ip": "k" } }, { sharing: "k" }],
  ["the deprecated one", { annotations: { "metallb.universe.tf/allow-shared-ip": "old" } }, { sharing: "old" }],
  [
    "an empty new one hides it",
    { annotations: { "metallb.io/allow-shared-ip": "", "metallb.universe.tf/allow-shared-ip": "old" } },
    { sharing: "" },
  ],
  ["Local: the pod selector, sorted by key", { externalTrafficPolicy: "Local", selector }, { backend: "a=1,b=2" }],
  ["Local without a selector", { externalTrafficPolicy: "Local", selector: {} }, { backend: "" }],
  ["Cluster: no backend key", { externalTrafficPolicy: "Cluster", selector }, { backend: "" }],
] as const satisfies readonly (readonly [string, Partial<ParsedService>, object])[])
  test(`keys of a Service: ${what}`, (t) => t.like(getSharingConstraints(service("ns/web", facts)), want))

const key = { annotations: { "metallb.io/allow-shared-ip": "k", "metallb.io/loadBalancerIPs": "10.0.0.1" } }
const local = { ...key, externalTrafficPolicy: "Local" }
const on = (port: number) => ({ ports: [{ protocol: "TCP", port }] })
for (const [what, first, second, shares] of [
  ["one key, disjoint ports", key, { ...key, ...on(81) }, true],
  ["one Local, one Cluster", { ...local, selector }, { ...key, ...on(81) }, false],
  ["one Local without a selector, one Cluster", { ...local, selector: {} }, { ...key, ...on(81) }, true],
  ["both Local with one selector", { ...local, selector }, { ...local, selector, ...on(81) }, true],
  ["both Local with different selectors", { ...local, selector }, { ...local, selector: { a: "1" }, ...on(81) }, false],
] as const satisfies readonly (readonly [string, Partial<ParsedService>, Partial<ParsedService>, boolean])[])
  test(`sharing between Services: ${what}`, (t) => {
    const table = new AllocationTable(poolsOf({ p: ["10.0.0.0/24"] }))
    t.deepEqual(decideAllocation(service("ns/first", first), table).decision.ingress, ["10.0.0.1"])
    t.deepEqual(decideAllocation(service("ns/second", second), table).decision.ingress, shares ? ["10.0.0.1"] : [])
  })

test("a Service with a sharing key takes the first usable address, shared or not", (t) => {
  const table = new AllocationTable(poolsOf({ p: ["10.0.0.0/24"] }))
  const sharing = { annotations: { "metallb.io/allow-shared-ip": "k" } }
  decideAllocation(service("ns/first", key), table)
  t.deepEqual(decideAllocation(service("ns/second", { ...sharing, ...on(81) }), table).decision.ingress, ["10.0.0.0"])
})

// Pool eligibility, on request and for automatic assignment.

const red = [{ name: "ns", labels: { team: "red" } }]
for (const [what, serviceAllocation, facts, requested, automatic] of [
  ["absent", undefined, {}, true, "open"],
  ["empty: preferred for every Service", {}, {}, true, "pinned"],
  ["a priority alone: the same", { priority: 5 }, {}, true, "pinned"],
  ["its namespace", { namespaces: ["ns"] }, {}, true, "pinned"],
  ["another namespace", { namespaces: ["other"] }, {}, false, "never"],
  ["its namespace's labels", { namespaceSelectors: [{ matchLabels: { team: "red" } }] }, {}, true, "pinned"],
  [
    "either: names and labels are one set",
    { namespaces: ["other"], namespaceSelectors: [{ matchLabels: { team: "red" } }] },
    {},
    true,
    "pinned",
  ],
  [
    "labels that no namespace has: closed, where MetalLB leaves it open to requests",
    { namespaceSelectors: [{ matchLabels: { team: "blue" } }] },
    {},
    false,
    "never",
  ],
  ["its own labels", { serviceSelectors: [{ matchLabels: { a: "b" } }] }, { labels: { a: "b" } }, true, "pinned"],
  ["other labels", { serviceSelectors: [{ matchLabels: { a: "b" } }] }, { labels: { a: "c" } }, false, "never"],
  [
    "one of several selectors",
    { serviceSelectors: [{ matchLabels: { a: "b" } }, { matchLabels: { c: "d" } }] },
    { labels: { c: "d" } },
    true,
    "pinned",
  ],
  [
    "namespace and labels must both fit",
    { namespaces: ["ns"], serviceSelectors: [{ matchLabels: { a: "b" } }] },
    {},
    false,
    "never",
  ],
  [
    "the pod selector is not the labels",
    { serviceSelectors: [{ matchLabels: { app: "web" } }] },
    { selector: { app: "web" } },
    false,
    "never",
  ],
] as const satisfies readonly (readonly [
  string,
  IPAddressPoolSpec["serviceAllocation"],
  Partial<ParsedService>,
  boolean,
  "open" | "pinned" | "never",
])[]) {
  test(`serviceAllocation, ${what}`, (t) => {
    const spec: IPAddressPoolSpec = omitUndefined({ addresses: ["10.0.9.0/24"], serviceAllocation })
    const requests = { annotations: { "metallb.io/address-pool": "p" } }
    const named = decideAllocation(
      service("ns/web", { ...facts, ...requests }),
      new AllocationTable(poolsWith({ p: spec }, red)),
    )
    t.is(named.decision.state, requested ? "assigned" : "waiting")
    // An unrestricted pool that sorts first by name.
    const pools = poolsWith({ a: ["10.0.0.0/24"], p: spec }, red)
    const chosen = decideAllocation(service("ns/web", facts), new AllocationTable(pools)).decision
    t.is(chosen.pool, automatic === "pinned" ? "p" : "a")
    const alone = decideAllocation(service("ns/web", facts), new AllocationTable(poolsWith({ p: spec }, red))).decision
    t.is(alone.state, automatic === "never" ? "waiting" : "assigned")
  })
}

for (const [what, priorities, want] of [
  ["lower numbers first", { a: 20, b: 10 }, "b"],
  ["0 is last", { a: 0, b: 10 }, "b"],
  ["unset is 0", { a: undefined, b: 10 }, "b"],
  ["negative ones are last too", { a: -5, b: 10 }, "b"],
  ["equal: by name", { b: 7, a: 7 }, "a"],
] as const)
  test(`priority: ${what}`, (t) => {
    const specs = Object.entries(priorities).map(([name, priority], i) => [
      name,
      {
        addresses: [`10.0.${i}.0/24`],
        serviceAllocation: omitUndefined({ namespaces: ["ns"], priority }),
      },
    ])
    const table = new AllocationTable(poolsOf(Object.fromEntries(specs) as PoolSpecs))
    t.is(decideAllocation(service("ns/web"), table).decision.pool, want)
  })

test("pinned pools that are full or lack the family fall through to unrestricted pools", (t) => {
  const pools = poolsOf({
    a: { addresses: ["10.0.1.0/32"], serviceAllocation: { namespaces: ["ns"] } },
    b: ["10.0.2.0/24", "fc00::/120"],
  })
  const table = new AllocationTable(pools)
  t.is(decideAllocation(service("ns/one"), table).decision.pool, "a")
  t.is(decideAllocation(service("ns/two"), table).decision.pool, "b")
  t.is(decideAllocation(service("ns/six", { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }), table).decision.pool, "b")
})

// Families.

for (const [addresses, want] of [
  [["10.0.0.1"], "ipv4"],
  [["fc00::1"], "ipv6"],
  [["::ffff:10.0.0.1"], "ipv4"],
  [["10.0.0.1", "fc00::1"], "dual"],
  [["fc00::1", "10.0.0.1"], "dual"],
  [["x"], 'IPFamilyForAddresses: Invalid address ["x"]'],
  [["10.0.0.1", "x"], 'IPFamilyForAddresses: Invalid address ["10.0.0.1" "x"]'],
  [["10.0.0.1", "10.0.0.2"], 'IPFamilyForAddresses: same address family ["10.0.0.1" "10.0.0.2"]'],
  [[], "IPFamilyForAddresses: invalid ips length 0 []"],
  [["10.0.0.1", "fc00::1", "10.0.0.2"], 'IPFamilyForAddresses: invalid ips length 3 ["10.0.0.1" "fc00::1" "10.0.0.2"]'],
] as const)
  test(`family of [${addresses.join(" ")}]`, (t) => {
    const family = getStackFamily(addresses)
    t.is(family.ok ? family.value : describeRefusal(family.error), want)
  })

const v4 = ["10.0.0.0/30"]
const v6 = ["fc00::/126"]
const six = { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }
const require = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
const single = { ...dualStack, ipFamilyPolicy: "SingleStack" }
const sixFirst = { ...dualStack, ipFamilies: ["IPv6", "IPv4"] }
for (const [what, pools, facts, want] of [
  ["IPv4 from the first pool that has one", { a: v6, b: v4, c: ["10.0.1.0/30"] }, {}, "b 10.0.0.0"],
  ["IPv6 likewise", { a: v4, b: v6 }, six, "b fc00::"],
  ["IPv4, and no pool has one", { a: v6 }, {}, "no available IPs"],
  [
    "both required: the first pool that has both",
    { a: v4, b: v6, c: ["10.0.1.0/30", "fc01::/126"] },
    require,
    "c 10.0.1.0 fc01::",
  ],
  ["both required, and no pool has both", { a: v4, b: v6 }, require, "no available IPs"],
  [
    "both preferred: a pool with both, though it comes later",
    { a: v4, b: ["10.0.1.0/30", ...v6] },
    dualStack,
    "b 10.0.1.0 fc00::",
  ],
  ["both preferred, none has both: the primary family", { a: v6, b: v4 }, dualStack, "b 10.0.0.0"],
  ["the primary family is the first of ipFamilies", { a: v4, b: v6 }, sixFirst, "b fc00::"],
  ["both preferred, and only the other family is there", { a: v6 }, dualStack, "a fc00::"],
  ["two cluster IPs with SingleStack, which Kubernetes never makes", { a: [...v4, ...v6] }, single, "no available IPs"],
  ["IPv4 comes first regardless of ipFamilies", { a: [...v6, ...v4] }, sixFirst, "a 10.0.0.0 fc00::"],
  [
    "within a tier before priority, but never across: pinned pools come first",
    { a: { addresses: v4, serviceAllocation: { namespaces: ["ns"] } }, b: ["10.0.1.0/30", ...v6] },
    dualStack,
    "a 10.0.0.0",
  ],
] as const satisfies readonly (readonly [string, PoolSpecs, Partial<ParsedService>, string])[])
  test(`families, automatic: ${what}`, (t) => {
    const { decision } = decideAllocation(service("ns/web", facts), new AllocationTable(poolsOf(pools)))
    const failed = 'Failed to allocate IP for "ns/web": '
    const [event] = decision.events
    t.is(
      decision.pool === undefined
        ? (event?.message.slice(failed.length) ?? "")
        : [decision.pool, ...decision.ingress].join(" "),
      want,
    )
  })

for (const [what, pool, facts, want] of [
  ["IPv4 of a dual pool", [...v4, ...v6], {}, "10.0.0.0"],
  ["IPv6 of a dual pool", [...v4, ...v6], six, "fc00::"],
  ["a family that it lacks", v4, six, "no available IPs in pool p for IPv6 IPFamily"],
  ["both required", [...v4, ...v6], require, "10.0.0.0 fc00::"],
  ["both required, one missing", v4, require, "no available IPs in pool p for dual IPFamily"],
  ["both preferred, one missing", v6, dualStack, "fc00::"],
  ["two cluster IPs with SingleStack", [...v4, ...v6], single, "no available IPs in pool p for dual IPFamily"],
] as const satisfies readonly (readonly [string, readonly string[], Partial<ParsedService>, string])[])
  test(`families, of a requested pool: ${what}`, (t) => {
    const requests = { ...facts, annotations: { "metallb.io/address-pool": "p" } }
    const { decision } = decideAllocation(service("ns/web", requests), new AllocationTable(poolsOf({ p: pool })))
    const failed = 'Failed to allocate IP for "ns/web": '
    t.is(
      decision.pool === undefined
        ? (decision.events[0]?.message.slice(failed.length) ?? "")
        : decision.ingress.join(" "),
      want,
    )
  })

// Requested addresses and pools.

const both = "service can not have both metallb.io/loadBalancerIPs and svc.Spec.LoadBalancerIP"
const newIPs = (text: string) => ({ annotations: { "metallb.io/loadBalancerIPs": text } })
for (const [what, facts, want] of [
  ["nothing", {}, ""],
  ["the field", { loadBalancerIP: "10.0.0.1" }, "10.0.0.1"],
  ["the annotation", newIPs("10.0.0.1"), "10.0.0.1"],
  ["two of them, with blanks, in the user's order", newIPs(" fc00::1 , 10.0.0.1 "), "fc00::1 10.0.0.1"],
  ["the deprecated annotation", { annotations: { "metallb.universe.tf/loadBalancerIPs": "10.0.0.1" } }, "10.0.0.1"],
  [
    "an empty new annotation hides the deprecated one, and lets the field count",
    {
      annotations: { "metallb.io/loadBalancerIPs": "", "metallb.universe.tf/loadBalancerIPs": "10.0.0.1" },
      loadBalancerIP: "10.0.0.2",
    },
    "10.0.0.2",
  ],
  ["both, even when equal", { ...newIPs("10.0.0.1"), loadBalancerIP: "10.0.0.1" }, both],
  ["both, and both unreadable", { ...newIPs("x"), loadBalancerIP: "y" }, both],
  [
    "an unreadable entry: the whole value is named",
    newIPs("10.0.0.1,x"),
    'invalid metallb.io/loadBalancerIPs: "10.0.0.1,x"',
  ],
  ["a comma too many", newIPs("10.0.0.1,"), 'invalid metallb.io/loadBalancerIPs: "10.0.0.1,"'],
  ["blanks alone", newIPs(" "), 'invalid metallb.io/loadBalancerIPs: " "'],
  ["an unreadable field", { loadBalancerIP: "x" }, 'invalid spec.loadBalancerIP "x"'],
  [
    "two of one family",
    newIPs("10.0.0.1,10.0.0.2"),
    'IPFamilyForAddresses: same address family ["10.0.0.1" "10.0.0.2"]',
  ],
  [
    "three",
    newIPs("10.0.0.1,fc00::1,fc00::2"),
    'IPFamilyForAddresses: invalid ips length 3 ["10.0.0.1" "fc00::1" "fc00::2"]',
  ],
] as const satisfies readonly (readonly [string, Partial<ParsedService>, string])[])
  test(`requested addresses: ${what}`, (t) => {
    const requested = parseRequestedAddresses(service("ns/web", facts))
    t.is(requested.ok ? requested.value.join(" ") : describeRefusal(requested.error), want)
  })

for (const [annotations, want] of [
  [{}, ""],
  [{ "metallb.io/address-pool": "p" }, "p"],
  [{ "metallb.universe.tf/address-pool": "old" }, "old"],
  [{ "metallb.io/address-pool": "", "metallb.universe.tf/address-pool": "old" }, ""],
] as const satisfies readonly (readonly [ParsedService["annotations"], string])[])
  test(`requested pool: ${JSON.stringify(annotations)}`, (t) =>
    t.is(getRequestedPool(service("ns/web", { annotations })), want))

const mismatch = (list: string) => `requested loadBalancer IP(s) [${list}] does not match the ipFamily of the service`
for (const [what, facts, want] of [
  ["an address of no pool", newIPs("192.0.2.1"), '["192.0.2.1"] is not allowed in config'],
  ["two addresses of two pools", { ...dualStack, ...newIPs("10.0.0.1,fc01::1") }, "10.0.0.1 fc01::1"],
  ["one address, both families preferred, which MetalLB refuses", { ...dualStack, ...newIPs("10.0.0.1") }, "10.0.0.1"],
  [
    "one address, both families required",
    { ...dualStack, ipFamilyPolicy: "RequireDualStack", ...newIPs("10.0.0.1") },
    mismatch('"10.0.0.1"'),
  ],
  ["two addresses, one family", newIPs("10.0.0.1,fc00::1"), mismatch('"10.0.0.1" "fc00::1"')],
  ["the other family", { ...six, ...newIPs("10.0.0.1") }, mismatch('"10.0.0.1"')],
  ["an address in use", newIPs("10.0.0.3"), 'can\'t change sharing key for "ns/web", address also in use by ns/first'],
  [
    "a buggy one of a pool that avoids them",
    newIPs("10.0.2.0"),
    '["10.0.2.0"] is not allowed in config: pool calm has avoidBuggyIPs, and skips addresses that end in .0 or .255',
  ],
  [
    "one of a pool for others",
    newIPs("10.0.3.1"),
    "pool others not compatible for ip assignment: the pool is restricted to Services in namespace other",
  ],
  ["one of a pool with autoAssign false: that is no matter", newIPs("10.0.4.1"), "10.0.4.1"],
] as const satisfies readonly (readonly [string, Partial<ParsedService>, string])[])
  test(`a request is met or the Service waits: ${what}`, (t) => {
    const pools = poolsOf({
      p: ["10.0.0.0/24", "fc00::/120"],
      q: ["10.0.1.0/24", "fc01::/120"],
      calm: { addresses: ["10.0.2.0/24"], avoidBuggyIPs: true },
      others: { addresses: ["10.0.3.0/24"], serviceAllocation: { namespaces: ["other"] } },
      manual: { addresses: ["10.0.4.0/24"], autoAssign: false },
    })
    const table = new AllocationTable(pools)
    decideAllocation(service("ns/first", { loadBalancerIP: "10.0.0.3" }), table)
    const { decision } = decideAllocation(service("ns/web", facts), table)
    const failed = 'Failed to allocate IP for "ns/web": '
    t.is(
      decision.ingress.length > 0
        ? decision.ingress.join(" ")
        : (decision.events[0]?.message.slice(failed.length) ?? ""),
      want,
    )
  })

// The effect of pool changes on existing assignments.

const gone = "cleared"
for (const [what, before, after, facts, want] of [
  ["grown", { p: v4 }, { p: ["10.0.0.0/24"] }, holding("10.0.0.1"), "p 10.0.0.1"],
  ["renamed", { p: v4 }, { q: v4 }, holding("10.0.0.1"), "q 10.0.0.1"],
  ["split around it", { p: ["10.0.0.0/29"] }, { a: v4, b: ["10.0.0.4/30"] }, holding("10.0.0.5"), "b 10.0.0.5"],
  ["removed, another is there", { p: v4 }, { q: ["10.0.1.0/30"] }, holding("10.0.0.1"), "q 10.0.1.0"],
  ["shrunk past it", { p: ["10.0.0.0/29"] }, { p: v4 }, holding("10.0.0.5"), "p 10.0.0.0"],
  [
    "its two addresses end up in two pools, where MetalLB moves it",
    { p: [...v4, ...v6] },
    { a: v4, b: [...v6, "10.0.1.0/30"] },
    { ...dualStack, ...holding("10.0.0.1", "fc00::1") },
    "a,b 10.0.0.1 fc00::1",
  ],
  [
    "avoidBuggyIPs turned on",
    { p: ["10.0.0.0/24"] },
    { p: { addresses: ["10.0.0.0/24"], avoidBuggyIPs: true } },
    holding("10.0.0.0"),
    "p 10.0.0.1",
  ],
  [
    "serviceAllocation turned to others",
    { p: v4, q: ["10.0.1.0/30"] },
    { p: { addresses: v4, serviceAllocation: { namespaces: ["other"] } }, q: ["10.0.1.0/30"] },
    holding("10.0.0.1"),
    "q 10.0.1.0",
  ],
  ["autoAssign turned off", { p: v4 }, { p: { addresses: v4, autoAssign: false } }, holding("10.0.0.1"), "p 10.0.0.1"],
  [
    "a better pool appears",
    { p: v4 },
    { p: v4, a: { addresses: ["10.0.1.0/30"], serviceAllocation: { namespaces: ["ns"], priority: 1 } } },
    holding("10.0.0.1"),
    "p 10.0.0.1",
  ],
  [
    "it gains the other family, and both are preferred",
    { p: v4 },
    { p: [...v4, ...v6] },
    { ...dualStack, ...holding("10.0.0.1") },
    "p 10.0.0.1 fc00::",
  ],
  ["all removed", { p: v4 }, {}, holding("10.0.0.1"), gone],
] as const satisfies readonly (readonly [string, PoolSpecs, PoolSpecs, Partial<ParsedService>, string])[])
  test(`the pool is ${what}`, (t) => {
    const table = new AllocationTable(poolsOf(before))
    const has = service("ns/web", { ...facts, annotations: { "metallb.io/ip-allocated-from-pool": "p" } })
    t.deepEqual(
      decideAllocation(has, table).decision.ingress.slice(0, has.ingress.length),
      has.ingress.map(({ ip }) => ip),
    )
    table.reconfigure(poolsOf(after))
    const { decision } = decideAllocation(has, table)
    t.is(decision.ingress.length === 0 ? gone : [decision.pool, ...decision.ingress].join(" "), want)
    const annotation = decision.annotations["metallb.io/ip-allocated-from-pool"]
    const [pool = ""] = want.split(" ")
    if (want === gone) t.true("metallb.io/ip-allocated-from-pool" in decision.annotations && annotation === undefined)
    else t.is(annotation ?? "p", pool)
  })

// Capacity is exact up to 2⁶³ − 1 and never negative.

for (const [addresses, avoidBuggyIPs, want] of [
  [["fc00::/66"], false, 2n ** 62n],
  [["fc00::/65"], false, 2n ** 63n - 1n],
  [["fc00::/64", "10.0.0.0/24"], false, 2n ** 63n - 1n],
  [["10.0.0.0/24", "fc00::/64", "fc01::/64"], false, 2n ** 63n - 1n],
  [["10.0.0.0/32"], true, 0n],
  [["10.0.0.255/32"], true, 0n],
  [["10.0.0.0/24"], true, 254n],
  [["10.0.0.0/22"], true, 1016n],
  [["10.0.0.128/25"], true, 127n],
] as const)
  test(`capacity at the edge: ${addresses.join(" ")}${avoidBuggyIPs ? ", none buggy" : ""}`, (t) => {
    const pool = poolsOf({ p: { addresses, avoidBuggyIPs } }).get("p")
    const { ipv4, ipv6 } = countPoolCapacity(pool ?? { blocks: [], avoidBuggyIPs })
    t.is(ipv6 > 0n ? ipv6 : ipv4, want)
  })

// Adoption order.

test("of two Services with the same address, the one with more addresses keeps it, then the first by name", (t) => {
  const entry = (...addresses: string[]) => ({ service: service("ns/x", holding(...addresses)), last: undefined })
  const order = orderAdoptions([
    ["ns/waits", entry()],
    ["ns/b", entry("10.0.0.1")],
    ["ns/a", entry("10.0.0.1")],
    ["ns/dual", entry("10.0.0.1", "fc00::1")],
  ])
  t.deepEqual(order, ["ns/dual", "ns/a", "ns/b", "ns/waits"])
})

// Which Services are reconciled.

for (const [what, facts, want] of [
  ["a LoadBalancer", {}, true],
  ["another type", { type: "ClusterIP" }, false],
  ["another type with a leftover address", { type: "ClusterIP", ...holding("10.0.0.1") }, true],
  [
    "another type with a leftover pool",
    { type: "NodePort", annotations: { "metallb.io/ip-allocated-from-pool": "p" } },
    true,
  ],
  [
    "another type with a leftover condition",
    { type: "NodePort", conditions: { [addressConditionType]: { status: "True", reason: "x", message: "" } } },
    true,
  ],
] as const satisfies readonly (readonly [string, Partial<ParsedService>, boolean])[])
  test(`reconcile: ${what}`, (t) => t.is(needsReconcile(service("ns/web", facts)), want))

// Log messages and keys match MetalLB's.

const cleared = (reason: string) => `event=clearAssignment reason=${reason}`
const requestedPoolQ = { annotations: { "metallb.io/address-pool": "q" } }
for (const [what, pools, facts, want] of [
  ["a new address", { p: v4 }, {}, ["info IP address assigned by controller event=ipAllocated ip=10.0.0.0 pool=p"]],
  [
    "a second family",
    { p: [...v4, ...v6] },
    { ...dualStack, ...holding("10.0.0.1") },
    [
      "info familyPolicy is PreferDualStack, trying to assign additional ip event=tryAssignAdditionalIP",
      "info Additional IP address assigned by controller event=ipAllocated ip=fc00:: pool=p",
    ],
  ],
  [
    "no second family",
    { p: v4 },
    { ...dualStack, ...holding("10.0.0.1") },
    ["info familyPolicy is PreferDualStack, trying to assign additional ip event=tryAssignAdditionalIP"],
  ],
  ["no LoadBalancer", { p: v4 }, { type: "ClusterIP" }, [`debug not a LoadBalancer ${cleared("notLoadBalancer")}`]],
  ["no pools", {}, {}, [`debug pools are empty ${cleared("noConfig")}`]],
  ["no cluster IPs", { p: v4 }, { clusterIPs: [] }, [`info No ClusterIPs ${cleared("noClusterIPs")}`]],
  [
    "two families required, one cluster IP",
    { p: v4 },
    { ipFamilyPolicy: "RequireDualStack" },
    [
      `error requires dual stack but clusterips are not dual stack ${cleared("requires dual stack but clusterips are not dual stack")} clusterips=10.96.0.1`,
    ],
  ],
  [
    "an unreadable status",
    { p: v4 },
    holding("x"),
    [
      `error Failed to retrieve lbIPs family ${cleared("nolbIPsIPFamily")}`,
      "info IP address assigned by controller event=ipAllocated ip=10.0.0.0 pool=p",
    ],
  ],
  [
    "unreadable cluster IPs",
    { p: v4 },
    { clusterIPs: ["x"], ...holding("10.0.0.1") },
    [`error Failed to retrieve clusterIPs family ${cleared("noclusterIPsIPFamily")}`],
  ],
  [
    "an address that is in no pool any more",
    { p: v4 },
    holding("192.0.2.1"),
    [
      'info current IP not allowed by config, clearing event=clearAssignment error=["192.0.2.1"] is not allowed in config ip=192.0.2.1',
      "info IP address assigned by controller event=ipAllocated ip=10.0.0.0 pool=p",
    ],
  ],
  [
    "another pool",
    { p: v4, q: ["10.0.1.0/30"] },
    { ...holding("10.0.0.1"), ...requestedPoolQ },
    [
      `info user requested a different pool than the one currently assigned ${cleared("differentPoolRequested")} pool=q`,
      "info IP address assigned by controller event=ipAllocated ip=10.0.1.0 pool=q",
    ],
  ],
  [
    "another address",
    { p: v4 },
    { ...holding("10.0.0.1"), loadBalancerIP: "10.0.0.2" },
    [
      `info user requested a different IP than the one currently assigned ${cleared("differentIPRequested")} ip=10.0.0.2`,
      "info IP address assigned by controller event=ipAllocated ip=10.0.0.2 pool=p",
    ],
  ],
  [
    "an unreadable request beside an address",
    { p: v4 },
    { ...holding("10.0.0.1"), loadBalancerIP: "x" },
    ['error invalid requested loadbalancer IPs event=loadbalancerIP error=invalid spec.loadBalancerIP "x"'],
  ],
  [
    "an unavailable request in the deprecated annotation",
    { p: v4 },
    { annotations: { "metallb.universe.tf/address-pool": "nope" } },
    [
      'error IP allocation failed op=allocateIPs error=unknown pool "nope"',
      "warn The used annotation is deprecated. Support might get removed in future versions event=deprecatedAnnotation annotation=metallb.universe.tf/address-pool",
    ],
  ],
] as const satisfies readonly (readonly [string, PoolSpecs, Partial<ParsedService>, readonly string[]])[])
  test(`log lines: ${what}`, (t) => {
    const { decision, reasons } = decideAllocation(service("ns/web", facts), new AllocationTable(poolsOf(pools)))
    const lines = buildAllocationLogLines(reasons, decision.events).map(({ level, message, fields }) =>
      [level, message, ...Object.entries(fields).map(([name, value]) => `${name}=${String(value)}`)].join(" "),
    )
    t.deepEqual(lines, want)
  })
