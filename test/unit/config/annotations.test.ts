import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import { bgpModes, findModeWarnings, validateMode } from "../../../config/modes.ts"
import type { BGPPeerSpec, ConfigResources, ParsedSecret } from "../../../config/objects.ts"
import { SecretText } from "../../../config/secret-text.ts"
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

test("a BGPAdvertisement gets MED and prepend from annotations", (t) => {
  const annotations = { "troupe.dev/med": "4294967295", "troupe.dev/as-path-prepend": "32" }
  const result = compileConfiguration({ ...around, bgpAdvertisements: [advertisement("a", annotations)] })
  const [read] = (result.ok && result.value.pools.get("p")?.bgpAdvertisements) || []
  t.like(read, { med: 4_294_967_295, prepend: 32 })
})

for (const [name, value, rule] of [
  ["troupe.dev/med", "-1", "0 to 4294967295"],
  ["troupe.dev/med", "4294967296", "0 to 4294967295"],
  ["troupe.dev/med", "1e3", "0 to 4294967295"],
  ["troupe.dev/med", "", "0 to 4294967295"],
  ["troupe.dev/as-path-prepend", "0", "1 to 32"],
  ["troupe.dev/as-path-prepend", "33", "1 to 32"],
  ["troupe.dev/as-path-prepend", "two", "1 to 32"],
] as const)
  test(`${name} ${JSON.stringify(value)}`, (t) =>
    t.deepEqual(texts(advertisement("a", { [name]: value })), [
      `a metadata.annotations: invalid ${name} ${JSON.stringify(value)}: must be ${rule}`,
    ]))

for (const name of ["troupe.dev/med", "troupe.dev/as-path-prepend"]) {
  test(`${name}: two values for the same routes conflict`, (t) => {
    const [a, b] = [advertisement("a", { [name]: "1" }), advertisement("b", { [name]: "2" })]
    t.deepEqual(texts(a, b), [
      `b metadata.annotations: invalid ${name} 2: advertisement a already sets this annotation to 1 for the same routes`,
    ])
    t.deepEqual(texts(a, { ...b, spec: { aggregationLength: 24 } }), [], "other prefixes")
    t.deepEqual(texts({ ...a, spec: { peers: ["x"] } }, { ...b, spec: { peers: ["y"] } }), [], "other peers")
    t.deepEqual(texts(a, advertisement("b", {})), [], "one has no opinion")
    t.deepEqual(texts(a, advertisement("b", { [name]: "1" })), [], "the same")
  })
}

const prepending = (name: string, asPathPrepend: number, annotations = {}) =>
  advertisement(name, annotations, { asPathPrepend })

test("asPathPrepend sets the count, and must agree with the annotation", (t) => {
  const result = compileConfiguration({ ...around, bgpAdvertisements: [prepending("a", 3)] })
  t.like(result.ok && result.value.pools.get("p")?.bgpAdvertisements[0], { prepend: 3 })
  t.deepEqual(texts(prepending("a", 3, { "troupe.dev/as-path-prepend": "3" })), [])
  t.deepEqual(texts(prepending("a", 3, { "troupe.dev/as-path-prepend": "2" })), [
    "a asPathPrepend: asPathPrepend 3 differs from the annotation troupe.dev/as-path-prepend 2: remove one",
  ])
})

test("asPathPrepend conflicts with another count for the same routes, and with none", (t) => {
  t.regex(texts(prepending("a", 1), prepending("b", 2)).join(), /^b asPathPrepend: .* 2: as path prepend 1 was/)
  t.regex(texts(prepending("a", 1), advertisement("b", {})).join(), /^b asPathPrepend: .* 0: as path prepend 1 was/)
  t.deepEqual(texts(prepending("a", 1), advertisement("b", { "troupe.dev/as-path-prepend": "1" })), [])
  t.deepEqual(texts(prepending("a", 1), advertisement("b", {}, { aggregationLength: 24 })), [])
})

test("of MetalLB's backends only frr-k8s takes asPathPrepend, and it limits the annotation", (t) => {
  const resources = { ...around, bgpAdvertisements: [prepending("a", 1)] }
  t.deepEqual(
    bgpModes.filter((mode) => validateMode(mode, resources).length > 0),
    ["frr", "metallb-native"],
  )
  const warn = (count: string) =>
    findModeWarnings("frr-k8s", {
      ...around,
      bgpAdvertisements: [advertisement("a", { "troupe.dev/as-path-prepend": count })],
    })
  t.deepEqual(warn("10"), [])
  t.regex(warn("11")[0]?.text ?? "", /is reduced to 10/)
})

const peerSpec = { myASN: 64500, peerASN: 64501, peerAddress: "192.0.2.1" }
const secret = (name: string, password: string | undefined, type = "kubernetes.io/basic-auth"): ParsedSecret => ({
  name,
  type,
  ...(password !== undefined && { password: new SecretText(password) }),
})
const readPeer = (
  annotations: Record<string, string>,
  spec: Partial<BGPPeerSpec> = {},
  passwordSecrets: readonly ParsedSecret[] | undefined = [secret("k", "geheim")],
) => {
  const peers = [{ ...peerNamed("p", { ...peerSpec, ...spec }), annotations }]
  return compileConfiguration(omitUndefined({ ...nothing, peers, passwordSecrets }))
}

