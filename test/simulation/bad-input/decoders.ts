import { respondToArp } from "../../../protocols/arp/respond.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { buildGratuitousArpFrames } from "../../../protocols/arp/gratuitous.ts"
import { decodeFrame } from "../../../protocols/ethernet/frame.ts"
import { isGroupMac, areBytesEqual } from "../../../protocols/ethernet/mac.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { encrypt } from "../../../protocols/memberlist/encryption.ts"
import { lzwDecompress } from "../../../protocols/memberlist/lzw.ts"
import { encodeMessage, type GossipUdpMessage } from "../../../protocols/memberlist/message.ts"
import { decodePacket, encodePacket } from "../../../protocols/memberlist/packet.ts"
import { StreamDecoder } from "../../../protocols/memberlist/stream.ts"
import { encodeStream } from "../../support/memberlist/stream.ts"
import { encodeCompound, encodeCompressed } from "../../../protocols/memberlist/wrapping.ts"
import { buildUnsolicitedFrame } from "../../../protocols/ndp/advertisement.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../../protocols/ndp/claim.ts"
import { respondToNdp } from "../../../protocols/ndp/respond.ts"
import { decodeNodeMeta, encodeNodeMeta } from "../../../cluster/node-meta.ts"
import { ip } from "../../support/announcer/objects.ts"
import { decodeDhcpFrame, encodeDhcpFrame } from "../../../protocols/dhcp/packet.ts"
import { decodeRouterFrame } from "../../../protocols/ndp/router-discovery.ts"
import { encodeAdvertisement, toRouterFrame } from "../../support/address-source/router.ts"
import type { Mutator } from "./mutator.ts"

/** A decoder to fuzz, with its seed inputs and the invariants of its results. */
export interface Target {
  readonly name: string
  /** Valid inputs to mutate. */
  readonly good: readonly Uint8Array[]
  readonly maxBytes: number
  /** Returns a message if the result violates an invariant. An exception is always a failure. */
  try(bytes: Uint8Array): string | undefined
}

const ours = Uint8Array.of(2, 0, 0, 0, 0, 1)
const clientMac = Uint8Array.of(2, 0, 0, 0, 0, 2)
const [vip, vip6] = [ip("192.0.2.10"), ip("2001:db8::10")]
const answers = new Map<Ip, "on-this-interface" | "on-other-interface">([
  [vip, "on-this-interface"],
  [vip6, "on-this-interface"],
  [ip("192.0.2.11"), "on-other-interface"],
])
const request4 = { mac: clientMac, senderIp: ip("192.0.2.1"), target: vip }
const request6 = { mac: clientMac, senderIp: ip("fe80::2"), target: vip6 }

/** A reply must not be broadcast, must have the interface's source MAC, and must be about the requested address. */
function checkReply(
  verdict: ReturnType<typeof respondToArp | typeof respondToNdp>,
  request: Uint8Array,
): string | undefined {
  if (verdict.decision === "drop") return undefined
  const { target, frame, senderMac } = verdict
  if (answers.get(target) !== "on-this-interface") return `a reply for ${target}`
  const [probe, reply] = [decodeFrame(request), decodeFrame(frame)]
  if (!probe.ok || !reply.ok) return "a reply to what is no frame"
  if (!areBytesEqual(reply.value.source, ours)) return "a reply in another's name"
  if (areBytesEqual(senderMac, ours) || isGroupMac(senderMac)) return "a reply to ourselves, or to all"
  return undefined
}

const offer = {
  type: "offer",
  xid: 7,
  mac: "02:00:00:00:00:03",
  yourAddress: vip,
  server: ip("192.0.2.1"),
  router: ip("192.0.2.1"),
  leaseSeconds: 120,
  renewSeconds: 60,
} as const

const key = new Uint8Array(32).fill(7)
const nonce = new Uint8Array(12).fill(1)
const alive: GossipUdpMessage = {
  kind: "alive",
  incarnation: 3,
  node: "charlie",
  addr: Uint8Array.of(10, 0, 0, 3),
  port: 7946,
  meta: encodeNodeMeta({ version: 1, macs: ["02:00:00:00:00:03"] }),
  vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
}
const messages: readonly Uint8Array[] = [
  encodeMessage(alive),
  encodeMessage({ kind: "suspect", incarnation: 3, node: "charlie", from: "bravo" }),
  encodeMessage({ kind: "ack", seqNo: 9, payload: new Uint8Array() }),
]
const compound = encodeCompound(messages)
const label = new Uint8Array()
const plain = { label, shouldCompress: false, hasChecksum: true }
const security = { keys: [], label, acceptsPlaintext: true }
const sealed = { keys: [key], label, acceptsPlaintext: false }
const nodes = [
  {
    name: "charlie",
    addr: Uint8Array.of(10, 0, 0, 3),
    port: 7946,
    meta: undefined,
    incarnation: 3,
    state: 0,
    vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
  },
]
const stream = encodeStream(
  { kind: "push-pull", join: true, nodes, userState: new Uint8Array() },
  { direction: "request", label, shouldCompress: true },
)

