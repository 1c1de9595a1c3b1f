import { err, ok, type Result } from "../../common/result.ts"
import { type MsgpackError, MsgpackReader } from "./msgpack.ts"
import { MsgpackWriter } from "./msgpack-writer.ts"
import { maxRingSize, memberlistMessageType, type StreamLimits, computeStreamLimits } from "./numbers.ts"
import {
  type DecodedStruct,
  boolField,
  countField,
  optionalField,
  bytesField,
  type Struct,
  defineStruct,
  textField,
  uint16Field,
  uint32Field,
} from "./struct.ts"

const optionalBytes = optionalField(bytesField, (value) => value === undefined || value.length === 0)
const optionalText = optionalField(textField, (value) => value === "")
const optionalUint16 = optionalField(uint16Field, (value) => value === 0)

const pingFields = {
  SeqNo: uint32Field,
  Node: textField,
  SourceAddr: optionalBytes,
  SourcePort: optionalUint16,
  SourceNode: optionalText,
}
const indirectPingFields = {
  SeqNo: uint32Field,
  Target: bytesField,
  Port: uint16Field,
  Node: textField,
  Nack: boolField,
  SourceAddr: optionalBytes,
  SourcePort: optionalUint16,
  SourceNode: optionalText,
}
const ackFields = { SeqNo: uint32Field, Payload: bytesField }
const nackFields = { SeqNo: uint32Field }
const accusationFields = {
  Incarnation: uint32Field,
  Node: textField,
  From: textField,
}
const aliveFields = {
  Incarnation: uint32Field,
  Node: textField,
  Addr: bytesField,
  Port: uint16Field,
  Meta: bytesField,
  Vsn: bytesField,
}
const errorFields = { Error: textField }
const pushPullHeaderFields = {
  Nodes: countField,
  UserStateLen: countField,
  Join: boolField,
}
const pushPullNodeFields = {
  Name: textField,
  Addr: bytesField,
  Port: uint16Field,
  Meta: bytesField,
  Incarnation: uint32Field,
  State: countField,
  Vsn: bytesField,
}
const userHeaderFields = { UserMsgLen: countField }

/**
 * A gossip ping, which tests whether the member named `node` is alive. If `node` is empty, any receiver answers. The ack is
 * sent to the source address and port in the message, if they are set.
 */
export type GossipPing = { readonly kind: "ping" } & DecodedStruct<typeof pingFields>
/** A gossip message that asks the receiver to ping another member for the sender. `target` is that member's IP address. */
export type IndirectPing = { readonly kind: "indirect-ping" } & DecodedStruct<typeof indirectPingFields>
/** The reply to a ping, with the same sequence number. */
export type GossipAck = { readonly kind: "ack" } & DecodedStruct<typeof ackFields>
/** The reply of a member that was asked to ping another member (an indirect ping) and got no answer. */
export type Nack = { readonly kind: "nack" } & DecodedStruct<typeof nackFields>
/**
 * A gossip message that says that a member may have failed. The member can refute it by announcing a higher incarnation number.
 */
export type SuspectMessage = { readonly kind: "suspect" } & DecodedStruct<typeof accusationFields>
/** A gossip message that declares a member dead. If `from` names that same member, the member has left gracefully. */
export type DeadMessage = { readonly kind: "dead" } & DecodedStruct<typeof accusationFields>
/**
 * A gossip message that declares a member alive. `addr` is the member's IP address in 4 or 16 bytes. Forward those bytes
 * unchanged, because memberlist compares addresses byte by byte.
 */
export type AliveMessage = { readonly kind: "alive" } & DecodedStruct<typeof aliveFields>
type UserMessage = { readonly kind: "user"; readonly payload: Uint8Array }
type StreamError = { readonly kind: "error" } & DecodedStruct<typeof errorFields>
/** One member's entry in a push/pull, the exchange of full member tables. `nodeState` lists the values of `state`. */
export type PushPullNode = DecodedStruct<typeof pushPullNodeFields>
/** The full member table, which two nodes exchange over TCP. */
export interface PushPull {
  readonly kind: "push-pull"
  readonly join: boolean
  readonly nodes: readonly PushPullNode[]
  readonly userState: Uint8Array
}

