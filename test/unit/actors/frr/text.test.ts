import test from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { renderFrrConf } from "../../../../protocols/frr/text.ts"
import { exampleRouter, withSession } from "../../../support/frr/examples.ts"

const options = { hostname: "node-a", logLevel: "informational" }
const textOf = (...peers: DesiredBgpPeer[]): string =>
  renderFrrConf(buildFrrConfiguration(peers).configuration, options)

test("one neighbor and one Service give the same file as MetalLB, but for the connect time", (t) => {
  t.is(
    textOf(exampleRouter),
    `log stdout informational
log timestamp precision 3
hostname node-a
ip nht resolve-via-default
ipv6 nht resolve-via-default
route-map 192.0.2.254-in deny 20
ip prefix-list 192.0.2.254-300-ip-localpref-prefixes seq 1 permit 198.51.100.7/32
route-map 192.0.2.254-out permit 1
  match ip address prefix-list 192.0.2.254-300-ip-localpref-prefixes
  set local-preference 300
  on-match next
ip prefix-list 192.0.2.254-64512:10-ip-community-prefixes seq 1 permit 198.51.100.7/32
route-map 192.0.2.254-out permit 2
  match ip address prefix-list 192.0.2.254-64512:10-ip-community-prefixes
  set community 64512:10 additive
  on-match next
ip prefix-list 192.0.2.254-allowed-ipv4 seq 1 permit 198.51.100.7/32
ipv6 prefix-list 192.0.2.254-allowed-ipv6 seq 1 deny any
route-map 192.0.2.254-out permit 3
  match ip address prefix-list 192.0.2.254-allowed-ipv4
route-map 192.0.2.254-out permit 4
  match ipv6 address prefix-list 192.0.2.254-allowed-ipv6
router bgp 64512
  no bgp ebgp-requires-policy
  no bgp network import-check
  no bgp default ipv4-unicast
  bgp graceful-restart preserve-fw-state
  neighbor 192.0.2.254 remote-as 64600
  neighbor 192.0.2.254 port 179
  neighbor 192.0.2.254 timers 30 90
  neighbor 192.0.2.254 timers connect 10
  address-family ipv4 unicast
    neighbor 192.0.2.254 activate
    neighbor 192.0.2.254 route-map 192.0.2.254-in in
    neighbor 192.0.2.254 route-map 192.0.2.254-out out
  exit-address-family
  address-family ipv4 unicast
    network 198.51.100.7/32
  exit-address-family
`,
  )
})

test("annotations configure MED, AS path prepend and TTL security", (t) => {
  const routes = [{ localPref: 0, communities: [], med: 7, prepend: 2, prefixes: ["198.51.100.7/32"] }]
  const peer = withSession({ ...exampleRouter, routes }, { myASN: 64999, ttlSecurityHops: 1 })
  const text = textOf(peer)
  t.is(
    text.slice(text.indexOf("ip prefix-list"), text.indexOf("ip prefix-list 192.0.2.254-allowed-ipv4")),
    `ip prefix-list 192.0.2.254-7-ip-med-prefixes seq 1 permit 198.51.100.7/32
route-map 192.0.2.254-out permit 1
  match ip address prefix-list 192.0.2.254-7-ip-med-prefixes
  set metric 7
  on-match next
ip prefix-list 192.0.2.254-2-ip-prepend-prefixes seq 1 permit 198.51.100.7/32
route-map 192.0.2.254-out permit 2
  match ip address prefix-list 192.0.2.254-2-ip-prepend-prefixes
  set as-path prepend 64999 64999
  on-match next
`,
  )
  t.true(text.includes("remote-as 64600\n  neighbor 192.0.2.254 ttl-security hops 1\n"))
  t.false(textOf(withSession(peer, { peerASN: "internal" })).includes("as-path"), "no AS path to an internal peer")
  const far = { ...peer, frr: { myASN: 64512, bfdProfiles: [], multihop: true } as const }
  t.false(textOf(far).includes("ebgp-multihop"), "FRR refuses both together")
})

test("an unnumbered peer in a VRF is named after interface and VRF, and has both families", (t) => {
  const text = textOf(
    withSession(exampleRouter, { address: "eth1", interface: "eth1", vrf: "red", peerASN: "external" }),
  )
  for (const line of [
    "route-map eth1-red-in deny 20",
    "router bgp 64512 vrf red",
    "  neighbor eth1 interface remote-as external",
    "  address-family ipv4 unicast\n    neighbor eth1 activate\n    neighbor eth1 route-map eth1-red-in in",
    "  address-family ipv6 unicast\n    neighbor eth1 activate\n    neighbor eth1 route-map eth1-red-in in",
  ])
    t.true(text.includes(`${line}\n`), line)
})

