import test from "ava"
import { predictPool } from "../../../../command/admin/address-sources.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { getObjectAt, isObject, type JsonObject } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { troupeAnnotations } from "../../../../config/annotations.ts"
import type { TypedSchema } from "../../../../config/resources/schema.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import {
  applied,
  endpoints,
  manifest,
  node,
  options,
  peer,
  pool,
  resource,
  service,
  set,
  speaker,
} from "../../../support/cli/small-cluster.ts"

// Each field that a CRD declares is changed once. The plan must list a Service, unless the field is harmless.

/** The fields whose change takes nothing from a Service that has an address, each with the reason. */
const harmless: Readonly<Record<string, string>> = {
  "BGPPeer passwordSecret.namespace": "The Secret is always read from the BGPPeer's namespace.",
  "AddressSource dhcp.spare": "Only leases that no Service uses are added or released.",
  "AddressSource dhcp.maximum": "Only leases that no Service uses are released.",
}

/** The daemons write these kinds to report, and no manifest contains them. */
const reports = /State$|Status$|Report$/

/** The fields of the spec before and after the change. */
type Change = readonly [before: JsonObject, after: JsonObject]
const nest = (path: string, value: unknown): JsonObject =>
  getObjectAt(path.split(".").reduceRight((inner, key) => ({ [key]: inner }), value))
const values = (all: Readonly<Record<string, readonly [unknown, unknown]>>): Record<string, Change> =>
  Object.fromEntries(Object.entries(all).map(([path, [a, b]]) => [path, [nest(path, a), nest(path, b)]]))

/** Changes each field of a selector, so that it stops matching `tier: a`, and may match `tier: b` or `other`. */
function selectorChanges(
  path: string,
  wrap = (selector: JsonObject) => nest(path, [selector]),
): Record<string, Change> {
  const term = (more: JsonObject) =>
    wrap({ matchExpressions: [{ key: "tier", operator: "In", values: ["a"], ...more }] })
  return {
    [`${path}.matchLabels`]: [wrap({ matchLabels: { tier: "a" } }), wrap({ matchLabels: { tier: "b" } })],
    [`${path}.matchExpressions.key`]: [term({}), term({ key: "other" })],
    [`${path}.matchExpressions.operator`]: [term({}), term({ operator: "NotIn" })],
    [`${path}.matchExpressions.values`]: [term({}), term({ values: ["b"] })],
  }
}

const poolChanges = (at = ""): Record<string, Change> => ({
  ...values({
    [`${at}addresses`]: [["10.0.0.0/24"], ["10.0.1.0/24"]],
    [`${at}autoAssign`]: [false, true],
    [`${at}avoidBuggyIPs`]: [false, true],
    [`${at}serviceAllocation.namespaces`]: [["default"], ["other"]],
  }),
  [`${at}serviceAllocation.priority`]: [
    nest(`${at}serviceAllocation`, { namespaces: ["default"], priority: 1 }),
    nest(`${at}serviceAllocation`, { namespaces: ["default"], priority: 9 }),
  ],
  // A pool that selects no namespace at all is open to every namespace.
  ...selectorChanges(`${at}serviceAllocation.namespaceSelectors`, (selector) =>
    nest(`${at}serviceAllocation`, { namespaces: ["other"], namespaceSelectors: [selector] }),
  ),
  ...selectorChanges(`${at}serviceAllocation.serviceSelectors`),
})
const advertisementChanges = {
  ...values({ ipAddressPools: [["lan"], ["other"]] }),
  ...selectorChanges("ipAddressPoolSelectors"),
  ...selectorChanges("nodeSelectors"),
  ...selectorChanges("serviceSelectors"),
}
const prefer = (weight: number, preference: JsonObject) => ({
  preferredNodeSelectors: [
    { weight, preference },
    { weight: 5, preference: { matchLabels: { tier: "b" } } },
  ],
})
const tierA = { matchLabels: { tier: "a" } }
const alias = (name: string, value: string) => ({ name, value })

