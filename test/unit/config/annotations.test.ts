import test from "ava"
import { compileConfiguration } from "../../../config/compile.ts"
import { bgpModes } from "../../../config/bgp-modes.ts"
import { validateMode } from "../../../config/modes.ts"
import type { BGPPeerSpec, ConfigResources } from "../../../config/objects.ts"
import { reviewAdmission } from "../../../kubernetes/webhooks/review.ts"
import { bgpNamed, node, nothing, peerNamed, poolNamed } from "../../support/configuration.ts"

const around: ConfigResources = {
  ...nothing,
  pools: [poolNamed("p", { addresses: ["192.0.2.0/24"] })],
  nodes: [node("n")],
}
const advertisement = (name: string, annotations: Record<string, string>, spec = {}) => ({
  ...bgpNamed(name, spec),
  annotations,
})
const texts = (...bgpAdvertisements: ConfigResources["bgpAdvertisements"]): string[] => {
  const result = compileConfiguration({ ...around, bgpAdvertisements })
  return result.ok ? [] : result.error.map(({ object, field, text }) => `${object.name} ${field}: ${text}`)
}

test("a BGPAdvertisement gets its MED from an annotation", (t) => {
  const annotations = { "troupe.dev/med": "4294967295" }
  const result = compileConfiguration({ ...around, bgpAdvertisements: [advertisement("a", annotations)] })
  const [read] = (result.ok && result.value.pools.get("p")?.bgpAdvertisements) || []
  t.like(read, { med: 4_294_967_295 })
})

for (const [name, value, rule] of [
  ["troupe.dev/med", "-1", "0 to 4294967295"],
  ["troupe.dev/med", "4294967296", "0 to 4294967295"],
  ["troupe.dev/med", "1e3", "0 to 4294967295"],
  ["troupe.dev/med", "", "0 to 4294967295"],
] as const)
  test(`${name} ${JSON.stringify(value)}`, (t) =>
    t.deepEqual(texts(advertisement("a", { [name]: value })), [
      `a metadata.annotations: invalid ${name} ${JSON.stringify(value)}: must be ${rule}`,
    ]))

test("two MEDs for the same routes conflict", (t) => {
  const name = "troupe.dev/med"
  const [a, b] = [advertisement("a", { [name]: "1" }), advertisement("b", { [name]: "2" })]
  t.deepEqual(texts(a, b), [
    `b metadata.annotations: invalid ${name} 2: advertisement a already sets this annotation to 1 for the same routes`,
  ])
  t.deepEqual(texts(a, { ...b, spec: { aggregationLength: 24 } }), [], "other prefixes")
  t.deepEqual(texts({ ...a, spec: { peers: ["x"] } }, { ...b, spec: { peers: ["y"] } }), [], "other peers")
  t.deepEqual(texts(a, advertisement("b", {})), [], "one has no opinion")
  t.deepEqual(texts(a, advertisement("b", { [name]: "1" })), [], "the same")
})

const prepending = (name: string, asPathPrepend: number) => advertisement(name, {}, { asPathPrepend })

test("asPathPrepend sets the count, and an unknown annotation makes nothing invalid", (t) => {
  const result = compileConfiguration({ ...around, bgpAdvertisements: [prepending("a", 3)] })
  t.like(result.ok && result.value.pools.get("p")?.bgpAdvertisements[0], { prepend: 3 })
  t.deepEqual(texts(advertisement("a", { "troupe.dev/as-path-prepend": "2" })), [])
})

test("asPathPrepend conflicts with another count for the same routes, and with none", (t) => {
  t.regex(texts(prepending("a", 1), prepending("b", 2)).join(), /^b asPathPrepend: .* 2: as path prepend 1 was/)
  t.regex(texts(prepending("a", 1), advertisement("b", {})).join(), /^b asPathPrepend: .* 0: as path prepend 1 was/)
  t.deepEqual(texts(prepending("a", 1), prepending("b", 1)), [])
  t.deepEqual(texts(prepending("a", 1), advertisement("b", {}, { aggregationLength: 24 })), [])
})

test("of MetalLB's backends only frr-k8s takes asPathPrepend", (t) => {
  const resources = { ...around, bgpAdvertisements: [prepending("a", 1)] }
  t.deepEqual(
    bgpModes.filter((mode) => validateMode(mode, resources).length > 0),
    ["frr", "metallb-native"],
  )
})

const peerSpec = { myASN: 64500, peerASN: 64501, peerAddress: "192.0.2.1" }
const withPeer = (annotations: Record<string, string>, spec: Partial<BGPPeerSpec> = {}): ConfigResources => ({
  ...nothing,
  peers: [{ ...peerNamed("p", { ...peerSpec, ...spec }), annotations }],
})

