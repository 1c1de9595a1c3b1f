// What a speaker runs of an invalid configuration. `simulation/actors/speaker/power-cut.test.ts` has the common mistakes.
import test from "ava"
import { compileUsable } from "../../../config/compile.ts"
import type { BgpMode } from "../../../config/modes.ts"
import type { BGPPeerSpec, ConfigResources, ParsedService } from "../../../config/objects.ts"
import { decideService } from "../../../decisions/announcement/service.ts"
import type { ConfigurationKind } from "../../../config/validation-error.ts"
import { parseResource } from "../../../kubernetes/client/watch/parse/resource.ts"
import { endpoints, service } from "../../support/announcer/objects.ts"
import { bgpNamed, communityNamed, l2Named, node, nothing, peerNamed, poolNamed } from "../../support/configuration.ts"

const peer = (name: string, spec: Partial<BGPPeerSpec> = {}) =>
  peerNamed(name, { myASN: 1, peerASN: 2, peerAddress: "10.0.0.254", ...spec })
const valid: ConfigResources = {
  ...nothing,
  nodes: [node("alpha")],
  pools: [poolNamed("p", { addresses: ["192.0.2.0/24"] })],
  l2Advertisements: [l2Named("l2", {})],
  bgpAdvertisements: [bgpNamed("all", {})],
  peers: [peer("tor")],
  bfdProfiles: [],
  passwordSecrets: [],
}
const dangling = peer("new", { peerAddress: "10.0.0.253", bfdProfile: "missing" })

const compile = (changes: Partial<ConfigResources>, mode: BgpMode = "native", before?: Partial<ConfigResources>) =>
  compileUsable(
    { ...valid, ...changes },
    { nodeName: "alpha", mode },
    before && compileUsable({ ...valid, ...before }, {}).snapshot,
  )

function listRoutes({ snapshot }: ReturnType<typeof compile>, ip = "192.0.2.1", over: Partial<ParsedService> = {}) {
  if (snapshot === undefined) throw new Error("nothing is usable")
  const view = {
    nodeName: "alpha",
    snapshot,
    nodes: new Map([["alpha", node("alpha")]]),
    speakers: "off",
    ignoreExcludeLoadBalancer: false,
  } as const
  const { decision } = decideService(service({ ingress: [{ ip }], ...over }), endpoints("alpha"), view)
  if (decision.kind !== "considered" || decision.bgp.decision.kind !== "announce") return []
  return decision.bgp.decision.routes.map(({ prefix, communities }) => [prefix, ...communities].join(" "))
}

test("nothing is usable with an invalid pool or L2Advertisement, unless only the BGP backend objects", (t) => {
  const changes = [
    { pools: [poolNamed("p", { addresses: ["nonsense"] })] },
    { l2Advertisements: [l2Named("l2", { ipAddressPools: ["p", "p"] })] },
    {
      l2Advertisements: [
        l2Named("l2", { ipAddressPoolSelectors: [{ matchExpressions: [{ key: "a", operator: "Is" }] }] }),
      ],
    },
  ]
  for (const change of changes) t.like(compile(change, "native", {}), { snapshot: undefined, omissions: "all" })
  const { errors, snapshot } = compile({ pools: [poolNamed("p", { addresses: ["2001:db8::/64"] })] }, "metallb-native")
  t.deepEqual([errors.length, snapshot?.pools.get("p")?.l2Advertisements.length], [1, 1])
})

test("a peer whose BFD profile is invalid gets no session", (t) => {
  const bfdProfiles = [{ name: "missing", labels: {}, spec: { detectMultiplier: 1 } }]
  t.like(compile({ peers: [peer("tor"), dangling], bfdProfiles }), { omissions: { peers: ["new"] } })
})

test("FRR gets only one of two conflicting peers, and a broken peer displaces no other", (t) => {
  const listPeers = (other: typeof dangling) =>
    compile({ peers: [peer("tor"), other] }, "frr").snapshot?.peers.map(({ name }) => name)
  t.deepEqual(listPeers(peer("twin")), ["tor"])
  t.deepEqual(listPeers(peer("a-twin", { bfdProfile: "missing" })), ["tor"])
})