const changes: Readonly<Record<string, Readonly<Record<string, Change>>>> = {
  IPAddressPool: poolChanges(),
  L2Advertisement: {
    ...advertisementChanges,
    ...values({ interfaces: [["eth0"], ["ens18"]] }),
    ...selectorChanges("preferredNodeSelectors.preference", (selector) => prefer(9, selector)),
    "preferredNodeSelectors.weight": [prefer(9, tierA), prefer(1, tierA)],
  },
  BGPAdvertisement: {
    ...advertisementChanges,
    ...values({
      aggregationLength: [32, 24],
      aggregationLengthV6: [128, 120],
      asPathPrepend: [1, 2],
      communities: [["65000:1"], ["65535:65281"]],
      localPref: [100, 50],
      peers: [["lan"], ["other"]],
    }),
  },
  BGPPeer: {
    ...selectorChanges("nodeSelectors"),
    ...values({
      bfdProfile: ["", "lan"],
      connectTime: ["5s", "10s"],
      disableMP: [false, true],
      dualStackAddressFamily: [true, false],
      ebgpMultiHop: [true, false],
      enableGracefulRestart: [undefined, true],
      holdTime: ["90s", "30s"],
      localASN: [64_600, 64_601],
      myASN: [64_512, 64_600],
      password: ["old", "new"],
      "passwordSecret.name": ["old", "new"],
      "passwordSecret.namespace": ["one", "other"],
      peerASN: [64_513, 64_600],
      peerAddress: ["192.0.2.1", "192.0.2.2"],
      peerPort: [179, 180],
      routerID: ["192.0.2.7", "192.0.2.8"],
      sourceAddress: ["192.0.2.7", "192.0.2.8"],
      vrf: ["red", "blue"],
    }),
    keepaliveTime: [
      { holdTime: "90s", keepaliveTime: "30s" },
      { holdTime: "90s", keepaliveTime: "10s" },
    ],
    dynamicASN: [
      { peerASN: 0, dynamicASN: "external" },
      { peerASN: 0, dynamicASN: "internal" },
    ],
    interface: [
      { peerAddress: "", interface: "eth0" },
      { peerAddress: "", interface: "eth1" },
    ],
  },
  BFDProfile: values({
    detectMultiplier: [3, 2],
    echoInterval: [50, 10],
    echoMode: [false, true],
    minimumTtl: [1, 254],
    passiveMode: [false, true],
    receiveInterval: [300, 10],
    transmitInterval: [300, 10],
  }),
  Community: {
    "communities.name": [
      { communities: [alias("tag", "65000:1"), alias("other", "65000:2")] },
      { communities: [alias("other", "65000:1"), alias("tag", "65000:2")] },
    ],
    "communities.value": [{ communities: [alias("tag", "65000:1")] }, { communities: [alias("tag", "65000:2")] }],
  },
  AddressSource: {
    ...poolChanges("pool."),
    ...selectorChanges("nodeSelectors"),
    ...values({
      "dhcp.identity": ["one", "other"],
      "dhcp.maximum": [32, 1],
      "dhcp.sendFromSlotMac": [false, true],
      "dhcp.servers": [["192.0.2.1"], ["192.0.2.2"]],
      "dhcp.spare": [2, 0],
      interface: ["eth0", "eth1"],
      "pool.annotations": [{}, { "troupe.dev/exclude": "10.0.0.1" }],
      "pool.labels": [{ tier: "a" }, { tier: "b" }],
      "routerPrefix.hosts": ["::1-::9", "::11-::19"],
      "routerPrefix.prefixLength": [64, 56],
      within: [["10.0.0.0/8"], ["192.0.2.0/24"]],
    }),
  },
}

const tier = { tier: "a" }
const labeled = (object: JsonObject, more: JsonObject = {}) => ({
  ...object,
  metadata: { ...getObjectAt(object, "metadata"), labels: tier, ...more },
})
const source = {
  ...resource("AddressSource", "lan", {
    dhcp: {},
    routerPrefix: { hosts: "::1-::9" },
    pool: { labels: tier, addresses: ["10.0.0.0/24"] },
  }),
  apiVersion: "troupe.dev/v1beta1",
  status: { prefix: "fc00::/64" },
}

/** Returns the resources named `lan`, in a state in which a change of `kind` shows. */
function listResources(kind: string, field: string): readonly JsonObject[] {
  // Echo mode is invalid for IPv6.
  const addresses = ["10.0.0.0/24", ...(field === "echoMode" || field.endsWith("addresses") ? [] : ["fc00::/64"])]
  const communities = kind === "Community" ? ["tag"] : []
  return [
    labeled(pool("lan", addresses)),
    resource("L2Advertisement", "lan", { ipAddressPoolSelectors: kind === "AddressSource" ? [tierA] : [] }),
    resource("BGPAdvertisement", "lan", { communities }),
    peer(
      "lan",
      kind === "BFDProfile" ? { bfdProfile: "lan" } : field.endsWith("V6") ? { dualStackAddressFamily: true } : {},
    ),
    resource("BFDProfile", "lan"),
    resource("Community", "lan"),
    ...(kind === "AddressSource" ? [source] : []),
  ]
}

