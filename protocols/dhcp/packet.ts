import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { computeInternetChecksum } from "../checksum.ts"
import { decodeFrame, encodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { broadcastMac, formatMac, parseMac } from "../ethernet/mac.ts"
import { type Ip, ipFromBytes, ipToBytes } from "../ip.ts"

/** In the order of their codes, from 1 (RFC 2132 §9.6). */
const messageTypes = ["discover", "offer", "request", "decline", "ack", "nak", "release"] as const

/** The fields of a DHCP message that Troupe uses (RFC 2131 §2). */
export interface DhcpMessage {
  readonly type: (typeof messageTypes)[number]
  readonly xid: number
  /** `secs`: for how long the client has been asking. Absent if 0. */
  readonly elapsedSeconds?: number
  /** `chaddr`, such as `02:00:5e:00:53:01`. */
  readonly mac: string
  /** `ciaddr`. */
  readonly clientAddress?: Ip
  /** `yiaddr`. */
  readonly yourAddress?: Ip
  readonly requestedAddress?: Ip
  readonly server?: Ip
  /** The first address of the Router option. */
  readonly router?: Ip
  readonly leaseSeconds?: number
  /** T1. */
  readonly renewSeconds?: number
  /** At most 63 ASCII characters. */
  readonly hostname?: string
}

export type DhcpError =
  | TruncatedError
  | { readonly kind: "not-udp" | "fragment" | "checksum" | "not-dhcp" }
  | { readonly kind: "option-length"; readonly code: number }
  | { readonly kind: "message-type"; readonly actual: number | undefined }

/** https://www.iana.org/assignments/bootp-dhcp-parameters */
const codes = {
  pad: 0,
  subnetMask: 1,
  router: 3,
  hostname: 12,
  requestedAddress: 50,
  leaseTime: 51,
  overload: 52,
  messageType: 53,
  server: 54,
  parameterList: 55,
  renewalTime: 58,
  clientId: 61,
  end: 255,
} as const

const ports = { server: 67, client: 68 }
const udpProtocol = 17
const ipHeaderLength = 20
const udpHeaderLength = 8
const offsets = { xid: 4, secs: 8, flags: 10, ciaddr: 12, yiaddr: 16, chaddr: 28, sname: 44, file: 108, cookie: 236 }
const optionsOffset = 240
const magicCookie = 0x63825363
/** Relay agents may drop shorter messages (RFC 1542 §2.1). */
const minMessageLength = 300

export const isFromServer = (type: DhcpMessage["type"]): boolean => type === "offer" || type === "ack" || type === "nak"
const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/**
 * Encodes a broadcast frame from the Ethernet address `source`. The broadcast flag is always set: without it, a server sends
 * its answer to `chaddr`, which no interface has.
 */
export function encodeDhcpFrame(message: DhcpMessage, source: Uint8Array): Uint8Array {
  const body = encodeMessage(message)
  const packet = new Uint8Array(ipHeaderLength + udpHeaderLength + body.length)
  const view = viewOf(packet)
  const udp = packet.subarray(ipHeaderLength)
  const [from, to] = isFromServer(message.type) ? [ports.server, ports.client] : [ports.client, ports.server]
  packet.set([0x45, 0, packet.length >> 8, packet.length & 0xff, 0, 0, 0, 0, 64, udpProtocol])
  packet.fill(0xff, 16, ipHeaderLength)
  view.setUint16(10, computeInternetChecksum(0, packet.subarray(0, ipHeaderLength)))
  udp.set([0, from, 0, to, udp.length >> 8, udp.length & 0xff])
  udp.set(body, udpHeaderLength)
  const checksum = computeInternetChecksum(udpProtocol + udp.length, packet.subarray(12, ipHeaderLength), udp)
  view.setUint16(ipHeaderLength + 6, checksum || 0xffff)
  return encodeFrame({ destination: broadcastMac, source, etherType: etherTypes.ipv4, payload: packet })
}

function encodeMessage(message: DhcpMessage): Uint8Array {
  const { type, requestedAddress, server, router, hostname } = message
  const mac = parseMac(message.mac) ?? new Uint8Array(6)
  const toBytes = (n: number | undefined) => (n === undefined ? n : [24, 16, 8, 0].map((bits) => (n >>> bits) & 0xff))
  const isAsking = type === "discover" || type === "request"
  const values: readonly (readonly [number, ArrayLike<number> | undefined])[] = [
    [codes.messageType, [messageTypes.indexOf(type) + 1]],
    [codes.clientId, [1, ...mac]],
    [codes.requestedAddress, requestedAddress && ipToBytes(requestedAddress)],
    [codes.server, server && ipToBytes(server)],
    [codes.router, router && ipToBytes(router)],
    [codes.leaseTime, toBytes(message.leaseSeconds)],
    [codes.renewalTime, toBytes(message.renewSeconds)],
    [codes.hostname, hostname ? new TextEncoder().encode(hostname) : undefined],
    [codes.parameterList, isAsking ? [codes.subnetMask, codes.router, codes.leaseTime, codes.renewalTime] : undefined],
  ]
  const options = values.flatMap(([code, value]) => (value ? [code, value.length, ...Array.from(value)] : []))

  const bytes = new Uint8Array(Math.max(minMessageLength, optionsOffset + options.length + 1))
  const view = viewOf(bytes)
  bytes.set([isFromServer(type) ? 2 : 1, 1, mac.length])
  view.setUint32(offsets.xid, message.xid)
  view.setUint16(offsets.secs, Math.min(message.elapsedSeconds ?? 0, 0xffff))
  view.setUint16(offsets.flags, 0x8000)
  if (message.clientAddress) bytes.set(ipToBytes(message.clientAddress), offsets.ciaddr)
  if (message.yourAddress) bytes.set(ipToBytes(message.yourAddress), offsets.yiaddr)
  bytes.set(mac, offsets.chaddr)
  view.setUint32(offsets.cookie, magicCookie)
  bytes.set([...options, codes.end], optionsOffset)
  return bytes
}

/** Decodes an Ethernet frame with a DHCP message. Never throws. */
export function decodeDhcpFrame(bytes: Uint8Array): Result<DhcpMessage, DhcpError> {
  const frame = decodeFrame(bytes)
  if (!frame.ok) return frame
  if (frame.value.etherType !== etherTypes.ipv4) return err({ kind: "not-udp" })
  const body = extractUdpPayload(frame.value.payload)
  return body.ok ? decodeMessage(body.value) : body
}

/** The UDP checksum is not checked. Virtual interfaces leave it unfinished, and a packet socket sees it so. */
function extractUdpPayload(packet: Uint8Array): Result<Uint8Array, DhcpError> {
  const headerLength = ((packet[0] ?? 0) & 0xf) * 4
  const need = Math.max(headerLength, ipHeaderLength) + udpHeaderLength
  if (packet.length < need) return err({ kind: "truncated", need, actual: packet.length })
  const view = viewOf(packet)
  if (view.getUint8(0) >> 4 !== 4 || headerLength < ipHeaderLength || view.getUint8(9) !== udpProtocol)
    return err({ kind: "not-udp" })
  if ((view.getUint16(6) & 0x3fff) !== 0) return err({ kind: "fragment" })
  if (computeInternetChecksum(0, packet.subarray(0, headerLength)) !== 0) return err({ kind: "checksum" })
  const end = headerLength + view.getUint16(headerLength + 4)
  if (packet.length < end) return err({ kind: "truncated", need: end, actual: packet.length })
  return ok(packet.subarray(headerLength + udpHeaderLength, end))
}

function decodeMessage(bytes: Uint8Array): Result<DhcpMessage, DhcpError> {
  if (bytes.length < optionsOffset) return err({ kind: "truncated", need: optionsOffset, actual: bytes.length })
  const view = viewOf(bytes)
  if (view.getUint32(offsets.cookie) !== magicCookie || bytes[2] !== 6) return err({ kind: "not-dhcp" })

  const options = new Map<number, Uint8Array>()
  const isOverloaded = (bit: number) => ((options.get(codes.overload)?.[0] ?? 0) & bit) !== 0
  // RFC 2131 §4.1: the options may continue in `file`, and then in `sname`.
  const error =
    readOptions(bytes.subarray(optionsOffset), options) ??
    (isOverloaded(1) ? readOptions(bytes.subarray(offsets.file, offsets.cookie), options) : undefined) ??
    (isOverloaded(2) ? readOptions(bytes.subarray(offsets.sname, offsets.file), options) : undefined)
  if (error !== undefined) return err(error)

  const code = options.get(codes.messageType)?.[0]
  const type = messageTypes[(code ?? 0) - 1]
  if (type === undefined) return err({ kind: "message-type", actual: code })

  const hostname = options.get(codes.hostname)
  return ok(
    omitUndefined<DhcpMessage>({
      type,
      xid: view.getUint32(offsets.xid),
      elapsedSeconds: view.getUint16(offsets.secs) || undefined,
      mac: formatMac(bytes.subarray(offsets.chaddr, offsets.chaddr + 6)),
      clientAddress: readAddress(bytes.subarray(offsets.ciaddr)),
      yourAddress: readAddress(bytes.subarray(offsets.yiaddr)),
      requestedAddress: readAddress(options.get(codes.requestedAddress)),
      server: readAddress(options.get(codes.server)),
      router: readAddress(options.get(codes.router)),
      leaseSeconds: readSeconds(options.get(codes.leaseTime)),
      renewSeconds: readSeconds(options.get(codes.renewalTime)),
      hostname: hostname && String.fromCharCode(...hostname),
    }),
  )
}

/** Adds the options to `found`. Of a repeated option, the first part is kept. */
function readOptions(bytes: Uint8Array, found: Map<number, Uint8Array>): DhcpError | undefined {
  for (let at = 0; at < bytes.length && bytes[at] !== codes.end;) {
    const code = bytes[at++] ?? codes.pad
    if (code === codes.pad) continue
    const end = at + 1 + (bytes[at] ?? 0)
    if (end > bytes.length) return { kind: "option-length", code }
    if (!found.has(code)) found.set(code, bytes.subarray(at + 1, end))
    at = end
  }
  return undefined
}

function readAddress(bytes: Uint8Array | undefined): Ip | undefined {
  const address = bytes && ipFromBytes(bytes.subarray(0, 4))
  return address === "0.0.0.0" ? undefined : address
}

const readSeconds = (bytes: Uint8Array | undefined) => (bytes?.length === 4 ? viewOf(bytes).getUint32(0) : undefined)
