/** The netlink encoding of nftables. The numbers are those of linux/netfilter/nf_tables.h and nfnetlink.h. */
import { errno, messageFlag, netlinkFlag, netlinkNetfilter, socketLevel, socketOption } from "./linux.ts"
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

function encodePayload(payload: Payload): Uint8Array {
  if (payload instanceof Uint8Array) return payload
  if (typeof payload === "string") return Buffer.from(`${payload}\0`)
  if (typeof payload === "object") {
    const pairs = Array.isArray(payload)
      ? payload.map((item: Attributes) => [1, item] as const)
      : Object.entries(payload)
    return Buffer.concat(pairs.map(([type, item]) => encodeAttribute(Number(type), item as Payload)))
  }
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64BE(BigInt(payload))
  return typeof payload === "bigint" ? bytes : bytes.subarray(4)
}

function encodeAttribute(type: number, payload: Payload): Uint8Array {
  const body = encodePayload(payload)
  const bytes = Buffer.allocUnsafe(4 + ((body.length + 3) & ~3)).fill(0)
  const isNested = typeof payload === "object" && !(payload instanceof Uint8Array)
  bytes.writeUInt16LE(4 + body.length, 0)
  bytes.writeUInt16LE(isNested ? type | nestedFlag : type, 2)
  bytes.set(body, 4)
  return bytes
}

/** Encodes a request to a netfilter subsystem. An attribute must stay below 64 KiB. */
export function encodeNetfilterMessage(type: number, family: number, attributes: Attributes, flags = 0): Uint8Array {
  const header = Buffer.alloc(16 + netfilterHeaderBytes)
  const body = encodePayload(attributes)
  header.writeUInt32LE(header.length + body.length, 0)
  header.writeUInt16LE(type, 4)
  header.writeUInt16LE(netlinkFlag.request | flags, 6)
  header.writeUInt8(family, 16)
  // The marks of a batch name its subsystem here. Other messages ignore the field.
  if (type === batchType.begin || type === batchType.end) header.writeUInt16BE(nftables(0) >> 8, 18)
  return Buffer.concat([header, body])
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
const metaKeys = { iif: 4, iiftype: 8, l4proto: 16 }
const verdicts = { drop: 0, accept: 1, jump: -3, goto: -4 }

export const loadHeader = (header: keyof typeof headers, offset: number, length: number): Expressions =>
  express("payload", { 1: 1, 2: headers[header], 3: offset, 4: length })
export const loadMeta = (key: keyof typeof metaKeys): Expressions => express("meta", { 1: 1, 2: metaKeys[key] })
export const loadConntrackState = express("ct", { 1: 1, 2: 0 })
const loadValue = (value: Uint8Array, register = 1) => express("immediate", { 1: register, 2: { 1: value } })

export const compare = (operator: keyof typeof operators, value: Uint8Array): Expressions =>
  express("cmp", { 1: 1, 2: operators[operator], 3: { 1: value } })

/** Tests whether any or none of the bits of `mask` are set. */
export function testBits(which: "any" | "none", mask: Uint8Array): Expressions {
  const zero = new Uint8Array(mask.length)
  const masked = express("bitwise", { 1: 1, 2: 1, 3: mask.length, 4: { 1: mask }, 5: { 1: zero } })
  return [...masked, ...compare(which === "any" ? "!=" : "==", zero)]
}

export const isIn = (set: string): Expressions => express("lookup", { 1: set, 2: 1 })
export const isNotIn = (set: string): Expressions => express("lookup", { 1: set, 2: 1, 5: 1 })
/** Replaces the register by its value in the map. The rule ends if there is none. */
export const lookUp = (map: string): Expressions => express("lookup", { 1: map, 2: 1, 3: 1 })
/** Adds the register to the set, or renews its timeout. */
export const updateSet = (set: string): Expressions => express("dynset", { 1: set, 3: 1, 4: 1 })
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
export const duplicate = (interfaceIndex: number): Expressions => [
  ...loadValue(toHostOrder(interfaceIndex), 2),
  ...express("dup", { 1: 1, 2: 2 }),
]

export const decide = (verdict: keyof typeof verdicts, chain?: string): Expressions =>
  express("immediate", { 1: 0, 2: { 2: { 1: verdicts[verdict], ...(chain !== undefined && { 2: chain }) } } })
