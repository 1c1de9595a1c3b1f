import { ok, type Result } from "../../common/result.ts"
import { type AttributeContext } from "./attributes.ts"
import { errorCode, headerSubcode, messageType } from "./iana.ts"
import { type ProtocolError, type ProtocolFailure, toProtocolFailure, type BgpNotification } from "./notification.ts"
import { decodeOpenBody, encodeOpenBody, type OpenMessage } from "./open.ts"
import { decodeUpdateBody, encodeUpdateBody, type ReceivedUpdate, type UpdateMessage } from "./update.ts"
import { concatBytes, encodeUint16, toDataView } from "./writer.ts"

/*
 * Every BGP message starts with a 19-byte header (RFC 4271 §4.1):
 *
 *  0                                                          16      18     19
 * +------------------------------------------------------------+-------+------+-- - -
 * | marker, all ones                                           | length| type | body
 * +------------------------------------------------------------+-------+------+-- - -
 */

interface Keepalive {
  readonly kind: "keepalive"
}

/** A ROUTE-REFRESH message (RFC 2918, RFC 7313). */
export interface RouteRefresh {
  readonly kind: "route-refresh"
  readonly afi: number
  readonly subtype: number
  readonly safi: number
}

/** An outgoing BGP message. */
export type OutgoingMessage = OpenMessage | UpdateMessage | BgpNotification | Keepalive | RouteRefresh
/** An incoming BGP message. An UPDATE can carry recoverable errors. */
export type ReceivedBgpMessage = OpenMessage | ReceivedUpdate | BgpNotification | Keepalive | RouteRefresh

/** The length of the message header in octets (RFC 4271 §4.1). */
export const bgpHeaderLength = 19
/** The maximum message length in octets (RFC 4271 §4.1). */
export const maxBgpMessageLength = 4096
/** The maximum length with extended messages (RFC 8654 §3). It does not apply to OPEN and KEEPALIVE. */
export const maxExtendedMessageLength = 65_535

/** Encodes a message with its header (RFC 4271 §4). */
export function encodeBgpMessage(message: OutgoingMessage, context: AttributeContext): Uint8Array {
  switch (message.kind) {
    case "open":
      return withHeader(messageType.open, encodeOpenBody(message))
    case "update":
      return withHeader(messageType.update, encodeUpdateBody(message, context))
    case "notification":
      return withHeader(
        messageType.notification,
        concatBytes([
          Uint8Array.of(message.code, message.subcode),
          message.data.subarray(0, maxBgpMessageLength - bgpHeaderLength - 2),
        ]),
      )
    case "keepalive":
      return withHeader(messageType.keepalive, new Uint8Array(0))
    case "route-refresh":
      return withHeader(
        messageType.routeRefresh,
        concatBytes([encodeUint16(message.afi), Uint8Array.of(message.subtype, message.safi)]),
      )
  }
}

function withHeader(type: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(bgpHeaderLength + body.length)
  writeBgpHeader(bytes, type)
  bytes.set(body, bgpHeaderLength)
  return bytes
}

/** Writes the BGP header at the start of `message`. The Length field is set to the size of `message`. */
export function writeBgpHeader(message: Uint8Array, type: number): void {
  message.fill(0xff, 0, 16)
  const view = toDataView(message)
  view.setUint16(16, message.length)
  view.setUint8(18, type)
}

/** Decodes one complete message (RFC 4271 §4). The error is the NOTIFICATION to send. Never throws. */
export function decodeBgpMessage(
  bytes: Uint8Array,
  context: AttributeContext,
): Result<ReceivedBgpMessage, ProtocolError> {
  const header = checkHeader(bytes)
  if (!header.ok) return header
  if (header.value !== bytes.length) return rejectLength(bytes.length)

  const body = bytes.subarray(bgpHeaderLength)
  const type = toDataView(bytes).getUint8(18)
  switch (type) {
    case messageType.open:
      return decodeOpenBody(body)
    case messageType.update:
      return body.length < 4 ? rejectLength(bytes.length) : decodeUpdateBody(body, context)
    case messageType.notification:
      if (body.length < 2) return rejectLength(bytes.length)
      return ok({ kind: "notification", code: body[0] ?? 0, subcode: body[1] ?? 0, data: body.slice(2) })
    case messageType.keepalive:
      return body.length === 0 ? ok({ kind: "keepalive" }) : rejectLength(bytes.length)
    case messageType.routeRefresh:
      return decodeRouteRefresh(body, bytes)
    default:
      return toProtocolFailure(
        errorCode.header,
        headerSubcode.badType,
        `unknown message type ${type}`,
        Uint8Array.of(type),
      )
  }
}

function decodeRouteRefresh(body: Uint8Array, bytes: Uint8Array): Result<ReceivedBgpMessage, ProtocolError> {
  // A ROUTE-REFRESH with an invalid length has its own error code. The NOTIFICATION must quote the whole message (RFC 7313
  // §5).
  if (body.length !== 4)
    return toProtocolFailure(
      errorCode.routeRefresh,
      1,
      `the ROUTE-REFRESH message has an invalid length of ${bytes.length} octets`,
      bytes.slice(),
    )
  return ok({
    kind: "route-refresh",
    afi: toDataView(body).getUint16(0),
    subtype: body[2] ?? 0,
    safi: body[3] ?? 0,
  })
}

/** Validates a header and returns the message length (RFC 4271 §6.1). Extended lengths are accepted (RFC 8654 §4). */
export function checkHeader(bytes: Uint8Array): Result<number, ProtocolError> {
  if (bytes.length < bgpHeaderLength) return rejectLength(bytes.length)
  for (let i = 0; i < 16; i++) {
    if (bytes[i] !== 0xff)
      return toProtocolFailure(errorCode.header, headerSubcode.notSynchronized, "the BGP header has an invalid marker")
  }
  const length = toDataView(bytes).getUint16(16)
  const type = bytes[18]
  const limit =
    type === messageType.open || type === messageType.keepalive ? maxBgpMessageLength : maxExtendedMessageLength
  return length < bgpHeaderLength || length > limit ? rejectLength(length) : ok(length)
}

const rejectLength = (length: number): ProtocolFailure =>
  toProtocolFailure(errorCode.header, headerSubcode.badLength, `invalid message length ${length}`, encodeUint16(length))