/** The gossip messages that are sent over UDP. */
export type GossipUdpMessage =
  GossipPing | IndirectPing | GossipAck | Nack | SuspectMessage | AliveMessage | DeadMessage | UserMessage
/** The gossip messages that are sent over TCP. */
export type GossipTcpMessage = GossipPing | GossipAck | StreamError | PushPull | UserMessage

export type MessageError =
  | MsgpackError
  | { readonly kind: "empty" }
  | { readonly kind: "unexpected-type"; readonly type: number }
  | { readonly kind: "too-many-nodes"; readonly actual: number }
  | { readonly kind: "too-long"; readonly actual: number; readonly limit: number }

type StructMessage = Exclude<GossipUdpMessage | GossipTcpMessage, UserMessage | PushPull>
/** The type byte and the msgpack codec of each kind of gossip message. */
const rows: { readonly [K in StructMessage["kind"]]: Row<Extract<StructMessage, { kind: K }>> } = {
  ping: defineRow(memberlistMessageType.ping, defineStruct("ping", pingFields)),
  "indirect-ping": defineRow(memberlistMessageType.indirectPing, defineStruct("indirect ping", indirectPingFields)),
  ack: defineRow(memberlistMessageType.ack, defineStruct("ack", ackFields)),
  nack: defineRow(memberlistMessageType.nack, defineStruct("nack", nackFields)),
  suspect: defineRow(memberlistMessageType.suspect, defineStruct("suspect", accusationFields)),
  dead: defineRow(memberlistMessageType.dead, defineStruct("dead", accusationFields)),
  alive: defineRow(memberlistMessageType.alive, defineStruct("alive", aliveFields)),
  error: defineRow(memberlistMessageType.error, defineStruct("error", errorFields)),
}
const pushPullHeader = defineStruct("push/pull header", pushPullHeaderFields)
const pushPullNode = defineStruct("push/pull node", pushPullNodeFields)
const userHeader = defineStruct("user header", userHeaderFields)

interface Row<M> {
  readonly type: number
  readonly body: Struct<Omit<M, "kind">>
}
function defineRow<M>(type: number, body: Struct<Omit<M, "kind">>): Row<M> {
  return { type, body }
}

const packetKinds = new Map<number, Exclude<StructMessage["kind"], "error">>([
  [memberlistMessageType.ping, "ping"],
  [memberlistMessageType.indirectPing, "indirect-ping"],
  [memberlistMessageType.ack, "ack"],
  [memberlistMessageType.nack, "nack"],
  [memberlistMessageType.suspect, "suspect"],
  [memberlistMessageType.dead, "dead"],
  [memberlistMessageType.alive, "alive"],
])

/** Encodes the type byte and the body, without compression or encryption. */
export function encodeMessage(message: GossipUdpMessage): Uint8Array {
  const writer = new MsgpackWriter()
  if (message.kind === "user") {
    writer.byte(memberlistMessageType.user)
    writer.bytes(message.payload)
  } else writeStruct(writer, message)
  return writer.finish()
}

/** Decodes a UDP message, ignoring trailing bytes as memberlist does. Never throws. */
export function decodeMessage(bytes: Uint8Array): Result<GossipUdpMessage, MessageError> {
  const type = bytes[0]
  if (type === undefined) return err({ kind: "empty" })
  if (type === memberlistMessageType.user) return ok({ kind: "user", payload: new MsgpackReader(bytes, 1).rest() })
  const kind = packetKinds.get(type)
  if (kind === undefined) return err({ kind: "unexpected-type", type })
  const reader = new MsgpackReader(bytes, 1)
  const body = rows[kind].body.read(reader)
  return reader.error ? err(reader.error) : ok({ kind, ...body } as GossipUdpMessage)
}

