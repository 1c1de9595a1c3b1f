import { decodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { type Ip, ipFromBytes } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { tcpFlagBits, protocolNumbers, type TcpSegment, tcpHeaderLength } from "./packet.ts"

/** The addresses and ports of a packet. */
export type TcpFlow = Pick<TcpSegment, "source" | "destination" | "sourcePort" | "destinationPort">

/** The response to a packet that tests a TCP or UDP port: a TCP segment or an ICMP error. */
export type ProbeResponse =
  | {
      readonly kind: "segment"
      readonly segment: TcpSegment
      /** The source MAC of the response. It shares memory with the received frame. */
      readonly mac: Uint8Array
      /** The Maximum Segment Size option, if the segment has one. */
      readonly mss?: number
    }
  /** An ICMP error reports that the packet was not delivered. */
  | {
      readonly kind: "undelivered"
      readonly by: Ip
      readonly reason: string
      readonly flow: TcpFlow
      readonly isUdp?: true
    }

export type ProbeResponseError =
  | TruncatedError
  | { readonly kind: "ether-type"; readonly actual: number }
  | { readonly kind: "ip-version"; readonly actual: number }
  | { readonly kind: "header-length"; readonly actual: number }
  /** The packet is an IP fragment. Only the first fragment has the ports. */
  | { readonly kind: "fragment" }
  | { readonly kind: "protocol"; readonly actual: number }
  | { readonly kind: "icmp-type"; readonly actual: number }

interface Packet {
  readonly source: Ip
  readonly destination: Ip
  readonly protocol: number
  readonly payload: Uint8Array
}

/** Decodes a frame with a TCP segment, or with an ICMP error about a TCP or UDP packet. Never throws. */
export function decodeProbeResponse(bytes: Uint8Array): Result<ProbeResponse, ProbeResponseError> {
  const frame = decodeFrame(bytes)
  if (!frame.ok) return frame
  const { etherType, source: mac, payload } = frame.value
  if (etherType !== etherTypes.ipv4 && etherType !== etherTypes.ipv6)
    return err({ kind: "ether-type", actual: etherType })
  const packet = decodePacket(payload)
  if (!packet.ok) return packet
  const { protocol } = packet.value
  if (protocol === protocolNumbers.icmp) return decodeIcmp(packet.value, reasonsIpv4)
  if (protocol === protocolNumbers.icmpv6) return decodeIcmp(packet.value, reasonsIpv6)
  const decoded = decodeSegment(packet.value)
  return decoded.ok ? ok({ kind: "segment", mac, ...decoded.value }) : decoded
}

type SegmentResult = Result<{ readonly segment: TcpSegment; readonly mss?: number }, ProbeResponseError>

/** Decodes an IP packet with a TCP segment or a UDP datagram, which has no flags. Never throws. */
export function decodeTransportPacket(
  bytes: Uint8Array,
): Result<TcpFlow & Partial<TcpSegment> & { readonly protocol: "TCP" | "UDP" }, ProbeResponseError> {
  const packet = decodePacket(bytes)
  if (!packet.ok) return packet
  if (packet.value.protocol === protocolNumbers.udp) {
    const flow = decodeFlow(packet.value)
    return flow.ok ? ok({ ...flow.value, protocol: "UDP" }) : flow
  }
  const decoded = decodeSegment(packet.value)
  return decoded.ok ? ok({ ...decoded.value.segment, protocol: "TCP" }) : decoded
}

function decodeFlow({ source, destination, payload }: Packet): Result<TcpFlow, TruncatedError> {
  if (payload.length < 4) return err({ kind: "truncated", need: 4, actual: payload.length })
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength)
  return ok({ source, destination, sourcePort: view.getUint16(0), destinationPort: view.getUint16(2) })
}

function decodeSegment({ protocol, payload: content, source, destination }: Packet): SegmentResult {
  if (protocol !== protocolNumbers.tcp) return err({ kind: "protocol", actual: protocol })
  if (content.length < tcpHeaderLength) {
    return err({ kind: "truncated", need: tcpHeaderLength, actual: content.length })
  }
  const view = new DataView(content.buffer, content.byteOffset, content.byteLength)
  const flags = view.getUint8(13)
  const segment = {
    source,
    destination,
    sourcePort: view.getUint16(0),
    destinationPort: view.getUint16(2),
    sequence: view.getUint32(4),
    acknowledgement: view.getUint32(8),
    syn: (flags & tcpFlagBits.syn) !== 0,
    ack: (flags & tcpFlagBits.ack) !== 0,
    rst: (flags & tcpFlagBits.rst) !== 0,
  }
  const mss = readMss(content.subarray(tcpHeaderLength, (view.getUint8(12) >> 4) * 4))
  return ok({ segment, ...(mss !== undefined && { mss }) })
}

