import { err, ok, type Result } from "../../common/result.ts"
import { type MsgpackError, MsgpackReader } from "./msgpack.ts"
import { MsgpackWriter } from "./msgpack-writer.ts"
import {
  maxGossipMembers,
  memberlistMessageType,
  type GossipStreamLimits,
  computeGossipStreamLimits,
} from "./numbers.ts"
import {
  type DecodedMsgpackStruct,
  msgpackBoolFieldCodec,
  msgpackNonNegativeInt32FieldCodec,
  createOptionalMsgpackFieldCodec,
  msgpackBytesFieldCodec,
  type MsgpackStructCodec,
  defineMsgpackStruct,
  msgpackStringFieldCodec,
  msgpackUint16FieldCodec,
  msgpackUint32FieldCodec,
} from "./struct.ts"

const optionalBytes = createOptionalMsgpackFieldCodec(
  msgpackBytesFieldCodec,
  (value) => value === undefined || value.length === 0,
)
const optionalText = createOptionalMsgpackFieldCodec(msgpackStringFieldCodec, (value) => value === "")
const optionalUint16 = createOptionalMsgpackFieldCodec(msgpackUint16FieldCodec, (value) => value === 0)

const pingFields = {
  SeqNo: msgpackUint32FieldCodec,
  Node: msgpackStringFieldCodec,
  SourceAddr: optionalBytes,
  SourcePort: optionalUint16,
  SourceNode: optionalText,
}
const indirectPingFields = {
  SeqNo: msgpackUint32FieldCodec,
  Target: msgpackBytesFieldCodec,
  Port: msgpackUint16FieldCodec,
  Node: msgpackStringFieldCodec,
  Nack: msgpackBoolFieldCodec,
  SourceAddr: optionalBytes,
  SourcePort: optionalUint16,
  SourceNode: optionalText,
}
const ackFields = { SeqNo: msgpackUint32FieldCodec, Payload: msgpackBytesFieldCodec }
const nackFields = { SeqNo: msgpackUint32FieldCodec }
const accusationFields = {
  Incarnation: msgpackUint32FieldCodec,
  Node: msgpackStringFieldCodec,
  From: msgpackStringFieldCodec,
}
const aliveFields = {
  Incarnation: msgpackUint32FieldCodec,
  Node: msgpackStringFieldCodec,
  Addr: msgpackBytesFieldCodec,
  Port: msgpackUint16FieldCodec,
  Meta: msgpackBytesFieldCodec,
  Vsn: msgpackBytesFieldCodec,
}
const errorFields = { Error: msgpackStringFieldCodec }
const pushPullHeaderFields = {
  Nodes: msgpackNonNegativeInt32FieldCodec,
  UserStateLen: msgpackNonNegativeInt32FieldCodec,
  Join: msgpackBoolFieldCodec,
}
const pushPullNodeFields = {
  Name: msgpackStringFieldCodec,
  Addr: msgpackBytesFieldCodec,
  Port: msgpackUint16FieldCodec,
  Meta: msgpackBytesFieldCodec,
  Incarnation: msgpackUint32FieldCodec,
  State: msgpackNonNegativeInt32FieldCodec,
  Vsn: msgpackBytesFieldCodec,
}
const userHeaderFields = { UserMsgLen: msgpackNonNegativeInt32FieldCodec }

/**
 * A gossip ping, which tests whether the member named `node` is alive. If `node` is empty, any receiver answers. The ack is
 * sent to the source address and port in the message, if they are set.
 */
export type GossipPing = { readonly kind: "ping" } & DecodedMsgpackStruct<typeof pingFields>
/** A gossip message that asks the receiver to ping another member for the sender. `target` is that member's IP address. */
export type GossipIndirectPing = { readonly kind: "indirect-ping" } & DecodedMsgpackStruct<typeof indirectPingFields>
/** The reply to a ping, with the same sequence number. */
export type GossipAck = { readonly kind: "ack" } & DecodedMsgpackStruct<typeof ackFields>
/** The reply of a member that was asked to ping another member (an indirect ping) and got no answer. */
export type GossipIndirectPingNack = { readonly kind: "nack" } & DecodedMsgpackStruct<typeof nackFields>
/**
 * A gossip message that says that a member may have failed. The member can refute it by announcing a higher incarnation number.
 */
export type GossipMemberSuspectMessage = { readonly kind: "suspect" } & DecodedMsgpackStruct<typeof accusationFields>
/** A gossip message that declares a member dead. If `from` names that same member, the member has left gracefully. */
export type GossipMemberDeadMessage = { readonly kind: "dead" } & DecodedMsgpackStruct<typeof accusationFields>
/**
 * A gossip message that declares a member alive. `addr` is the member's IP address in 4 or 16 bytes. Forward those bytes
 * unchanged, because memberlist compares addresses byte by byte.
 */
