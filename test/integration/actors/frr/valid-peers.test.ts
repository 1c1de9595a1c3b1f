// A line that FRR refuses fails each later reload. Many refusals depend on other lines, so only a running bgpd can tell.
import { spawnSync } from "node:child_process"
import { writeFileSync } from "node:fs"
import * as fc from "fast-check"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import { selectDesiredPeers } from "../../../../actors/peers/sessions.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { renderFrrConf } from "../../../../protocols/frr/text.ts"
import { frrAndRouter } from "../../../support/frr/network.ts"
import { frrSidecar } from "../../../support/prerequisites.ts"
import { isNightly, requires } from "../../../support/requires.ts"

const myASN = 64_512
const maybe = <const T>(...values: T[]) => fc.option(fc.constantFrom(...values), { nil: undefined, freq: 2 })
const rarely = <const T>(...values: T[]) =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight: 3 }, fc.constantFrom(...values))

/** Each field has its usual values, and those at and beyond FRR's limits. */
const anyPeer = fc.record({
  at: fc.constantFrom("ipv4", "ipv6", "link-local", "interface"),
  remote: fc.constantFrom(
    ...[myASN, 64_600, 4_294_967_295].map((peerASN) => ({ peerASN })),
    ...["internal", "external"].map((dynamicASN) => ({ dynamicASN })),
  ),
  localASN: rarely(myASN, 64_600, 64_700, 4_294_967_295),
  ebgpMultiHop: rarely(true),
  hops: rarely("1", "2", "254"),
  holdTime: maybe("0s", "500ms", "3s", "90s", "65535s", "24h"),
  keepaliveTime: rarely("0s", "500ms", "1s", "7h", "19h"),
  connectTime: rarely("1s", "65535s"),
  peerPort: rarely(1, 16_384),
  sourceAddress: rarely("192.0.2.1", "2001:db8::1"),
  routerID: rarely("192.0.2.1", "0.0.0.0", "2001:db8::1"),
  password: rarely("a", "p".repeat(80), "p".repeat(81)),
  bfdProfile: rarely("fast", "f".repeat(63), "f".repeat(253)),
  vrf: rarely("red", "default", "v".repeat(15), "v".repeat(40)),
  enableGracefulRestart: rarely(true),
  dualStackAddressFamily: rarely(true),
})

requires(frrSidecar)("a running FRR accepts each BGPPeer that the check accepts, with its TTL security", async (t) => {
  t.timeout(600_000)
  const site = await frrAndRouter((end) => t.teardown(end))
  const file = `${site.shared}/tried.conf`
  const vtysh = (...args: string[]) =>
    spawnSync("vtysh", ["--vty_socket", site.frrDirectory, ...args], { encoding: "utf8" })

  let accepted = 0
  for (const { at, remote, hops, ...fields } of await fc.sample(anyPeer, { numRuns: isNightly ? 2_000 : 250 })) {
    // Nothing routes to these addresses in the node's namespace.
    const peerAddress = { ipv4: "198.51.100.9", ipv6: "2001:db8:9::9", "link-local": "fe80::9", interface: undefined }[
      at
    ]
    const spec = omitUndefined({ myASN, peerAddress, interface: peerAddress ? undefined : "lan", ...remote, ...fields })
    const annotations = hops === undefined ? {} : { "troupe.dev/ttl-security-hops": hops }
    const peers = [{ name: "a", labels: {}, annotations, spec: spec as BGPPeerSpec }]
    const bfdProfiles = fields.bfdProfile ? [{ name: fields.bfdProfile, labels: {}, spec: {} }] : []
    const others = {
      pools: [],
      l2Advertisements: [],
      bgpAdvertisements: [],
      communities: [],
      nodes: [],
      namespaces: [],
    }
    const compiled = compileConfiguration({ ...others, peers, bfdProfiles }, { mode: "frr" })
    if (!compiled.ok) continue

    const desired = selectDesiredPeers({ peers: compiled.value.peers, labels: {}, isDrained: false }, "node-a")
    const { configuration } = buildFrrConfiguration(desired.map((peer) => ({ ...peer, routes: [] })))
    const [router] = configuration.routers
    if (router === undefined) continue
    accepted++
    // Only vtysh's own file may set the log and the host name.
    const text = renderFrrConf(configuration, { hostname: "node-a", logLevel: "warnings" })
    writeFileSync(file, text.replaceAll(/^(log|hostname) .*\n/gm, ""))
    const { status, stdout, stderr } = vtysh("-f", file)
    const removed = `no router bgp ${myASN}${router.vrf ? ` vrf ${router.vrf}` : ""}`
    const running = vtysh("-c", "show running-config bgpd", "-c", "configure", "-c", removed).stdout
    const context = `${JSON.stringify({ ...spec, hops })}\n${stdout}${stderr}`
    t.true(status === 0 && !/^%/m.test(stdout + stderr), context)
    t.is(running.includes(`ttl-security hops ${hops}`), hops !== undefined, context)
  }
  t.true(accepted > 50, `${accepted} peers were accepted`)
})