test("a peer that a new label brings into conflict in FRR displaces no other", (t) => {
  const edge = peer("edge", { myASN: 9, peerAddress: "10.0.0.9", nodeSelectors: [{ matchLabels: { edge: "" } }] })
  const peers = [edge, peer("tor1"), peer("tor2", { peerAddress: "10.0.0.2" })]
  t.deepEqual(compile({ peers, nodes: [node("alpha", { edge: "" })] }, "frr").omissions, {
    peers: ["edge"],
    advertisements: [],
  })
})

test("the cost of a restart includes a deleted peer that is still kept", (t) => {
  t.deepEqual(compile({ peers: [dangling] }, "native", {}).omissions, { peers: ["new", "tor"], advertisements: [] })
})

test("a new range that is too small for the aggregate costs only its own routes", (t) => {
  const usable = compile({
    pools: [poolNamed("p", { addresses: ["192.0.2.0/24", "203.0.113.0/28"] })],
    bgpAdvertisements: [bgpNamed("all", { aggregationLength: 24 })],
  })
  t.deepEqual([listRoutes(usable), listRoutes(usable, "203.0.113.1")], [["192.0.2.0/24"], []])
})

test("an IPv6 range beside BFD's echo mode is an error that costs no route", (t) => {
  const usable = compile({
    pools: [poolNamed("p", { addresses: ["192.0.2.0/24", "2001:db8::/64"] })],
    peers: [peer("tor", { bfdProfile: "echo" })],
    bfdProfiles: [{ name: "echo", labels: {}, spec: { echoMode: true } }],
  })
  t.deepEqual(usable.omissions, { peers: [], advertisements: [] })
  t.deepEqual(listRoutes(usable), ["192.0.2.1/32"])
})

test("no route is sent if one of its attributes is in doubt", (t) => {
  const beside = (spec: Parameters<typeof bgpNamed>[1]) => ({
    bgpAdvertisements: [bgpNamed("all", {}), bgpNamed("tag", spec)],
  })
  const define = (...values: string[]) =>
    values.map((value, i) => communityNamed(`c${i}`, { communities: [{ name: "x", value }] }))
  t.deepEqual(listRoutes(compile({ ...beside({ communities: ["x"] }), communities: define("1:1", "1:2") })), [])
  t.is(listRoutes(compile({ ...beside({ communities: ["x"] }), communities: define("1:1", "1:1") })).length, 2)
  t.deepEqual(listRoutes(compile({ bgpAdvertisements: [bgpNamed("long", { asPathPrepend: 2 })] }, "frr")), [])

  const malformed = [{ matchLabels: { "not a key": "" } }]
  for (const field of ["ipAddressPoolSelectors", "nodeSelectors", "serviceSelectors"])
    t.deepEqual(listRoutes(compile(beside({ communities: ["1:1"], [field]: malformed }))), [], field)

  const forOthers = compile(beside({ communities: ["x"], serviceSelectors: [{ matchLabels: { app: "other" } }] }))
  t.deepEqual(listRoutes(forOthers), ["192.0.2.1/32"])
  t.deepEqual(listRoutes(forOthers, "192.0.2.1", { annotations: { "metallb.io/allow-shared-ip": "key" } }), [])
})

test("the last valid routes stay with their addresses, whatever happens to the pools", (t) => {
  const before = {
    pools: [poolNamed("p", { addresses: ["192.0.2.0/24"] }), poolNamed("q", { addresses: ["198.51.100.0/24"] })],
    bgpAdvertisements: [
      bgpNamed("p", { ipAddressPools: ["p"], aggregationLength: 24 }),
      bgpNamed("q", { ipAddressPools: ["q"], communities: ["1:1"] }),
    ],
  }
  for (const name of ["p", "renamed"]) {
    const pools = [poolNamed(name, { addresses: ["192.0.2.0/24", "198.51.100.0/25", "203.0.113.0/28"] })]
    const usable = compile({ pools, peers: [dangling] }, "native", before)
    t.deepEqual(
      ["192.0.2.1", "198.51.100.1", "203.0.113.1"].map((ip) => listRoutes(usable, ip)),
      [["192.0.2.0/24"], ["198.51.100.1/32 1:1"], []],
    )
  }
})

