import { computeInternetChecksum } from "../checksum.ts"
import { encodeFrame, etherTypes } from "../ethernet/frame.ts"
import { getIpFamily, type Ip, ipToBytes } from "../ip.ts"

/** A TCP segment without options and data (RFC 9293 §3.1). */
export interface TcpSegment {
  readonly source: Ip
  /** The destination address. It must have the same family as `source`. */
  readonly destination: Ip
  readonly sourcePort: number
  readonly destinationPort: number
  readonly sequence: number
  readonly acknowledgement: number
  readonly syn: boolean
  readonly ack: boolean
  readonly rst: boolean
}

type AddressesAndPorts = Pick<TcpSegment, "source" | "destination" | "sourcePort" | "destinationPort">

export const tcpFlagBits = { syn: 2, rst: 4, ack: 16 } as const
export const protocolNumbers = { icmp: 1, tcp: 6, udp: 17, icmpv6: 58 } as const
export const tcpHeaderLength = 20
/** The TTL or hop limit of sent packets. Routers with TTL security accept only this value (RFC 5082 §3). */
const hopLimit = 255
const window = 64_240

/** Encodes a TCP segment in an Ethernet frame. Both MACs are six bytes. */
export function buildTcpFrame(
  destinationMac: Uint8Array,
  sourceMac: Uint8Array,
  segment: TcpSegment,
  data: Uint8Array = new Uint8Array(),
): Uint8Array {
  return buildIpFrame(destinationMac, sourceMac, segment, "tcp", (...parts) => encodeTcp(...parts, data))
}

/** Encodes a frame with a UDP datagram without data (RFC 768), between the addresses and ports of `flow`. */
export function buildEmptyUdpFrame(
  destinationMac: Uint8Array,
  sourceMac: Uint8Array,
  flow: AddressesAndPorts,
): Uint8Array {
  return buildIpFrame(destinationMac, sourceMac, flow, "udp", encodeUdp)
}

function buildIpFrame<Packet extends AddressesAndPorts>(
  to: Uint8Array,
  from: Uint8Array,
  packet: Packet,
  protocol: "tcp" | "udp",
  encode: (packet: Packet, source: Uint8Array, destination: Uint8Array) => Uint8Array,
): Uint8Array {
  const isIpv6 = getIpFamily(packet.source) === "ipv6"
  const source = ipToBytes(packet.source)
  const destination = ipToBytes(packet.destination)
  const content = encode(packet, source, destination)
  const header = (isIpv6 ? encodeIpv6Header : encodeIpv4Header)(
    source,
    destination,
    content.length,
    protocolNumbers[protocol],
  )
  const payload = new Uint8Array(header.length + content.length)
  payload.set(header)
  payload.set(content, header.length)
  return encodeFrame({
    destination: to,
    source: from,
    etherType: isIpv6 ? etherTypes.ipv6 : etherTypes.ipv4,
    payload,
  })
}

function encodeTcp(segment: TcpSegment, source: Uint8Array, destination: Uint8Array, data: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(tcpHeaderLength + data.length)
  bytes.set(data, tcpHeaderLength)
  const view = new DataView(bytes.buffer)
  view.setUint16(0, segment.sourcePort)
  view.setUint16(2, segment.destinationPort)
  view.setUint32(4, segment.sequence)
  view.setUint32(8, segment.acknowledgement)
  view.setUint8(12, (tcpHeaderLength / 4) << 4)
  const { syn, ack, rst } = segment
  view.setUint8(13, (syn ? tcpFlagBits.syn : 0) | (rst ? tcpFlagBits.rst : 0) | (ack ? tcpFlagBits.ack : 0))
  view.setUint16(14, window)
  const pseudoHeader = protocolNumbers.tcp + bytes.length
  view.setUint16(16, computeInternetChecksum(pseudoHeader, source, destination, bytes))
  return bytes
}

function encodeUdp(
  { sourcePort, destinationPort }: AddressesAndPorts,
  source: Uint8Array,
  destination: Uint8Array,
): Uint8Array {
  const bytes = new Uint8Array(8)
  const view = new DataView(bytes.buffer)
  view.setUint16(0, sourcePort)
  view.setUint16(2, destinationPort)
  view.setUint16(4, bytes.length)
  // A checksum of zero is sent as 0xffff, because zero means that the datagram has no checksum (RFC 768).
  view.setUint16(6, computeInternetChecksum(protocolNumbers.udp + bytes.length, source, destination, bytes) || 0xffff)
  return bytes
}

/** Encodes an IPv4 header with the Don't Fragment flag (RFC 791 §3.1). */
function encodeIpv4Header(source: Uint8Array, destination: Uint8Array, length: number, protocol: number): Uint8Array {
  const bytes = new Uint8Array(20)
  const view = new DataView(bytes.buffer)
  view.setUint8(0, 0x45)
  view.setUint16(2, bytes.length + length)
  view.setUint16(6, 0x4000)
  view.setUint8(8, hopLimit)
  view.setUint8(9, protocol)
  bytes.set(source, 12)
  bytes.set(destination, 16)
  view.setUint16(10, computeInternetChecksum(0, bytes))
  return bytes
}

/** Encodes an IPv6 header (RFC 8200 §3). */
function encodeIpv6Header(source: Uint8Array, destination: Uint8Array, length: number, protocol: number): Uint8Array {
  const bytes = new Uint8Array(40)
  const view = new DataView(bytes.buffer)
  view.setUint8(0, 6 << 4)
  view.setUint16(4, length)
  view.setUint8(6, protocol)
  view.setUint8(7, hopLimit)
  bytes.set(source, 8)
  bytes.set(destination, 24)
  return bytes
}
