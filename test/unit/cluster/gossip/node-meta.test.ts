// Node meta must round-trip and fit 512 bytes for any input.
import test from "ava"
import * as fc from "fast-check"
import { decodeNodeMeta, encodeNodeMeta, hashName, type NodeMeta } from "../../../../cluster/node-meta.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { isNightly } from "../../../support/requires.ts"

const mac = "02:00:00:00:00:0a"
const eth0 = hashName("eth0")
const subnet = (prefix: string, name = eth0) => ({ interface: name, prefix })

const examples: readonly (readonly [string, NodeMeta])[] = [
  ["no MACs yet", { version: 1, macs: [] }],
  ["MACs", { version: 1, macs: [mac, "ff:ff:ff:ff:ff:fe"] }],
  ["no subnets", { version: 1, macs: [mac], subnets: { list: [], complete: true } }],
  [
    "subnets of both families and any length",
    {
      version: 1,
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
  ["last resort", { version: 1, macs: [mac], lastResort: "warming-up", missingInterfaces: [1, 65_535] }],
  ["addresses", { version: 1, macs: [mac], addresses: ["192.0.2.1", "2001:db8::1"] as Ip[] }],
  ["an API server", { version: 1, macs: [mac], apiServer: { scope: 65_535, isReady: true } }],
  ["a doubtful one", { version: 1, macs: [], apiServer: { scope: 1, isReady: false }, isUnconfigured: true }],
  ["restarting", { version: 1, macs: [mac], isRestarting: true }],
  ["drained", { version: 1, macs: [mac], drained: true }],
  ["drained, and it does not listen", { version: 1, macs: [], drained: true, isLivenessOff: true }],
]

for (const [name, nodeMeta] of examples)
  test(`round trip: ${name}`, (t) => t.deepEqual(decodeNodeMeta(encodeNodeMeta(nodeMeta)), nodeMeta))

test("the longest lists are cut to fit into memberlist's 512 bytes, and cut subnets are flagged", (t) => {
  const list = Array.from({ length: 300 }, (_, i) => subnet(`2001:db8::${(i + 1).toString(16)}/128`))
  const tags = list.map((_, i) => i)
  const bytes = encodeNodeMeta({
    version: 1,
    macs: list.map(() => mac),
    subnets: { list, complete: true },
    downLinks: { interfaces: tags, subnets: list },
    missingInterfaces: tags,
    addresses: list.map(() => "192.0.2.1" as Ip),
    lastResort: "hold-down",
    drained: true,
  })
  t.true(bytes.length <= 512, `${bytes.length}`)
  t.deepEqual(decodeNodeMeta(bytes)?.subnets, { list: list.slice(0, 9), complete: false })
})

test("a later version is read without its unknown sections, and a truncated section invalidates the node meta", (t) => {
  const known = encodeNodeMeta({ version: 2, macs: [mac], drained: true })
  const [head, sections] = [known.subarray(0, 10), known.subarray(10)]
  const mixed = Uint8Array.from([...head, 200, 0, 2, 1, 2, ...sections, 201, 0, 0])
  t.deepEqual(decodeNodeMeta(mixed), { version: 2, macs: [mac], drained: true })
  for (let cut = 11; cut < known.length; cut++) t.is(decodeNodeMeta(known.subarray(0, cut)), undefined, String(cut))
  t.deepEqual(decodeNodeMeta(head), { version: 2, macs: [mac] })
})

test("decoding arbitrary bytes never throws", async (t) => {
  const bytes = fc
    .tuple(fc.constantFrom(1, 2, 3), fc.uint8Array({ maxLength: 509 }))
    .map(([version, rest]) => Uint8Array.from([0x54, 0x72, version, ...rest]))
  await t.notThrowsAsync(
    fc.assert(
      fc.property(bytes, (meta) => void decodeNodeMeta(meta)),
      { numRuns: isNightly ? 5000 : 500 },
    ),
  )
})

test("any node meta that fits survives a round trip", async (t) => {
  const nodeMeta = fc.record({
    version: fc.constant(1),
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
  })
  await fc.assert(
    fc.property(nodeMeta, (input) => {
      t.deepEqual(decodeNodeMeta(encodeNodeMeta(input)), JSON.parse(JSON.stringify(input)))
    }),
  )
})