test("the last valid routes stay while their pool grows or shrinks to another first address", (t) => {
  const [half, whole] = ["192.0.2.128/25", "192.0.2.0/24"].map((range) => [poolNamed("p", { addresses: [range] })])
  for (const [before = [], pools = []] of [
    [half, whole],
    [whole, half],
  ])
    t.deepEqual(listRoutes(compile({ pools, peers: [dangling] }, "native", { pools: before }), "192.0.2.129"), [
      "192.0.2.129/32",
    ])
})

/** Returns a resource named `stored`, as a speaker reads it from the API server. */
const stored = (kind: ConfigurationKind, spec?: object) =>
  parseResource({ metadata: { name: "stored" }, ...(spec && { spec }) }, kind) as never

test("a stored resource that violates its schema is invalid like any other of its kind", (t) => {
  const leftOut = (peers: readonly string[], advertisements: readonly string[] = []) => ({ peers, advertisements })
  const { spec: tor } = peer("tor")
  const cases: readonly (readonly [Partial<ConfigResources>, string, unknown])[] = [
    [{ pools: [stored("IPAddressPool", { addresses: "192.0.2.0/24" })] }, "spec.addresses must be a list", "all"],
    [{ l2Advertisements: [stored("L2Advertisement", { interfaces: 1 })] }, "spec.interfaces must be a list", "all"],
    [{ peers: [stored("BGPPeer")] }, "spec.myASN is required", leftOut(["stored"])],
    [
      { peers: [stored("BGPPeer", { ...tor, peerASN: 2 ** 32 })] },
      "spec.peerASN must be at most 4294967295",
      leftOut(["stored"]),
    ],
    [
      { bfdProfiles: [stored("BFDProfile", { echoMode: "yes" })], peers: [peer("tor", { bfdProfile: "stored" })] },
      "spec.echoMode must be true or false",
      leftOut(["tor"]),
    ],
    [{ communities: [stored("Community", { communities: {} })] }, "spec.communities must be a list", leftOut([])],
    ...Object.entries({
      "spec.localPref must be at least 0": { localPref: -1 },
      "spec.localPref must be at most 4294967295": { localPref: 2 ** 32 },
      "spec.nodeSelectors must be a list": { nodeSelectors: "all" },
    }).map(
      ([text, spec]) =>
        [{ bgpAdvertisements: [stored("BGPAdvertisement", spec)] }, text, leftOut([], ["stored"])] as const,
    ),
  ]
  for (const [change, text, omitted] of cases) {
    const { errors, omissions } = compile(change)
    const texts = errors.map((error) => error.text)
    t.deepEqual([texts, omissions], [[`${text} in ${errors[0]?.object.kind} stored`], omitted])
  }
})

test("a stored BGP resource that violates its schema does not concern the nodes that it does not select", (t) => {
  const nodeSelectors = [{ matchLabels: { rack: "other" } }]
  const peers = [stored("BGPPeer", { nodeSelectors })]
  const bgpAdvertisements = [stored("BGPAdvertisement", { nodeSelectors, localPref: -1 })]
  t.deepEqual(compile({ peers, bgpAdvertisements }).errors, [])
})

test("stored values that MetalLB uses are valid, although its CRDs do not describe them", (t) => {
  const { errors, snapshot } = compile({
    peers: [stored("BGPPeer", { ...peer("tor").spec, peerPort: 0 })],
    bgpAdvertisements: [stored("BGPAdvertisement", { localPref: 2 ** 32 - 1 })],
  })
  t.deepEqual(errors, [])
  t.is(snapshot?.peers[0]?.session.port, 179)
  t.is(snapshot?.pools.get("p")?.bgpAdvertisements[0]?.localPref, 2 ** 32 - 1)
})
