// The bytes are those of version 1 (docs/reference/formats.md). Never change them.
import { createHmac } from "node:crypto"
import test from "ava"
import { decodeNodeMeta, encodeNodeMeta, type NodeMeta } from "../../../cluster/node-meta.ts"
import { decodeHeartbeats, deriveKeys, encodeHeartbeats } from "../../../protocols/heartbeat/frame.ts"
import type { Heartbeat } from "../../../protocols/heartbeat/message.ts"

const toBytes = (hex: string) => Buffer.from(hex, "hex")
const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex")

const metaHex = [
  "5472010202000000000a02000000000b01000107040001020500029abc03000b01567801567819cb00718002001201123418c00002123480",
  "20010db80001000006001604c000020b1020010db8000100000000000000000011",
].join("")
const frameHex = [
  "02000000000b02000000000a88b55472680100df0102000000000a05dc0100066e6f64652d31070004c000020b06000d000000000740934a",
  "000000000002000006010d000000000740934a00000000000200066e6f64652d32050004c00002c804a50a018bcfe56800c00002c8041516",
  "00000000000120010db800010000000000000000020004040a000000000002c00002c9040004c00002ca040104c00002ca040204c00002ca",
  "040304c00002ca06020d010000000740934a00000000000200066e6f64652d320301066e6f64652d3306030d000000000740934a00000000",
  "000200000300066e6f64652d33e6f63a071d9c5ffd156917bdda3d98dc",
].join("")

const meta = {
  version: 1,
  macs: ["02:00:00:00:00:0a", "02:00:00:00:00:0b"],
  subnets: {
    list: [
      { interface: 0x1234, prefix: "192.0.2.0/24" },
      { interface: 0x1234, prefix: "2001:db8:1::/64" },
    ],
    complete: true,
  },
  addresses: ["192.0.2.11", "2001:db8:1::11"],
  drained: true,
  isLivenessOff: true,
  isRestarting: true,
  downLinks: { interfaces: [0x5678], subnets: [{ interface: 0x5678, prefix: "203.0.113.128/25" }] },
  lastResort: "hold-down",
  missingInterfaces: [0x9abc],
} as unknown as NodeMeta

const sender = {
  from: "node-1",
  mac: "02:00:00:00:00:0a",
  address: "192.0.2.11",
  detectionMs: 1_500,
  session: 7,
  sentMs: 1_234.5,
}
const plain = { ...sender, to: "", isReplaced: false, suspects: [], addresses: [], sample: undefined }
const heartbeats = [
  { ...plain, kind: "hello" },
  {
    ...plain,
    kind: "ping",
    to: "node-2",
    sample: "192.0.2.200",
    addresses: [
      { ip: "192.0.2.200", kind: "announces", sinceMs: 1_700_000_000_000, rank: "ranks-above-peer", isUnplugged: true },
      { ip: "2001:db8:1::200", kind: "announces", sinceMs: 1, rank: "may-rank-above-peer" },
      { ip: "192.0.2.201", kind: "hands-over", sinceMs: 2 },
      ...["none", "stands-in", "waits", "stopped"].map((kind) => ({ ip: "192.0.2.202", kind })),
    ],
  },
  { ...plain, kind: "ack", to: "node-2", isReplaced: true, suspects: [{ name: "node-3", isConfirmed: true }] },
  { ...plain, kind: "suspect-node-alert", suspects: [{ name: "node-3" }] },
] as unknown as Heartbeat[]
const keys = deriveKeys([new Uint8Array(16).fill(1)])

test("gossip's metadata of version 1 is read whole, and written alike", (t) => {
  t.deepEqual(decodeNodeMeta(toBytes(metaHex)), meta)
  t.is(toHex(encodeNodeMeta(meta)), metaHex)
})

test("unknown sections and flags of gossip's metadata are skipped", (t) => {
  t.deepEqual(decodeNodeMeta(toBytes(`${metaHex.replace("01000107", "01000187")}f00002abcd`)), meta)
})

test("the sections that were added to gossip's metadata keep their bytes", (t) => {
  const added = {
    version: 1,
    macs: [],
    isStarting: true,
    passGroup: 0x1234,
    provenPlanes: 0xdef0,
    replaced: [0x5678],
    keptPools: [0x9abc],
    lacksKeptPool: true,
    isProxyUp: true,
    faults: [{ cause: "not-forwarding", scope: 0x1122, isNew: true }],
    unanswered: [{ node: 0x3344, scope: 0x5566 }],
  } as const
  const faults = ["0b000401011122", "0c000433445566"]
  const hex = ["54720100", "01000138", "0700021234", "0a0002def0", "0800025678", "0900029abc", ...faults].join("")
  t.deepEqual(decodeNodeMeta(toBytes(hex)), added)
  t.is(toHex(encodeNodeMeta(added)), hex)
})

test("heartbeats of version 1 are read whole, and written alike", (t) => {
  t.deepEqual(decodeHeartbeats(toBytes(frameHex), keys), { ok: true, value: heartbeats })
  t.is(toHex(encodeHeartbeats(heartbeats, "02:00:00:00:00:0b", keys)), frameHex)
})

/** Decodes the sample with a change of the same length, and a new signature. */
function decodeChanged(from: string, to: string) {
  const frame = toBytes(frameHex.replace(from, to))
  const tag = createHmac("sha256", keys[0] ?? "").update(frame.subarray(14, -16))
  tag.digest().copy(frame, frame.length - 16)
  return decodeHeartbeats(frame, keys)
}

test("an unknown message is skipped with its fields, and an unknown claim alone", (t) => {
  t.deepEqual(decodeChanged("06010d", "06090d"), { ok: true, value: heartbeats.toSpliced(1, 1) })
  const withoutLast = heartbeats.map((one) => ({ ...one, addresses: one.addresses.slice(0, -1) }))
  t.deepEqual(decodeChanged("040304c00002ca", "040f04c00002ca"), { ok: true, value: withoutLast })
})
