// Node meta must round-trip and fit 512 bytes for any input.
import test from "ava"
import fc from "fast-check"
import {
  hashIpAddress,
  decodeNodeMeta,
  encodeNodeMeta,
  hashInterfaceName,
  type NodeMeta,
} from "../../../../cluster/node-meta.ts"

const mac = "02:00:00:00:00:0a"
const eth0 = hashInterfaceName("eth0")
const subnet = (prefix: string, name = eth0) => ({ interface: name, prefix })

const examples: readonly (readonly [string, NodeMeta])[] = [
  ["no MACs yet", { version: 2, macs: [] }],
  ["MACs", { version: 2, macs: [mac, "ff:ff:ff:ff:ff:fe"] }],
  ["no subnets", { version: 2, macs: [mac], subnets: { list: [], complete: true } }],
  [
    "subnets of both families and any length",
    {
      version: 2,
      macs: [mac],
      subnets: {
        list: ["0.0.0.0/0", "10.0.0.0/7", "192.0.2.0/24", "192.0.2.128/25", "192.0.2.1/32"]
          .concat([
            "::/0",
            "2001:db8::/32",
            "2001:db8:1:2::/64",
            "2001:db8::8000/113",
            "2001:db8::/127",
            "2001:db8::1/128",
          ])
          .map((prefix) => subnet(prefix)),
        complete: false,
      },
    },
  ],
  [
    "claims",
    {
      version: 2,
      macs: [mac],
      subnets: { list: [subnet("192.0.2.0/24", hashInterfaceName("bond0.12"))], complete: true },
      claims: [
        { address: 0, epoch: 1 },
        { address: hashIpAddress("192.0.2.10"), epoch: 2 },
        { address: 0xffffff, epoch: 65_535 },
      ],
    },
  ],
  ["last resort", { version: 3, macs: [mac], lastResort: "warming-up", missingInterfaces: [1, 65_535] }],
  ["restarting", { version: 3, macs: [mac], isRestarting: true }],
  ["drained", { version: 2, macs: [mac], drained: true }],
  ["drained, and it does not listen", { version: 2, macs: [], drained: true, isLivenessOff: true, claims: [] }],
  ["empty claims, which differ from absent ones", { version: 2, macs: [], claims: [] }],
]

for (const [name, nodeMeta] of examples)
  test(`round trip: ${name}`, (t) => t.deepEqual(decodeNodeMeta(encodeNodeMeta(nodeMeta)), nodeMeta))

test("data that does not fit is omitted and flagged", (t) => {
  const list = Array.from({ length: 300 }, (_, i) => subnet(`10.${i >> 8}.${i & 255}.0/24`))
  const claims = Array.from({ length: 300 }, (_, i) => ({ address: i, epoch: 1 }))
  const bytes = encodeNodeMeta({ version: 2, macs: [mac], subnets: { list, complete: true }, claims })
  t.true(bytes.length <= 512)
  const nodeMeta = decodeNodeMeta(bytes)
  t.false(nodeMeta?.subnets?.complete)
  t.deepEqual(nodeMeta?.subnets?.list, list.slice(0, 29))
  t.deepEqual(nodeMeta?.claims, claims.slice(0, nodeMeta?.claims?.length))
  t.true((nodeMeta?.claims?.length ?? 0) >= 100)
  const usual = decodeNodeMeta(
    encodeNodeMeta({ version: 2, macs: [mac, mac], subnets: { list: list.slice(0, 4), complete: true }, claims }),
  )
  const many = Array.from({ length: 300 }, (_, i) => ({ address: i, epoch: i + 1 }))
  t.true((decodeNodeMeta(encodeNodeMeta({ version: 2, macs: [mac], claims: many }))?.claims?.length ?? 0) >= 80)
  t.true((usual?.claims?.length ?? 0) >= 150, String(usual?.claims?.length))
})

test("an unknown section is skipped, and a truncated one invalidates the node meta", (t) => {
  const known = encodeNodeMeta({ version: 2, macs: [mac], claims: [{ address: 7, epoch: 1 }] })
  const [head, sections] = [known.subarray(0, 10), known.subarray(10)]
  const mixed = Uint8Array.from([...head, 200, 0, 2, 1, 2, ...sections, 201, 0, 0])
  t.deepEqual(decodeNodeMeta(mixed), { version: 2, macs: [mac], claims: [{ address: 7, epoch: 1 }] })
  for (let cut = 11; cut < known.length; cut++) t.is(decodeNodeMeta(known.subarray(0, cut)), undefined, String(cut))
  t.deepEqual(decodeNodeMeta(head), { version: 2, macs: [mac] })
})

test("decoding arbitrary bytes never throws", (t) => {
  const bytes = fc
    .tuple(fc.constantFrom(1, 2, 3), fc.uint8Array({ maxLength: 509 }))
    .map(([version, rest]) => Uint8Array.from([0x54, 0x72, version, ...rest]))
  t.notThrows(() =>
    fc.assert(
      fc.property(bytes, (meta) => void decodeNodeMeta(meta)),
      { numRuns: 5000 },
    ),
  )
})

test("any node meta that fits survives a round trip", (t) => {
  const nodeMeta = fc.record({
    version: fc.constant(2),
    macs: fc.array(fc.constantFrom(mac, "02:00:00:00:00:0b"), { maxLength: 8 }),
    subnets: fc.record({
      list: fc.array(
        fc.record({
          interface: fc.nat(65_535),
          prefix: fc.constantFrom("10.1.0.0/16", "192.0.2.64/26", "2001:db8:7::/48", "2001:db8::/127"),
        }),
        { maxLength: 8 },
      ),
      complete: fc.boolean(),
    }),
    claims: fc.array(fc.record({ address: fc.nat(0xffffff), epoch: fc.constantFrom(1, 2, 3, 300, 65_535) }), {
      maxLength: 40,
    }),
  })
  fc.assert(
    fc.property(nodeMeta, (input) => {
      // Claims are grouped by epoch.
      const byEpoch = Map.groupBy(input.claims, ({ epoch }) => epoch)
      const want = { ...input, claims: [...byEpoch.values()].flat() }
      t.deepEqual(decodeNodeMeta(encodeNodeMeta(input)), JSON.parse(JSON.stringify(want)))
    }),
  )
})
