import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { createSecretParser } from "../../../kubernetes/client/watch/parse/secret.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import type { BGPPeerSpec, ParsedSecret } from "../../../config/objects.ts"
import { SecretText } from "../../../config/secret-text.ts"
import type { Peer } from "../../../config/snapshot.ts"
import { bgpNamed, nothing, peerNamed, poolNamed } from "../../support/configuration.ts"

const good: BGPPeerSpec = { myASN: 64500, peerASN: 64501, peerAddress: "192.0.2.1" }
const plain = { myASN: 64500, peerASN: 64501, address: "192.0.2.1", port: 179 }
const defaultTimers = { holdSeconds: 90, hasDefaultTimers: true }

function read(spec: Partial<BGPPeerSpec>, secrets?: readonly ParsedSecret[]): Peer | undefined {
  const peers = [peerNamed("p", { ...good, ...spec })]
  const result = compileConfiguration(omitUndefined({ ...nothing, peers, passwordSecrets: secrets }))
  if (!result.ok) throw new Error(result.error.map(({ text }) => text).join("; "))
  return result.value.peers[0]
}
const errorOf = (spec: Partial<BGPPeerSpec>): string | undefined => {
  const result = compileConfiguration({ ...nothing, peers: [peerNamed("p", { ...good, ...spec })] })
  return result.ok ? undefined : result.error[0]?.text
}

for (const [spec, want] of [
  [{ peerASN: 0, dynamicASN: "internal" }, { peerASN: "internal" }],
  [{ peerASN: 0, dynamicASN: "external" }, { peerASN: "external" }],
  // FRR's `local-as … no-prepend replace-as`.
  [{ localASN: 64999 }, { myASN: 64999 }],
  [{ vrf: "red" }, { vrf: "red" }],
  [{ connectTime: "10s" }, { connectSeconds: 10 }],
  [{ connectTime: "1h" }, { connectSeconds: 3600 }],
  [{ peerPort: 1790 }, { port: 1790 }],
  [{ peerAddress: "2001:db8::1" }, { address: "2001:db8::1" }],
  [{ sourceAddress: "192.0.2.2" }, { sourceAddress: "192.0.2.2" }],
  [{ routerID: "1.1.1.1" }, { routerId: "1.1.1.1" }],
  [{ password: "x" }, { password: "x" }],
  // FRR reads these texts in the same way.
  [{ password: " x\r\n" }, { password: "x" }],
  [{ vrf: "red\n" }, { vrf: "red" }],
  [{ vrf: "default", password: "\n" }, {}],
  [{ dualStackAddressFamily: true }, { families: ["ipv4", "ipv6"] }],
  [{ enableGracefulRestart: true }, { gracefulRestart: { seconds: 120 } }],
  [{ enableGracefulRestart: false, dualStackAddressFamily: false, disableMP: true }, {}],
  [{ vrf: "", dynamicASN: "", interface: "", password: "", passwordSecret: {}, connectTime: "" }, {}],
  // RFC 4271 §4.2, §10. A keepalive time of a third of the hold time is the default, and is omitted.
  [{ holdTime: "30s" }, { holdSeconds: 30 }],
  [{ keepaliveTime: "10s" }, { holdSeconds: 30, keepaliveSeconds: 10 }],
  [
    { holdTime: "90s", keepaliveTime: "5s" },
    { holdSeconds: 90, keepaliveSeconds: 5 },
  ],
  [
    { holdTime: "90s", keepaliveTime: "1500ms" },
    { holdSeconds: 90, keepaliveSeconds: 1 },
  ],
  [{ holdTime: "90s", keepaliveTime: "900ms" }, { holdSeconds: 90 }],
  [{ holdTime: "90s", keepaliveTime: "0s" }, { holdSeconds: 90 }],
  [{ holdTime: "900ms" }, { holdSeconds: 0 }],
  [{ holdTime: "48h" }, { holdSeconds: 65_535 }],
] as const satisfies readonly (readonly [Partial<BGPPeerSpec>, object])[])
  test(`peer ${JSON.stringify(spec)}`, (t) =>
    t.deepEqual(read(spec), {
      name: "p",
      nodeSelectors: [],
      session: { ...plain, ...(!("holdSeconds" in want) && defaultTimers), ...want },
    }))

test("an unnumbered peer is identified by its interface, and gets both address families", (t) => {
  const session = { ...plain, ...defaultTimers, address: "eth0", interface: "eth0", families: ["ipv4", "ipv6"] }
  t.deepEqual(read({ peerAddress: "", interface: "eth0" })?.session, session)
})

test("a peer may be several hops away", (t) => {
  t.true(read({ ebgpMultiHop: true })?.multihop)
  t.false("multihop" in (read({ ebgpMultiHop: false }) ?? {}))
})

