import test from "ava"
import { buildFrrConfiguration } from "../../../actors/frr/neighbors.ts"
import { selectBfdSessions } from "../../../actors/peers/bfd-paths.ts"
import { selectDesiredPeers } from "../../../actors/peers/sessions.ts"
import type { DefaultRoute } from "../../../common/host-network.ts"
import { err, ok } from "../../../common/result.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import { type BgpMode, findModeWarnings } from "../../../config/modes.ts"
import type { BGPPeerSpec } from "../../../config/objects.ts"
import { findRestartRisks, type HostFacts, resolvePeers } from "../../../config/resolve-peers.ts"
import type { Peer } from "../../../config/snapshot.ts"
import { findConfiguredAddresses } from "../../../decisions/allocation/addresses-in-use.ts"
import { reviewAdmission } from "../../../kubernetes/webhooks/review.ts"
import { toFrrConfigurationSpec } from "../../../protocols/frr/object.ts"
import { node, nothing, peerNamed } from "../../support/configuration.ts"

const peer = (from: Readonly<Record<string, string>>, spec: Partial<BGPPeerSpec> = {}, name = "p") => ({
  ...peerNamed(name, { myASN: 64500, peerASN: 64501, peerAddress: "198.18.0.1", ...spec }),
  annotations: Object.fromEntries(Object.entries(from).map(([key, text]) => [`troupe.dev/${key}-from`, text])),
})
type Resource = ReturnType<typeof peer>
const gateway = { "peer-address": "default-gateway" }
const own = { ...node("n", { asn: "65001", router: "10.0.0.9", zero: "0" }), annotations: { six: "2001:DB8::9" } }

function compile(peers: readonly Resource[], mode: BgpMode = "native"): readonly Peer[] {
  const bfdProfiles = [{ name: "quick", labels: {}, spec: {} }]
  const compiled = compileConfiguration({ ...nothing, nodes: [own], peers, bfdProfiles }, { nodeName: "n", mode })
  if (!compiled.ok) throw new Error(compiled.error.map(({ text }) => text).join("\n"))
  return compiled.value.peers
}

const via = (address: string, metric = 0, device = "eth0"): DefaultRoute => ({ gateway: address, metric, device })
const host = (routes: readonly DefaultRoute[], ...addresses: readonly string[]): HostFacts => ({
  routes: new Map(["p", "q"].map((name) => [name, ok(routes)])),
  addresses: addresses.map((address) => ({ address, device: "lo" })),
})
const resolve = (resource: Resource, facts = host([])) => {
  const [result] = resolvePeers(compile([resource]), facts)
  return result?.session.unresolved ?? result?.resolved
}

test("the webhook names the annotation and the rule", (t) => {
  const cases: readonly (readonly [Resource, RegExp])[] = [
    [peer({ "peer-address": "gateway" }), /peer-address-from "gateway": must be one of default-gateway, /],
    [peer({ "peer-address": "default-gateway:" }), /an interface name has 1 to 15/],
    [peer({ "my-asn": "default-gateway" }), /must be one of label:KEY, annotation:KEY/],
    [peer({ "my-asn": "label:a b" }), /name part must consist of/],
    [peer({ "source-address": "subnet:fd00::/64" }), /must be an IPv4 prefix/],
    [peer({ "router-id": "subnet:fd00::/64" }, { peerAddress: "fd00::1" }), /must be an IPv4 prefix/],
    [peer(gateway, { peerAddress: "", interface: "eth0" }), /cannot be combined with interface/],
    [peer({ "peer-asn": "label:asn" }, { peerASN: 0, dynamicASN: "external" }), /cannot be combined with dynamicASN/],
    [peer({ "my-asn": "label:asn" }, { localASN: 7 }), /cannot be combined with localASN/],
  ]
  for (const [object, expected] of cases)
    t.regex(
      JSON.stringify(
        reviewAdmission({ kind: "BGPPeer", operation: "CREATE", namespace: "lb", object }, {}, "lb"),
      ).replaceAll('\\"', '"'),
      expected,
    )
})

