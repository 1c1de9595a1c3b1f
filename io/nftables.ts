/** The netlink encoding of nftables. The numbers are those of linux/netfilter/nf_tables.h and nfnetlink.h. */
import { addressFamily, errno, messageFlag, netlinkFlag, netlinkNetfilter, socketLevel, socketOption } from "./linux.ts"
import { readNetlinkError, splitNetlinkMessages } from "./netlink.ts"
import { netlinkBufferBytes, withNetlinkSocket } from "./netlink-socket.ts"
import { type SyscallResult, syscallSuccess, toSyscallFailure } from "./outcome.ts"
import { receiveFromSocket, sendOnSocket, setsockopt } from "./system-calls.ts"

/** An attribute's payload. A number has 32 bits and a bigint 64, both big-endian. An array is a list (NFTA_LIST_ELEM). */
type Payload = number | bigint | string | Uint8Array | readonly Attributes[] | Attributes
/** Attributes by their type numbers. */
export interface Attributes {
  readonly [type: number]: Payload
}

const nftables = (type: number) => (10 << 8) | type
export const nftType = {
  newTable: nftables(0),
  deleteTable: nftables(2),
  newChain: nftables(3),
  newRule: nftables(6),
  newSet: nftables(9),
  newElements: nftables(12),
  getElements: nftables(13),
  deleteElements: nftables(14),
  newObject: nftables(18),
  getObject: nftables(19),
} as const
const batchType = { begin: 16, end: 17 }
const nestedFlag = 0x8000
const appendFlag = 0x800
/** The size of struct nfgenmsg, which precedes the attributes. */
export const netfilterHeaderBytes = 4

/** Each message is built here, and then copied. Its attributes have 16 bits for their length. */
const scratch = Buffer.alloc(0x20000)

/** Writes a payload at `at`, and returns its end. */
function writePayload(payload: Payload, at: number): number {
  if (typeof payload === "number") return scratch.writeUInt32BE(payload >>> 0, at)
  if (typeof payload === "bigint") return scratch.writeBigInt64BE(payload, at)
  if (typeof payload === "string") return at + scratch.write(`${payload}\0`, at)
  if (payload instanceof Uint8Array) {
    scratch.set(payload, at)
    return at + payload.length
  }
  if (Array.isArray(payload)) return payload.reduce((end: number, item) => writeAttribute(1, item, end), at)
  return Object.entries(payload).reduce((end, [type, item]) => writeAttribute(Number(type), item as Payload, end), at)
}

function writeAttribute(type: number, payload: Payload, at: number): number {
  let end = writePayload(payload, at + 4)
  const isNested = typeof payload === "object" && !(payload instanceof Uint8Array)
  scratch.writeUInt16LE(end - at, at)
  scratch.writeUInt16LE(isNested ? type | nestedFlag : type, at + 2)
  while (end % 4 !== 0) scratch[end++] = 0
  return end
}

/** Encodes a request to a netfilter subsystem. An attribute must stay below 64 KiB. */
export function encodeNetfilterMessage(type: number, family: number, attributes: Attributes, flags = 0): Uint8Array {
  const headerBytes = 16 + netfilterHeaderBytes
  const length = writePayload(attributes, headerBytes)
  scratch.fill(0, 0, headerBytes)
  scratch.writeUInt32LE(length, 0)
  scratch.writeUInt16LE(type, 4)
  scratch.writeUInt16LE(netlinkFlag.request | flags, 6)
  scratch.writeUInt8(family, 16)
  // The marks of a batch name its subsystem here. Other messages ignore the field.
  if (type === batchType.begin || type === batchType.end) scratch.writeUInt16BE(nftables(0) >> 8, 18)
  return Buffer.from(scratch.subarray(0, length))
}

/** The flags of a message that adds something. A rule goes to the end of its chain. */
export const addFlags = netlinkFlag.create | appendFlag

/** Applies all messages or none. */
export function commitBatch(messages: readonly Uint8Array[], operation: string): SyscallResult<void> {
  const mark = (type: number) => encodeNetfilterMessage(type, 0, {})
  const batch = Buffer.concat([mark(batchType.begin), ...messages, mark(batchType.end)])
  return withNetlinkSocket((fd) => {
    // A batch must be one datagram.
    setsockopt(fd, socketLevel.socket, socketOption.forceSendBuffer, toHostOrder(batch.length + netlinkBufferBytes), 4)
    const sent = sendOnSocket(fd, batch, batch.length, messageFlag.noSignal)
    if (sent < 0) return toSyscallFailure(operation, sent)
    // The kernel has handled the batch by now, and replies only to report an error.
    const reply = new Uint8Array(netlinkBufferBytes)
    const length = receiveFromSocket(fd, reply, reply.length, messageFlag.doNotWait)
    if (length === errno.again) return syscallSuccess
    const [error] = splitNetlinkMessages(reply.subarray(0, Math.max(0, length)))
    return toSyscallFailure(operation, length < 0 ? length : error ? readNetlinkError(error.body) : errno.invalid)
  }, netlinkNetfilter)
}

export const toHostOrder = (value: number): Uint8Array => new Uint8Array(Uint32Array.of(value).buffer)

/** The expressions of a rule, or of a part of one. Each part leaves its value in register 1, or tests that register. */
export type Expressions = readonly Attributes[]

const express = (name: string, data: Attributes): Expressions => [{ 1: name, 2: data }]
const operators = { "==": 0, "!=": 1, "<": 2, "<=": 3, ">": 4, ">=": 5 }
const headers = { link: 0, network: 1, transport: 2 }
const metaKeys = { mark: 3, iif: 4, iifname: 6, iiftype: 8, l4proto: 16 }
const verdicts = { drop: 0, accept: 1, jump: -3, goto: -4 }