export const targets: readonly Target[] = [
  {
    name: "ARP requests",
    good: [
      buildArpRequestFrame({ ...request4, to: undefined }),
      buildArpRequestFrame({ ...request4, to: ours }),
      ...buildGratuitousArpFrames(clientMac, vip),
    ],
    maxBytes: 120,
    try: (bytes) => checkReply(respondToArp(bytes, ours, answers), bytes),
  },
  {
    name: "ARP claims",
    good: buildGratuitousArpFrames(clientMac, vip),
    maxBytes: 120,
    try: (bytes) => shaped(decodeArpClaim(bytes)),
  },
  {
    name: "neighbor solicitations",
    good: [buildSolicitationFrame({ ...request6, to: undefined }), buildSolicitationFrame({ ...request6, to: ours })],
    maxBytes: 160,
    try: (bytes) => checkReply(respondToNdp(bytes, ours, answers), bytes),
  },
  {
    name: "neighbor advertisements",
    good: [buildUnsolicitedFrame(clientMac, vip6)],
    maxBytes: 160,
    try: (bytes) => shaped(decodeNdpClaim(bytes)),
  },
  {
    name: "DHCP messages",
    good: [encodeDhcpFrame(offer, clientMac), encodeDhcpFrame({ ...offer, type: "nak", hostname: "web" }, clientMac)],
    maxBytes: 600,
    try: (bytes) => shaped(decodeDhcpFrame(bytes)),
  },
  {
    // The checksum is added after the mutation, or hardly any input would reach the options.
    name: "router advertisements",
    good: [encodeAdvertisement([{ prefix: "2001:db8:a::/64" }, { prefix: "2001:db8:b::/56", preferredSeconds: 0 }])],
    maxBytes: 200,
    try: (bytes) => shaped(decodeRouterFrame(bytes)) ?? shaped(decodeRouterFrame(toRouterFrame("fe80::1", bytes))),
  },
  {
    name: "gossip packets",
    good: [compound, encodeCompressed(compound), ...messages, encodePacket(compound, plain)],
    maxBytes: 400,
    try: (bytes) => shaped(decodePacket(bytes, security)),
  },
  {
    name: "gossip packets with a key",
    good: [encodePacket(compound, { ...plain, encryption: { key, nonce } })],
    maxBytes: 400,
    try(bytes) {
      const decoded = decodePacket(bytes, sealed)
      return decoded.ok && !isGenuine(bytes) ? "a forged packet was taken" : undefined
    },
  },
  {
    name: "gossip packets from a ring that has the key",
    good: [compound, encodeCompressed(compound), ...messages],
    maxBytes: 400,
    try: (bytes) => shaped(decodePacket(encrypt(bytes, { key, nonce }, label), sealed)),
  },
  { name: "gossip streams", good: [stream], maxBytes: 500, try: decodeInChunks },
  {
    name: "LZW",
    good: [encodeCompressed(compound).subarray(4)],
    maxBytes: 600,
    try: (bytes) => shaped(lzwDecompress(bytes, 40_000)),
  },
  {
    name: "node meta",
    good: [
      encodeNodeMeta({ version: 1, macs: ["02:00:00:00:00:03"] }),
      encodeNodeMeta({ version: 1, macs: ["02:00:00:00:00:03"], drained: true }),
      encodeNodeMeta({
        version: 1,
        macs: [],
        downLinks: { interfaces: [7], subnets: [{ interface: 7, prefix: "192.0.2.0/24" }] },
      }),
    ],
    maxBytes: 512,
    try(bytes) {
      const nodeMeta = decodeNodeMeta(bytes)
      return nodeMeta !== undefined && nodeMeta.macs.length > 84 ? "more MACs than fit" : undefined
    },
  },
]

const genuine = encodePacket(compound, { ...plain, encryption: { key, nonce } })
const isGenuine = (bytes: Uint8Array): boolean => bytes.length === genuine.length && areBytesEqual(bytes, genuine)

function shaped(result: { readonly ok: boolean; readonly error?: unknown }): string | undefined {
  return result.ok || result.error !== undefined ? undefined : "neither a value nor a reason"
}

/** Decodes the bytes in chunks, as TCP delivers them. */
function decodeInChunks(bytes: Uint8Array): string | undefined {
  const decoder = new StreamDecoder(security, "request")
  for (let at = 0; at < bytes.length; at += 300) {
    const result = decoder.push(bytes.subarray(at, at + 300))
    if (result) return shaped(result)
  }
  return undefined
}

/** Returns the first failure, with its input bytes. */
export function fuzz(target: Target, mutator: Mutator, count: number): string | undefined {
  for (let i = 0; i < count; i++) {
    const bytes = mutator.next(target.good, target.maxBytes)
    try {
      const wrong = target.try(bytes)
      if (wrong !== undefined) return `${target.name}: ${wrong}: ${hex(bytes)}`
    } catch (error) {
      return `${target.name}: ${error instanceof Error ? error.stack : String(error)}: ${hex(bytes)}`
    }
  }
  return undefined
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex")