test("labels and annotations give values, or a reason", (t) => {
  t.deepEqual(resolve(peer({ "peer-address": "label:router", "my-asn": "label:asn" })), {
    peerAddress: "10.0.0.9",
    myASN: 65001,
  })
  t.deepEqual(resolve(peer({ "peer-address": "annotation:six" }, { peerAddress: "fd00::1" })), {
    peerAddress: "2001:db8::9",
  })
  t.is(resolve(peer({ "my-asn": "label:constructor" })), "the Node has no label constructor")
  t.is(resolve(peer({ "my-asn": "label:zero" })), `the Node's label zero is "0", but myASN must be 1 to 4294967295`)
  t.regex(JSON.stringify(resolve(peer({ "peer-address": "annotation:six" }))), /peerAddress must be an IPv4 address/)
  t.regex(
    JSON.stringify(resolve(peer({ "my-asn": "label:asn" }, { peerASN: 65001, ebgpMultiHop: true }))),
    /not valid for iBGP/,
  )
})

test("the gateway is the only next hop with the lowest metric", (t) => {
  const routes = [via("10.0.0.2", 200, "eth1"), via("10.0.0.1", 100)]
  t.deepEqual(resolve(peer(gateway), host(routes)), { peerAddress: "10.0.0.1" })
  const both = host([...routes, via("10.0.0.3", 100, "eth2")])
  t.is(resolve(peer(gateway), both), "the default route has several next hops: 10.0.0.1 on eth0, 10.0.0.3 on eth2")
  t.deepEqual(resolve(peer({ "peer-address": "default-gateway:eth1" }), both), { peerAddress: "10.0.0.2" })
  t.regex(JSON.stringify(resolve(peer(gateway), host([via("fe80::1")]))), /fe80::1 is not an IPv4 address/)
})

test("a second default route with the same metric does not end the session", (t) => {
  const peers = compile([peer(gateway, { peerAddress: "fd00::1" })])
  const [first] = resolvePeers(peers, host([via("fe80::2")]))
  const again = (...routes: ReturnType<typeof via>[]) =>
    resolvePeers(peers, host(routes), new Map([["p", { ...first, isUp: true }]]))[0]?.session
  t.like(first?.session, { address: "fe80::2", interface: "eth0" })
  t.deepEqual(again(via("fe80::1"), via("fe80::2")), first?.session)
  t.regex(again(via("fe80::1"), via("fe80::3"))?.unresolved ?? "", /several next hops/)
})

test("an established session keeps a value that vanishes, unless its source was changed", (t) => {
  const peers = compile([peer({ ...gateway, "source-address": "interface:lo" })])
  const [first] = resolvePeers(peers, host([via("10.0.0.1")], "127.0.0.1", "10.9.0.5"))
  const again = (facts: HostFacts, isUp: boolean, next = peers) =>
    resolvePeers(next, facts, new Map([["p", { ...first, isUp }]]))[0]?.session
  t.like(first?.session, { address: "10.0.0.1", sourceAddress: "10.9.0.5" })
  t.deepEqual(again(host([]), true), first?.session)
  t.deepEqual(again(host([via("10.0.0.1")], "10.9.0.4", "10.9.0.5"), false), first?.session)
  t.is(again(host([]), false)?.unresolved, "the node has no IPv4 default gateway")
  t.is(again(host([via("10.0.0.2")]), true)?.address, "10.0.0.2")
  t.truthy(again(host([]), true, compile([peer({ "peer-address": "default-gateway:eth9" })]))?.unresolved)
})