for (const [annotations, want] of [
  [{ "troupe.dev/passive": "true" }, { passive: true, listenPort: 179 }],
  [
    { "troupe.dev/passive": "true", "troupe.dev/listen-port": "1790" },
    { passive: true, listenPort: 1790 },
  ],
  [{ "troupe.dev/listen-port": "65535" }, { listenPort: 65_535, passive: undefined }],
  [{ "troupe.dev/passive": "false" }, { passive: undefined, listenPort: undefined }],
  [
    { "troupe.dev/import-prefixes": "0.0.0.0/0" },
    { import: { prefixes: ["0.0.0.0/0"], maximum: 1000, beyondMaximum: "warn", table: 1790 } },
  ],
  [
    {
      "troupe.dev/import-prefixes": " 0.0.0.0/0, 10.0.0.0/8{16,24}\n::/0+",
      "troupe.dev/import-maximum": "5",
      "troupe.dev/import-maximum-action": "shutdown",
      "troupe.dev/import-table": "4294967295",
      "troupe.dev/import-sources": "10.244.1.0/24,fd00:10::/64",
    },
    {
      import: {
        prefixes: ["0.0.0.0/0", "10.0.0.0/8{16,24}", "::/0+"],
        maximum: 5,
        beyondMaximum: "shutdown",
        table: 4_294_967_295,
        sources: ["10.244.1.0/24", "fd00:10::/64"],
      },
    },
  ],
] as const)
  test(`peer with ${JSON.stringify(annotations)}`, (t) => {
    const result = compileConfiguration(withPeer(annotations))
    t.like(result.ok ? result.value.peers[0]?.session : result.error, want)
  })

for (const [annotations, spec, text] of [
  [{ "troupe.dev/passive": "yes" }, {}, 'invalid troupe.dev/passive "yes": must be "true" or "false"'],
  [{ "troupe.dev/listen-port": "0" }, {}, 'invalid troupe.dev/listen-port "0": must be 1 to 65535'],
  [
    { "troupe.dev/passive": "true" },
    { peerAddress: "", interface: "eth0" },
    "troupe.dev/passive and troupe.dev/listen-port need a peerAddress, because inbound connections are matched by address",
  ],
  [
    { "troupe.dev/import-table": "100" },
    {},
    "troupe.dev/import-table has no effect without troupe.dev/import-prefixes",
  ],
  [{ "troupe.dev/import-prefixes": " , " }, {}, 'invalid troupe.dev/import-prefixes " , ": must be 1 to 64 prefixes'],
  [
    { "troupe.dev/import-prefixes": "10.0.0.1/8" },
    {},
    'invalid troupe.dev/import-prefixes: "10.0.0.1/8" has host bits set; use 10.0.0.0/8',
  ],
  [
    { "troupe.dev/import-prefixes": "::/0", "troupe.dev/import-table": "254" },
    {},
    'invalid troupe.dev/import-table "254": the routing tables 253 to 255 are reserved',
  ],
  [
    { "troupe.dev/import-prefixes": "::/0", "troupe.dev/import-maximum": "100001" },
    {},
    'invalid troupe.dev/import-maximum "100001": must be 1 to 100000',
  ],
  [
    { "troupe.dev/import-prefixes": "::/0", "troupe.dev/import-maximum-action": "drop" },
    {},
    'invalid troupe.dev/import-maximum-action "drop": must be warn or shutdown',
  ],
  [
    { "troupe.dev/import-prefixes": "::/0", "troupe.dev/import-sources": "10.244.1.1/24" },
    {},
    'invalid troupe.dev/import-sources: "10.244.1.1/24" has host bits set; use 10.244.1.0/24',
  ],
  [{ "troupe.dev/import-prefixes": "::/0" }, { vrf: "red" }, "troupe.dev/import-prefixes cannot be combined with vrf"],
] as const)
  test(`a peer is rejected: ${text}`, (t) => {
    const result = compileConfiguration(withPeer(annotations, spec))
    t.deepEqual(result.ok ? [] : result.error.map(({ text }) => text), [`parsing peer p ${text}`])
    t.is(result.ok ? "" : result.error[0]?.field, "metadata.annotations")
  })

for (const name of ["secret", "key-id", "receive-key-id", "algorithm"].map((end) => `troupe.dev/tcp-ao-${end}`))
  test(`a peer with ${name} never gets an unprotected session, with any backend`, (t) => {
    const resources = withPeer({ [name]: "1" })
    const text = `parsing peer p ${name}: TCP-AO is not supported. Remove the annotation, and set passwordSecret for TCP MD5`
    for (const mode of bgpModes) {
      t.like(compileConfiguration(resources, { mode }), { ok: false, error: [{ text }] }, mode)
      for (const object of resources.peers) {
        const request = { kind: "BGPPeer", operation: "CREATE", namespace: "ns", object } as const
        t.deepEqual(reviewAdmission(request, {}, "ns", mode), { decision: "denied", text }, mode)
      }
    }
  })
