/** The netlink encoding that nftables and conntrack share. The numbers are those of linux/netfilter/nfnetlink.h. */
import { errno, messageFlag, netlinkFlag, netlinkNetfilter, socketLevel, socketOption } from "./linux.ts"
import { readNetlinkError, splitNetlinkMessages } from "./netlink.ts"
import { netlinkBufferBytes, withNetlinkSocket } from "./netlink-socket.ts"
import { type SyscallResult, syscallSuccess, toSyscallFailure } from "./outcome.ts"
import { receiveFromSocket, sendOnSocket, setsockopt } from "./system-calls.ts"

/** An attribute's payload. A number has 32 bits and a bigint 64, both big-endian. An array is a list (NFTA_LIST_ELEM). */
export type Payload = number | bigint | string | Uint8Array | readonly Attributes[] | Attributes
/** Attributes by their type numbers. */
export interface Attributes {
  readonly [type: number]: Payload
}

export const nftablesSubsystem = 10
const batchType = { begin: 16, end: 17 }
const nestedFlag = 0x8000
/** The size of struct nfgenmsg, which precedes the attributes. */
const headerBytes = 4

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
  const length = writePayload(attributes, 16 + headerBytes)
  scratch.fill(0, 0, 16 + headerBytes)
  scratch.writeUInt32LE(length, 0)
  scratch.writeUInt16LE(type, 4)
  scratch.writeUInt16LE(netlinkFlag.request | flags, 6)
  scratch.writeUInt8(family, 16)
  // The marks of a batch name its subsystem here. Other messages ignore the field.
  if (type === batchType.begin || type === batchType.end) scratch.writeUInt16BE(nftablesSubsystem, 18)
  return Buffer.from(scratch.subarray(0, length))
}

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

/** Returns the attributes in the body of a reply. */
export const toAttributes = ({ buffer, byteOffset, byteLength }: DataView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength).subarray(headerBytes)