/** Returns the register in which a concatenation continues after `bytes` bytes (NFT_REG32_00 and up). */
export const registerAfter = (bytes: number): number => 8 + bytes / 4

export const loadHeader = (header: keyof typeof headers, offset: number, length: number, register = 1): Expressions =>
  express("payload", { 1: register, 2: headers[header], 3: offset, 4: length })
export const loadMeta = (key: keyof typeof metaKeys, register = 1): Expressions =>
  express("meta", { 1: register, 2: metaKeys[key] })
export const loadConntrackState = express("ct", { 1: 1, 2: 0 })
export const loadConntrackStatus = express("ct", { 1: 1, 2: 2 })
/** Loads the address from which conntrack expects replies. After DNAT, that is the Pod's. */
export const loadReplySource = (family: "ipv4" | "ipv6", register: number): Expressions =>
  express("ct", { 1: register, 2: family === "ipv4" ? 19 : 21, 3: Uint8Array.of(1) })
/** Loads the address to which the client has sent its packet, also after DNAT. */
export const loadOriginalDestination = (family: "ipv4" | "ipv6"): Expressions =>
  express("ct", { 1: 1, 2: family === "ipv4" ? 20 : 22, 3: Uint8Array.of(0) })
export const loadOriginalPort = (register: number): Expressions =>
  express("ct", { 1: register, 2: 12, 3: Uint8Array.of(0) })
const loadValue = (value: Uint8Array, register = 1) => express("immediate", { 1: register, 2: { 1: value } })

/** Replaces the register by `(register & mask) ^ flipped`. */
export const applyMask = (mask: Uint8Array, flipped: Uint8Array = new Uint8Array(mask.length)): Expressions =>
  express("bitwise", { 1: 1, 2: 1, 3: mask.length, 4: { 1: mask }, 5: { 1: flipped } })

export const compare = (operator: keyof typeof operators, value: Uint8Array): Expressions =>
  express("cmp", { 1: 1, 2: operators[operator], 3: { 1: value } })

/** Tests whether any or none of the bits of `mask` are set. */
export const testBits = (which: "any" | "none", mask: Uint8Array): Expressions => [
  ...applyMask(mask),
  ...compare(which === "any" ? "!=" : "==", new Uint8Array(mask.length)),
]

/** Ends the rule for all but one packet in `count`, at random. */
export const isOneIn = (count: number): Expressions => [
  ...express("numgen", { 1: 1, 2: count, 3: 1 }),
  ...compare("==", toHostOrder(0)),
]

export const isIn = (set: string): Expressions => express("lookup", { 1: set, 2: 1 })
export const isNotIn = (set: string): Expressions => express("lookup", { 1: set, 2: 1, 5: 1 })
/** Replaces the register by its value in the map. The rule ends if there is none. */
export const lookUp = (map: string): Expressions => express("lookup", { 1: map, 2: 1, 3: 1 })
/** Takes the verdict that the map has for the register. The rule ends if there is none. */
export const dispatch = (map: string): Expressions => express("lookup", { 1: map, 2: 1, 3: 0 })
/** Adds the register to the set, or renews its timeout. */
export const updateSet = (set: string): Expressions => express("dynset", { 1: set, 3: 1, 4: 1 })
/** Needs Linux 5.4. */
export const deleteFromSet = (set: string): Expressions => express("dynset", { 1: set, 3: 2, 4: 1 })
/** Ends the rule unless the packets have overrun a token bucket. It holds one second's bytes and the burst. */
export const exceedsRate = (bytesPerSecond: number, burstBytes: number): Expressions =>
  express("limit", { 1: BigInt(bytesPerSecond), 2: 1n, 3: burstBytes, 4: 1, 5: 1 })
/** Like `exceedsRate`, for packets. The bucket holds one second's. */
export const exceedsPacketRate = (perSecond: number): Expressions =>
  express("limit", { 1: BigInt(perSecond), 2: 1n, 3: perSecond, 4: 0, 5: 1 })
export const count = (counter: string): Expressions => express("objref", { 1: 1, 2: counter })

/** Overwrites one byte of the network header, and mends the checksum at `checksumOffset`. */
export const setHeaderByte = (offset: number, value: number, checksumOffset?: number): Expressions => [
  ...loadValue(Uint8Array.of(value)),
  ...express("payload", {
    2: headers.network,
    3: offset,
    4: 1,
    5: 1,
    ...(checksumOffset !== undefined && { 6: 1, 7: checksumOffset }),
  }),
]

/** Sends a copy of the packet to the neighbor whose address is in the register. The copy's TTL is one lower. */
export const duplicate = express("dup", { 1: 1 })

export const addMark = (bits: number): Expressions => [
  ...loadMeta("mark"),
  ...applyMask(toHostOrder(~bits), toHostOrder(bits)),
  ...express("meta", { 2: metaKeys.mark, 3: 1 }),
]

/** Changes the destination of a connection (DNAT). */
export const translate = (address: Uint8Array, port?: Uint8Array): Expressions => [
  ...loadValue(address),
  ...(port === undefined ? [] : loadValue(port, 2)),
  ...express("nat", {
    1: 1,
    2: address.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6,
    3: 1,
    ...(port && { 5: 2 }),
  }),
]

/** Changes the destination of a connection to an address of the interface on which it arrives. */
export const redirect = express("redir", {})

/** A verdict as the value of a map. */
export const toVerdict = (verdict: keyof typeof verdicts, chain?: string): Attributes => ({
  2: { 1: verdicts[verdict], ...(chain !== undefined && { 2: chain }) },
})

export const decide = (verdict: keyof typeof verdicts, chain?: string): Expressions =>
  express("immediate", { 1: 0, 2: toVerdict(verdict, chain) })