for (const [spec, text] of [
  [{ connectTime: "soon" }, 'time: invalid duration "soon"'],
  [{ connectTime: "0s" }, "connect time should be between 1 seconds to 65535"],
  [{ connectTime: "-5s" }, "connect time should be between 1 seconds to 65535"],
  [{ connectTime: "65536s" }, "connect time should be between 1 seconds to 65535"],
  [{ connectTime: "1500ms" }, "connect time should contain a whole number of seconds"],
  // MetalLB's rules come first.
  [{ connectTime: "0s", sourceAddress: "s" }, 'invalid source IP "s"'],
] as const)
  test(`a peer is rejected: ${JSON.stringify(spec)}`, (t) => t.is(errorOf(spec), `parsing peer p ${text}`))

const annotated = (text: string) => {
  const peers = [{ ...peerNamed("p", good), annotations: { "troupe.dev/ttl-security-hops": text } }]
  return compileConfiguration({ ...nothing, peers })
}
test("an annotation enables TTL security", (t) => {
  for (const hops of [1, 7, 254]) {
    const result = annotated(String(hops))
    t.is(result.ok ? result.value.peers[0]?.session.ttlSecurityHops : undefined, hops)
  }
  for (const text of ["", "0", "255", "one", "1.5", "-1", "01", "1000"]) {
    const result = annotated(text)
    const want = `parsing peer p invalid troupe.dev/ttl-security-hops ${JSON.stringify(text)}: must be 1 to 254`
    t.is(result.ok ? "" : result.error[0]?.text, want)
  }
})

test("a Secret with an empty password turns TCP MD5 off", (t) => {
  const secret = createSecretParser()({
    metadata: { name: "s" },
    type: "kubernetes.io/basic-auth",
    data: { password: "" },
  })
  t.deepEqual(read({ passwordSecret: { name: "s" } }, [secret]), read({}))
})

test("the line break that echo adds is not part of a Secret's password", (t) => {
  const { password } = createSecretParser()({ type: "kubernetes.io/basic-auth", data: { password: btoa("word\n") } })
  t.is(password?.reveal(), "word")
})

test("a password from a Secret gives the same opaque object for the same text", (t) => {
  const secret = (name: string, text: string): ParsedSecret => ({
    name,
    type: "kubernetes.io/basic-auth",
    password: new SecretText(text),
  })
  const secrets = [secret("other", "wrong"), secret("s", "hunter2")]
  const peer = read({ passwordSecret: { name: "s", namespace: "elsewhere" } }, secrets)
  t.is(peer?.session.password, secrets[1]?.password)
  t.notRegex(JSON.stringify(peer), /hunter2/)
  const again = read({ passwordSecret: { name: "s", namespace: "elsewhere" } }, secrets)
  t.deepEqual(again, peer)
})

test("a peer is marked if it needs a Secret and Secrets are not watched", (t) => {
  t.like(read({ passwordSecret: { name: "s" } }), { isPasswordUnread: true })
})

test("a BFD profile is attached to its peers, and a missing one gives MetalLB's error", (t) => {
  const fast = { name: "fast", labels: {}, spec: { receiveInterval: 50, transmitInterval: 60, detectMultiplier: 5 } }
  const peers = [
    peerNamed("a", { ...good, bfdProfile: "fast" }),
    peerNamed("b", { ...good, peerAddress: "2001:db8::1", bfdProfile: "fast", ebgpMultiHop: true }),
    peerNamed("c", { ...good, peerAddress: "192.0.2.3", bfdProfile: "" }),
  ]
  const result = compileConfiguration({ ...nothing, peers, bfdProfiles: [fast] })
  t.deepEqual(result.ok && result.value.peers.map(({ name, bfd, multihop }) => [name, bfd, multihop]), [
    ["a", fast.spec, undefined],
    ["b", fast.spec, true],
    ["c", undefined, undefined],
  ])
  const missing = compileConfiguration({ ...nothing, peers, bfdProfiles: [] })
  t.deepEqual(
    missing.ok
      ? []
      : missing.error.map(({ object, field, text, isTransient }) => [object.name, field, text, isTransient]),
    ["a", "b"].map((name) => [name, "bfdProfile", `peer ${name} referencing non existing bfd profile fast`, true]),
  )
})

test("echo mode is rejected for a peer that gets IPv6 routes, but not merely for an IPv6 address", (t) => {
  const echo = { name: "echo", labels: {}, spec: { echoMode: true } }
  const peers = [peerNamed("p", { ...good, peerAddress: "2001:db8::1", bfdProfile: "echo" })]
  const of = (addresses: string[]) => {
    const pools = [poolNamed("pool", { addresses })]
    const result = compileConfiguration({
      ...nothing,
      peers,
      pools,
      bgpAdvertisements: [bgpNamed("a", {})],
      bfdProfiles: [echo],
    })
    return result.ok ? [] : result.error.map(({ text }) => text)
  }
  t.deepEqual(of(["198.51.100.0/24"]), [])
  t.deepEqual(of(["2001:db8:1::/64"]), [
    "pool pool has bgpadvertisement a which references peer p which has bfd echo enabled, which is not possible",
  ])
})