for (const [annotations, want] of [
  [{ "troupe.dev/passive": "true" }, { passive: true, listenPort: 179 }],
  [
    { "troupe.dev/passive": "true", "troupe.dev/listen-port": "1790" },
    { passive: true, listenPort: 1790 },
  ],
  [{ "troupe.dev/listen-port": "65535" }, { listenPort: 65_535, passive: undefined }],
  [{ "troupe.dev/passive": "false" }, { passive: undefined, listenPort: undefined }],
  [
    { "troupe.dev/tcp-ao-secret": "k", "troupe.dev/tcp-ao-key-id": "0" },
    { authentication: { algorithm: "hmac-sha-1-96", sendId: 0, receiveId: 0 } },
  ],
  [
    {
      "troupe.dev/tcp-ao-secret": "k",
      "troupe.dev/tcp-ao-key-id": "7",
      "troupe.dev/tcp-ao-receive-key-id": "255",
      "troupe.dev/tcp-ao-algorithm": "aes-128-cmac-96",
    },
    { authentication: { algorithm: "aes-128-cmac-96", sendId: 7, receiveId: 255 } },
  ],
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
    const result = readPeer(annotations)
    t.like(result.ok ? result.value.peers[0]?.session : result.error, want)
    t.notRegex(JSON.stringify(result), /geheim/)
  })

for (const [annotations, spec, text] of [
  [{ "troupe.dev/passive": "yes" }, {}, 'invalid troupe.dev/passive "yes": must be "true" or "false"'],
  [{ "troupe.dev/listen-port": "0" }, {}, 'invalid troupe.dev/listen-port "0": must be 1 to 65535'],
  [
    { "troupe.dev/passive": "true" },
    { peerAddress: "", interface: "eth0" },
    "troupe.dev/passive and troupe.dev/listen-port need a peerAddress, because inbound connections are matched by address",
  ],
  [{ "troupe.dev/tcp-ao-key-id": "1" }, {}, "troupe.dev/tcp-ao-key-id has no effect without troupe.dev/tcp-ao-secret"],
  [{ "troupe.dev/tcp-ao-secret": "k" }, {}, "troupe.dev/tcp-ao-secret needs troupe.dev/tcp-ao-key-id"],
  [
    { "troupe.dev/tcp-ao-secret": "k", "troupe.dev/tcp-ao-key-id": "256" },
    {},
    'invalid troupe.dev/tcp-ao-key-id "256": must be 0 to 255',
  ],
  [
    { "troupe.dev/tcp-ao-secret": "k", "troupe.dev/tcp-ao-key-id": "1", "troupe.dev/tcp-ao-algorithm": "md5" },
    {},
    'invalid troupe.dev/tcp-ao-algorithm "md5": must be hmac-sha-1-96 or aes-128-cmac-96',
  ],
  [
    { "troupe.dev/tcp-ao-secret": "k", "troupe.dev/tcp-ao-key-id": "1" },
    { password: "x" },
    "troupe.dev/tcp-ao-secret cannot be combined with password or passwordSecret",
  ],
  [
    { "troupe.dev/tcp-ao-secret": "other", "troupe.dev/tcp-ao-key-id": "1" },
    {},
    'the Secret "metallb-system/other" named in troupe.dev/tcp-ao-secret does not exist',
  ],
  [
    { "troupe.dev/tcp-ao-secret": "opaque", "troupe.dev/tcp-ao-key-id": "1" },
    {},
    'the Secret "metallb-system/opaque" named in troupe.dev/tcp-ao-secret must have the type "kubernetes.io/basic-auth"',
  ],
  [
    { "troupe.dev/tcp-ao-secret": "empty", "troupe.dev/tcp-ao-key-id": "1" },
    {},
    'the Secret "metallb-system/empty" named in troupe.dev/tcp-ao-secret has no key "password"',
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
    const secrets = [secret("k", "geheim"), secret("opaque", "geheim", "Opaque"), secret("empty", undefined)]
    const result = readPeer(annotations, spec, secrets)
    t.deepEqual(result.ok ? [] : result.error.map(({ text }) => text), [`parsing peer p ${text}`])
    t.is(result.ok ? "" : result.error[0]?.field, "metadata.annotations")
    t.notRegex(JSON.stringify(result), /geheim/)
  })

test("a peer does not connect if the Secret with its key was not read", (t) => {
  const peers = [
    {
      ...peerNamed("p", peerSpec),
      annotations: { "troupe.dev/tcp-ao-secret": "k", "troupe.dev/tcp-ao-key-id": "1" },
    },
  ]
  const result = compileConfiguration({ ...nothing, peers })
  t.true(result.ok && result.value.peers[0]?.isPasswordUnread)
})