const optionKinds = { end: 0, padding: 1, mss: 2 }

/** Finds the Maximum Segment Size among a segment's options (RFC 9293 §3.2). */
function readMss(options: Uint8Array): number | undefined {
  for (let at = 0; at + 4 <= options.length;) {
    const [kind, length = 0, high = 0, low = 0] = options.subarray(at, at + 4)
    if (kind === optionKinds.end) break
    if (kind === optionKinds.mss && length === 4) return (high << 8) | low
    at += kind === optionKinds.padding ? 1 : Math.max(2, length)
  }
  return undefined
}

function decodePacket(bytes: Uint8Array): Result<Packet, ProbeResponseError> {
  const version = (bytes[0] ?? 0) >> 4
  if (version === 6) {
    if (bytes.length < 40) return err({ kind: "truncated", need: 40, actual: bytes.length })
    const source = readIp(bytes, 8, 16)
    const destination = readIp(bytes, 24, 16)
    return ok({ source, destination, protocol: bytes[6] ?? 0, payload: bytes.subarray(40) })
  }
  if (version !== 4) return err({ kind: "ip-version", actual: version })
  if (bytes.length < 20) return err({ kind: "truncated", need: 20, actual: bytes.length })
  const headerLength = ((bytes[0] ?? 0) & 15) * 4
  if (headerLength < 20 || headerLength > bytes.length) return err({ kind: "header-length", actual: headerLength })
  if ((((bytes[6] ?? 0) & 0x1f) | (bytes[7] ?? 0)) !== 0) return err({ kind: "fragment" })
  const source = readIp(bytes, 12, 4)
  const destination = readIp(bytes, 16, 4)
  return ok({ source, destination, protocol: bytes[9] ?? 0, payload: bytes.subarray(headerLength) })
}

const readIp = (bytes: Uint8Array, at: number, length: 4 | 16): Ip => ipFromBytes(bytes.subarray(at, at + length)) as Ip

/** The messages for common ICMP errors. `troupe diagnose` compares a probe's error with them to find the cause. */
export const icmpReasons = {
  noRoute: "no route to the network",
  portClosed: "the destination port is closed",
  prohibited: "a firewall rejected the packet",
  tooBig: "the packet is too big",
} as const

/** Descriptions of ICMP errors by type, then by code (https://www.iana.org/assignments/icmp-parameters and icmpv6-parameters). */
type Reasons = Readonly<Record<number, { readonly other: string; readonly [code: number]: string }>>
const reasonsIpv4: Reasons = {
  3: {
    0: icmpReasons.noRoute,
    1: "the host does not answer",
    2: "protocol unreachable",
    3: icmpReasons.portClosed,
    4: icmpReasons.tooBig,
    9: icmpReasons.prohibited,
    10: icmpReasons.prohibited,
    13: icmpReasons.prohibited,
    other: "destination unreachable",
  },
  11: { other: "the TTL expired in transit" },
}
const reasonsIpv6: Reasons = {
  1: {
    0: icmpReasons.noRoute,
    1: icmpReasons.prohibited,
    3: "the host does not answer",
    4: icmpReasons.portClosed,
    other: "destination unreachable",
  },
  2: { other: icmpReasons.tooBig },
  3: { other: "the TTL expired in transit" },
}

/** Decodes an ICMP error: an 8-byte header, then the start of the original packet (RFC 792, RFC 4443 §3). */
function decodeIcmp({ source: by, payload }: Packet, reasons: Reasons): Result<ProbeResponse, ProbeResponseError> {
  if (payload.length < 8) return err({ kind: "truncated", need: 8, actual: payload.length })
  const [type = 0, code = 0] = payload
  const known = reasons[type]
  if (known === undefined) return err({ kind: "icmp-type", actual: type })
  const original = decodePacket(payload.subarray(8))
  if (!original.ok) return original
  const { protocol } = original.value
  const isUdp = protocol === protocolNumbers.udp
  if (protocol !== protocolNumbers.tcp && !isUdp) return err({ kind: "protocol", actual: protocol })
  const flow = decodeFlow(original.value)
  if (!flow.ok) return flow
  return ok({ kind: "undelivered", by, reason: known[code] ?? known.other, flow: flow.value, ...(isUdp && { isUdp }) })
}