test("every setting of a neighbor has its line, in MetalLB's order", (t) => {
  const peer: DesiredBgpPeer = {
    ...withSession(exampleRouter, {
      address: "fd00::1",
      myASN: 64999,
      port: 1790,
      connectSeconds: 7,
      password: "hunter2|#!",
      sourceAddress: "fd00::2",
      routerId: "192.0.2.1",
      gracefulRestart: { seconds: 120 },
    }),
    frr: {
      myASN: 64512,
      multihop: true,
      bfdProfile: "quick",
      bfdProfiles: [
        { name: "quick", receiveInterval: 100, echoInterval: 50, echoMode: true },
        { name: "all", transmitInterval: 200, detectMultiplier: 5, passiveMode: true, minimumTtl: 250 },
      ],
      timers: { holdMs: 0, keepaliveMs: 0 },
    },
  }

  const text = textOf(peer)
  const from = text.indexOf("  bgp router-id")
  t.is(
    text.slice(from, text.indexOf("  address-family", from)),
    `  bgp router-id 192.0.2.1
  neighbor fd00::1 remote-as 64600
  neighbor fd00::1 ebgp-multihop
  neighbor fd00::1 local-as 64999 no-prepend replace-as
  neighbor fd00::1 port 1790
  neighbor fd00::1 timers 0 0
  neighbor fd00::1 timers connect 7
  neighbor fd00::1 password hunter2|#!
  neighbor fd00::1 update-source fd00::2
  neighbor fd00::1 graceful-restart
  neighbor fd00::1 bfd
  neighbor fd00::1 bfd profile quick
`,
  )

  t.is(
    text.slice(text.indexOf("\nbfd\n") + 1),
    `bfd
  profile all
    transmit-interval 200
    detect-multiplier 5
    passive-mode
    minimum-ttl 250
  profile quick
    receive-interval 100
    echo-mode
    echo receive-interval 50
    echo transmit-interval 50
`,
  )
})

test("an external IPv6 neighbor on the link has the connected check disabled", (t) => {
  const line = "neighbor fd00::1 disable-connected-check"
  const at = (session: Partial<DesiredBgpPeer["session"]>) =>
    textOf(withSession(exampleRouter, { address: "fd00::1", ...session })).includes(line)
  t.true(at({}))
  t.true(at({ peerASN: "external" }))
  t.false(at({ peerASN: "internal" }))
  t.false(at({ peerASN: 64512 }))
  t.false(at({ families: ["ipv4", "ipv6"] }))
})

test("well-known communities are written by name, as FRR shows them", (t) => {
  const routes = [{ localPref: 0, communities: ["65535:65281"], prefixes: ["198.51.100.7/32"] }]
  t.true(textOf({ ...exampleRouter, routes }).includes("  set community no-export additive\n"))
})

test("routes of a family that the neighbor lacks are omitted, and large communities are included", (t) => {
  const text = textOf({
    ...exampleRouter,
    routes: [{ localPref: 0, communities: ["1:2:3"], prefixes: ["198.51.100.7/32", "fd01::7/128"] }],
  })
  t.false(text.includes("fd01::7"))
  t.true(text.includes("ip prefix-list 192.0.2.254-large:1:2:3-ip-community-prefixes seq 1 permit 198.51.100.7/32\n"))
  t.true(text.includes("  set large-community 1:2:3 additive\n"))
  t.false(text.includes("local-preference"))
})

test("debugging adds its lines, and the user's lines come last, unchanged", (t) => {
  const { configuration } = buildFrrConfiguration([exampleRouter])
  const text = renderFrrConf(configuration, {
    ...options,
    logLevel: "debugging",
    extras: "route-map 192.0.2.254-in permit 20",
  })
  t.regex(
    text,
    /^log stdout debugging\nlog timestamp precision 3\ndebug zebra events\n(debug .*\n){12}hostname node-a\n/,
  )
  t.true(text.endsWith("  exit-address-family\nroute-map 192.0.2.254-in permit 20\n"))
})

test("the user's lines replace a route map entry with the opposite action, and the coalesce time", (t) => {
  const { configuration } = buildFrrConfiguration([withSession(exampleRouter, { gracefulRestart: { seconds: 120 } })])
  const extras =
    "route-map 192.0.2.254-out deny 1\nroute-map 192.0.2.254-out permit 2\nrouter bgp 64512\n coalesce-time 500\n"
  const text = renderFrrConf(configuration, { ...options, extras })
  t.notRegex(text, /-out permit 1|set local-preference|coalesce-time 0/)
  t.regex(text, /-out permit 2\n.*\n {2}set community/, "an entry with the same action adds to the generated one")
})

test("a connect time in the user's lines replaces the default", (t) => {
  const { configuration } = buildFrrConfiguration([exampleRouter])
  const extras = "router bgp 64512\n neighbor 192.0.2.254 timers connect 60\n"
  t.deepEqual(renderFrrConf(configuration, { ...options, extras }).match(/timers connect \d+/g), ["timers connect 60"])
})

test("with graceful restart, the routes and their attributes are loaded before a session can start", (t) => {
  const text = textOf(withSession(exampleRouter, { gracefulRestart: { seconds: 120 } }))
  t.regex(text, /network 198[^]*-out out[^]*activate/)
  t.regex(text, /^ {2}coalesce-time 0$/m, "and are sent without a delay")
  t.regex(text, /^ {2}bgp graceful-restart select-defer-time 0$/m, "and before End-of-RIB")
})
