import test from "ava"
import { buildFrrConfiguration } from "../../../actors/frr/neighbors.ts"
import { selectDesiredPeers } from "../../../actors/peers/sessions.ts"
import { compileUsable, validateConfiguration } from "../../../config/compile.ts"
import type { BGPPeerSpec, ConfigResources } from "../../../config/objects.ts"
import { renderFrrConf } from "../../../protocols/frr/text.ts"

const withPeer = (spec: Partial<BGPPeerSpec>, annotations = {}): ConfigResources => ({
  pools: [],
  l2Advertisements: [],
  bgpAdvertisements: [],
  communities: [],
  nodes: [],
  namespaces: [],
  peers: [{ name: "tor", labels: {}, annotations, spec: { myASN: 64_512, peerASN: 64_600, ...spec } }],
})
const peerAddress = "192.0.2.1"

function render(resources: ConfigResources): string {
  const peers = compileUsable(resources, { mode: "frr" }).snapshot?.peers ?? []
  const desired = selectDesiredPeers({ peers, labels: {}, isDrained: false }, "a")
  const { configuration } = buildFrrConfiguration(desired.map((peer) => ({ ...peer, routes: [] })))
  return renderFrrConf(configuration, { hostname: "a", logLevel: "warnings" })
}

for (const [field, resources] of [
  ["metadata.annotations", withPeer({ interface: "eth0" }, { "troupe.dev/ttl-security-hops": "2" })],
  ["localASN", withPeer({ peerAddress, localASN: 64_600 })],
  ["routerID", withPeer({ peerAddress, routerID: "2001:db8::1" })],
] as const)
  test(`with FRR, a write of a BGPPeer with such ${field} is refused, but a stored one keeps its session`, (t) => {
    t.like(validateConfiguration(resources, { mode: "frr" }), [{ field }])
    t.deepEqual(validateConfiguration(resources, { mode: "native" }), [])
    const { errors, tolerated } = compileUsable(resources, { mode: "frr" })
    t.deepEqual([errors, tolerated?.length], [[], 1])
    t.regex(render(resources), /remote-as 64600/)
    t.notRegex(render(resources), /ttl-security|router-id/)
  })

test("a hold time beyond BGP's limit is clamped, and a peer on an interface is not multihop", (t) => {
  t.regex(render(withPeer({ peerAddress, holdTime: "24h" })), / timers 21845 65535$/m)
  t.notRegex(render(withPeer({ interface: "eth0", ebgpMultiHop: true })), /multihop/)
})