/** Encodes a TCP message, without compression or encryption. */
export function encodeGossipTcpMessage(message: GossipTcpMessage): Uint8Array {
  const writer = new MsgpackWriter()
  if (message.kind === "push-pull") {
    writer.byte(memberlistMessageType.pushPull)
    const { join, nodes, userState } = message
    pushPullHeader.write(writer, { join, nodes: nodes.length, userStateLen: userState.length })
    for (const node of nodes) pushPullNode.write(writer, node)
    writer.bytes(userState)
  } else if (message.kind === "user") {
    writer.byte(memberlistMessageType.user)
    userHeader.write(writer, { userMsgLen: message.payload.length })
    writer.bytes(message.payload)
  } else writeStruct(writer, message)
  return writer.finish()
}

/** How much of a push/pull message (a full member list) has been decoded. Decoding resumes there when more bytes arrive. */
export interface PushPullProgress {
  header?: DecodedStruct<typeof pushPullHeaderFields> | undefined
  readonly nodes: PushPullNode[]
  offset: number
}
export const initialPushPullProgress = (): PushPullProgress => ({ nodes: [], offset: 1 })

/**
 * Decodes a gossip message received over TCP. After a `truncated` error, call it again with more bytes and the same `progress`.
 * Never throws.
 */
export function decodeGossipTcpMessage(
  bytes: Uint8Array,
  limits: StreamLimits = computeStreamLimits(maxRingSize),
  progress: PushPullProgress = initialPushPullProgress(),
): Result<GossipTcpMessage, MessageError> {
  const type = bytes[0]
  const reader = new MsgpackReader(bytes, 1)
  switch (type) {
    case undefined:
      return err({ kind: "empty" })
    case memberlistMessageType.ping:
      return toResult(reader, { kind: "ping", ...rows.ping.body.read(reader) })
    case memberlistMessageType.ack:
      return toResult(reader, { kind: "ack", ...rows.ack.body.read(reader) })
    case memberlistMessageType.error:
      return toResult(reader, { kind: "error", ...rows.error.body.read(reader) })
    case memberlistMessageType.pushPull:
      return readPushPull(bytes, limits, progress)
    case memberlistMessageType.user: {
      const { userMsgLen } = userHeader.read(reader)
      if (userMsgLen > limits.bytes) return err(toTooLongError(userMsgLen, limits))
      return toResult(reader, { kind: "user", payload: reader.take(userMsgLen) })
    }
    default:
      return err({ kind: "unexpected-type", type })
  }
}

function readPushPull(
  bytes: Uint8Array,
  limits: StreamLimits,
  progress: PushPullProgress,
): Result<GossipTcpMessage, MessageError> {
  const reader = new MsgpackReader(bytes, progress.offset)
  const header = (progress.header ??= advanceProgress(reader, progress, pushPullHeader.read(reader)))
  if (!header) return err(reader.error ?? { kind: "empty" })
  if (header.nodes > limits.nodes) return err({ kind: "too-many-nodes", actual: header.nodes })
  if (header.userStateLen > limits.bytes) return err(toTooLongError(header.userStateLen, limits))
  const { nodes } = progress
  while (nodes.length < header.nodes) {
    const node = advanceProgress(reader, progress, pushPullNode.read(reader))
    if (!node) return err(reader.error ?? { kind: "empty" })
    nodes.push(node)
  }
  return toResult(reader, { kind: "push-pull", join: header.join, nodes, userState: reader.take(header.userStateLen) })
}

/** Saves the reader's position, so that decoding can resume there, and returns `value`. Returns undefined if reading failed. */
function advanceProgress<T>(reader: MsgpackReader, progress: PushPullProgress, value: T): T | undefined {
  if (reader.error) return undefined
  progress.offset = reader.offset
  return value
}

const toTooLongError = (actual: number, { bytes }: StreamLimits): MessageError => ({
  kind: "too-long",
  actual,
  limit: bytes,
})

function toResult(reader: MsgpackReader, message: GossipTcpMessage): Result<GossipTcpMessage, MessageError> {
  return reader.error ? err(reader.error) : ok(message)
}

function writeStruct(writer: MsgpackWriter, message: StructMessage): void {
  const { type, body } = rows[message.kind] as Row<StructMessage>
  writer.byte(type)
  body.write(writer, message)
}