for (const mode of ["native", "frr", "frr-k8s"] as const)
  test(`${mode}: each value that a session only remembers is a risk for the next restart`, (t) => {
    const from = { ...gateway, "source-address": "subnet:10.9.0.0/24", "router-id": "subnet:10.8.0.0/24" }
    const peers = compile([peer(from)], mode)
    const [routes, addresses] = [[via("10.0.0.1")], ["10.9.0.5", "10.8.0.5"]]
    const last = new Map([["p", { ...resolvePeers(peers, host(routes, ...addresses))[0], isUp: true }]])
    const findRisk = (facts: HostFacts) => findRestartRisks(peers, facts, resolvePeers(peers, facts, last)).get("p")

    t.regex(findRisk(host([...routes, via("10.0.0.2")], ...addresses)) ?? "", /several next hops/)
    t.is(findRisk(host([], ...addresses)), "the node has no IPv4 default gateway")
    t.is(findRisk({ ...host([], ...addresses), routes: new Map([["p", err({ message: "no VRF" })]]) }), "no VRF")
    t.is(findRisk(host(routes, "10.8.0.5")), "the node has no address in 10.9.0.0/24")
    t.is(findRisk(host(routes, "10.9.0.4", ...addresses)), "sourceAddress would change from 10.9.0.5 to 10.9.0.4")
    t.is(findRisk(host(routes, "10.8.0.4", ...addresses)), "routerID would change from 10.8.0.5 to 10.8.0.4")

    t.is(findRisk(host([...routes, via("10.0.0.2", 100)], ...addresses, "10.9.0.6")), undefined)
    t.is(findRisk(host([via("10.0.0.2")], ...addresses)), undefined, "the session has followed")
    t.is(findRisk(host([via("10.0.0.2"), via("10.0.0.3")], ...addresses)), undefined, "the session has ended")
  })

test("pairs of BGPPeers are judged by their sources, and then by their values", (t) => {
  const pair = (from: Readonly<Record<string, string>>) => [peer(gateway), peer(from, {}, "q")]
  t.throws(() => compile(pair(gateway), "frr"), { message: /peer default-gateway \(IPv4\) already exists/ })
  t.is(findModeWarnings("native", { ...nothing, peers: pair(gateway) }).length, 1)
  const byLabel = { "peer-address": "label:router" }
  t.deepEqual(findModeWarnings("native", { ...nothing, peers: pair(byLabel) }), [])
  const listReasons = (from: Readonly<Record<string, string>>, address: string) =>
    resolvePeers(compile(pair(from), "frr"), host([via(address)])).map(({ session }) => session.unresolved)
  t.deepEqual(listReasons(byLabel, "10.0.0.9"), [undefined, "BGPPeer p already connects to 10.0.0.9 from this node"])
  t.deepEqual(listReasons({ ...byLabel, "my-asn": "label:asn" }, "10.0.0.1"), [
    undefined,
    "FRR needs the same myASN as in BGPPeer p",
  ])
})

test("BFD and frr-k8s get the node's values, and nothing for a peer without them", (t) => {
  const from = {
    "peer-address": "default-gateway:eth0",
    "my-asn": "label:asn",
    "router-id": "label:router",
    "source-address": "subnet:fd00::/64",
  }
  const compiled = compile([peer(from, { peerAddress: "fd00::1", bfdProfile: "quick" })], "frr-k8s")
  const toRouters = (peers: readonly Peer[]) => {
    const desired = selectDesiredPeers({ peers, labels: {}, isDrained: false }, "n").map((one) => ({
      ...one,
      routes: [],
    }))
    return toFrrConfigurationSpec(buildFrrConfiguration(desired).configuration, "n").bgp.routers
  }
  const resolved = resolvePeers(compiled, host([via("fe80::1")], "fd00::5"))
  t.like(toRouters(resolved), [
    { asn: 65001, id: "10.0.0.9", neighbors: [{ interface: "eth0", sourceaddress: "fd00::5" }] },
  ])
  const linkLocal = host([via("fe80::1")], "fd00::5")
  const [unnamed] = resolvePeers(compile([peer(gateway, { peerAddress: "fd00::1" })], "frr"), linkLocal)
  t.regex(unnamed?.session.unresolved ?? "", /only by unnumbered BGP.* use default-gateway:eth0$/)
  const native = resolvePeers(compile([peer(from, { peerAddress: "fd00::1", bfdProfile: "quick" })]), linkLocal)
  t.like(selectBfdSessions(native, {}, new Map()).get("p"), { peer: "fe80::1", interface: "eth0", local: "fd00::5" })
  const unresolved = resolvePeers(compiled, host([]))
  t.is(toRouters(unresolved), undefined)
  t.is(selectBfdSessions(unresolved, {}, new Map()).size, 0)
})

test("the allocator avoids the routers in labels, and not the placeholder", (t) => {
  const peers = [peer({ "peer-address": "label:router" })]
  t.deepEqual([...findConfiguredAddresses({ ...nothing, nodes: [own], peers }).keys()].map(String), ["10.0.0.9"])
})