export type GossipMemberAliveMessage = { readonly kind: "alive" } & DecodedMsgpackStruct<typeof aliveFields>
type GossipUserMessage = { readonly kind: "user"; readonly payload: Uint8Array }
type GossipErrorMessage = { readonly kind: "error" } & DecodedMsgpackStruct<typeof errorFields>
/** One member's entry in a push/pull, the exchange of full member tables. `memberlistNodeState` lists the values of `state`. */
export type GossipPushPullMemberEntry = DecodedMsgpackStruct<typeof pushPullNodeFields>
/** The full member table, which two nodes exchange over TCP. */
export interface GossipPushPullMessage {
  readonly kind: "push-pull"
  readonly join: boolean
  readonly nodes: readonly GossipPushPullMemberEntry[]
  readonly userState: Uint8Array
}

/** The gossip messages that are sent over UDP. */
export type GossipUdpMessage =
  | GossipPing
  | GossipIndirectPing
  | GossipAck
  | GossipIndirectPingNack
  | GossipMemberSuspectMessage
  | GossipMemberAliveMessage
  | GossipMemberDeadMessage
  | GossipUserMessage
/** The gossip messages that are sent over TCP. */
export type GossipTcpMessage = GossipPing | GossipAck | GossipErrorMessage | GossipPushPullMessage | GossipUserMessage

export type GossipMessageDecodeError =
  | MsgpackError
  | { readonly kind: "empty" }
  | { readonly kind: "unexpected-type"; readonly type: number }
  | { readonly kind: "too-many-nodes"; readonly actual: number }
  | { readonly kind: "too-long"; readonly actual: number; readonly limit: number }

type StructMessage = Exclude<GossipUdpMessage | GossipTcpMessage, GossipUserMessage | GossipPushPullMessage>
/** The type byte and the msgpack codec of each kind of gossip message. */
const rows: { readonly [K in StructMessage["kind"]]: Row<Extract<StructMessage, { kind: K }>> } = {
  ping: defineRow(memberlistMessageType.ping, defineMsgpackStruct("ping", pingFields)),
  "indirect-ping": defineRow(
    memberlistMessageType.indirectPing,
    defineMsgpackStruct("indirect ping", indirectPingFields),
  ),
  ack: defineRow(memberlistMessageType.ack, defineMsgpackStruct("ack", ackFields)),
  nack: defineRow(memberlistMessageType.nack, defineMsgpackStruct("nack", nackFields)),
  suspect: defineRow(memberlistMessageType.suspect, defineMsgpackStruct("suspect", accusationFields)),
  dead: defineRow(memberlistMessageType.dead, defineMsgpackStruct("dead", accusationFields)),
  alive: defineRow(memberlistMessageType.alive, defineMsgpackStruct("alive", aliveFields)),
  error: defineRow(memberlistMessageType.error, defineMsgpackStruct("error", errorFields)),
}
const pushPullHeader = defineMsgpackStruct("push/pull header", pushPullHeaderFields)
const pushPullNode = defineMsgpackStruct("push/pull node", pushPullNodeFields)
const userHeader = defineMsgpackStruct("user header", userHeaderFields)

interface Row<M> {
  readonly type: number
  readonly body: MsgpackStructCodec<Omit<M, "kind">>
}
function defineRow<M>(type: number, body: MsgpackStructCodec<Omit<M, "kind">>): Row<M> {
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
export function encodeGossipUdpMessage(message: GossipUdpMessage): Uint8Array {
  const writer = new MsgpackWriter()
  if (message.kind === "user") {
    writer.byte(memberlistMessageType.user)
    writer.bytes(message.payload)
  } else writeStruct(writer, message)
  return writer.finish()
}

/** Decodes a UDP message, ignoring trailing bytes as memberlist does. Never throws. */
export function decodeGossipUdpMessage(bytes: Uint8Array): Result<GossipUdpMessage, GossipMessageDecodeError> {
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
export interface MemberListDecoderState {
  header?: DecodedMsgpackStruct<typeof pushPullHeaderFields> | undefined
  readonly nodes: GossipPushPullMemberEntry[]
  offset: number
}
export const createMemberListDecoderState = (): MemberListDecoderState => ({ nodes: [], offset: 1 })

/**
 * Decodes a gossip message received over TCP. After a `truncated` error, call it again with more bytes and the same `progress`.
 * Never throws.
 */
export function decodeGossipTcpMessage(
  bytes: Uint8Array,
  limits: GossipStreamLimits = computeGossipStreamLimits(maxGossipMembers),
  progress: MemberListDecoderState = createMemberListDecoderState(),
): Result<GossipTcpMessage, GossipMessageDecodeError> {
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
  limits: GossipStreamLimits,
  progress: MemberListDecoderState,
): Result<GossipTcpMessage, GossipMessageDecodeError> {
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
function advanceProgress<T>(reader: MsgpackReader, progress: MemberListDecoderState, value: T): T | undefined {
  if (reader.error) return undefined
  progress.offset = reader.offset
  return value
}

const toTooLongError = (actual: number, { bytes }: GossipStreamLimits): GossipMessageDecodeError => ({
  kind: "too-long",
  actual,
  limit: bytes,
})

function toResult(
  reader: MsgpackReader,
  message: GossipTcpMessage,
): Result<GossipTcpMessage, GossipMessageDecodeError> {
  return reader.error ? err(reader.error) : ok(message)
}

function writeStruct(writer: MsgpackWriter, message: StructMessage): void {
  const { type, body } = rows[message.kind] as Row<StructMessage>
  writer.byte(type)
  body.write(writer, message)
}