/** Merges fields into an object, as a patch does. */
const merge = (object: JsonObject, more: JsonObject): JsonObject => ({
  ...object,
  ...Object.fromEntries(
    Object.entries(omitUndefined<JsonObject>(more)).map(([key, value]) => [
      key,
      isObject(value) ? merge(getObjectAt(object, key), value) : value,
    ]),
  ),
})

/** Plans a change of the resource `lan`. `before` and `after` are merged into it. */
function plan(kind: string, apiVersion: string, field: string, [before, after]: Change) {
  const resources = listResources(kind, field)
  const base = { ...resources.find((one) => one["kind"] === kind), apiVersion }
  const hasIpv6 = /V6|routerPrefix|pool\.addresses/.test(field)
  const six = { clusterIPs: ["fd00::7"], ipFamilies: ["IPv6"] }
  const stored = merge(base, before)
  const sourcePool = kind === "AddressSource" ? predictPool(stored, set(), options.installNamespace).pool : undefined
  const present = set(
    node("n1", tier),
    node("n2", { tier: "b" }),
    ...["n1", "n2"].map(speaker),
    labeled({ apiVersion: "v1", kind: "Namespace", metadata: { name: "default" } }),
    ...resources,
    ...(sourcePool ? [sourcePool] : []),
    applied(stored),
    service("web", { ip: "10.0.0.0", pool: "lan", labels: tier }),
    endpoints("web", "n1", "n2"),
    ...(hasIpv6 ? [service("six", { ip: "fc00::1", pool: "lan", spec: six }), endpoints("six", "n1")] : []),
    ...(/priority/.test(field)
      ? [pool("rival", ["10.0.9.0/24"], { serviceAllocation: { namespaces: ["default"], priority: 5 } })]
      : []),
  )

  // These fields decide only where a new Service gets its address.
  const added = /autoAssign|priority|annotations/.test(field) ? [service("new")] : []
  const planWith = (fields: JsonObject) => planChanges(present, [merge(base, fields), ...added].map(manifest), options)
  return { same: planWith(before), changed: planWith(after), listed: added.length }
}

/** Lists the innermost fields of a schema, such as `serviceAllocation.namespaces`. */
function listFields(schema: TypedSchema, path: readonly string[] = []): readonly string[] {
  const { properties } = schema.items ?? schema
  if (properties === undefined) return [path.join(".")]
  return Object.entries(properties).flatMap(([name, inner]) => listFields(inner, [...path, name]))
}

for (const { group, names, versions } of crds.map(({ spec }) => spec).filter(({ names }) => !reports.test(names.kind)))
  for (const { name, schema } of versions)
    test(`a change of each field of ${names.kind} ${name} shows in the plan, or is harmless`, (t) => {
      const spec = getObjectAt(schema.openAPIV3Schema, "properties", "spec") as unknown as TypedSchema
      for (const field of listFields(spec)) {
        const change = changes[names.kind]?.[field]
        if (change === undefined) return t.fail(`the test has no change for ${field}`)

        const specs = [{ spec: change[0] }, { spec: change[1] }] as const
        const { same, changed, listed } = plan(names.kind, `${group}/${name}`, field, specs)
        t.deepEqual([same.errors, changed.errors, same.services.length], [[], [], listed], field)
        if (`${names.kind} ${field}` in harmless) t.deepEqual(changed.services, [], field)
        else t.notDeepEqual(changed.services, same.services, field)
      }
    })

test("a change of each annotation of an advertisement or a BGPPeer puts a Service at risk, or changes it", (t) => {
  const annotationValues: Readonly<Record<string, string>> = {
    "election-policy": "subnet-aware",
    passive: "true",
    "import-prefixes": "10.9.0.0/16",
    "import-sources": "10.8.0.0/16",
    "import-maximum-action": "shutdown",
  }
  for (const kind of ["L2Advertisement", "BGPAdvertisement", "BGPPeer"] as const)
    for (const key of Object.keys(troupeAnnotations[kind] ?? {})) {
      const name = key.replace("troupe.dev/", "")
      const base = name.startsWith("import-") ? { "troupe.dev/import-prefixes": "10.7.0.0/16" } : {}
      const value = annotationValues[name] ?? (name.endsWith("-from") ? "label:missing" : "7")
      const annotate = (annotations: JsonObject) => ({ metadata: { annotations } })
      const version = kind === "BGPPeer" ? "metallb.io/v1beta2" : "metallb.io/v1beta1"
      const { same, changed } = plan(kind, version, name, [annotate(base), annotate({ ...base, [key]: value })])
      t.deepEqual([same.services.length, changed.errors, changed.services.length], [0, [], 1], key)
    }
})
