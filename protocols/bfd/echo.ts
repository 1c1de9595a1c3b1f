import { computeInternetChecksum } from "../checksum.ts"
import { type Ip, ipToBytes } from "../ip.ts"
import { bfdPorts } from "./iana.ts"

/** The addresses for sending BFD Echo packets, which the neighbor forwards back to this node (RFC 5881 §4). */
export interface EchoPath {
  /** The 6-byte MAC address of this node. */
  readonly ownMac: Uint8Array
  readonly neighborMac: Uint8Array
  /** This node's IPv4 address. It is both the source and the destination of a BFD Echo packet. */
  readonly own: Ip
  readonly sourcePort: number
}

/** The payload of an Echo packet. `discriminator` is that of the sending session. */
export interface EchoPayload {
  readonly discriminator: number
  readonly sequence: number
}

const ethernetLength = 14
const ipLength = 20
const udpLength = 8
const payloadLength = 16
const frameLength = ethernetLength + ipLength + udpLength + payloadLength
/** The bytes that start the payload of Troupe's Echo packets: the text `troupe` and a version number. */
const magic = Uint8Array.of(0x74, 0x72, 0x6f, 0x75, 0x70, 0x65, 0, 1)
const udp = 17

/**
 * Builds the Ethernet frame of an IPv4 Echo packet (RFC 5881 §4).
 * A UDP socket cannot send the packet, because the kernel would deliver it locally.
 */
export function encodeEcho(path: EchoPath, echo: EchoPayload): Uint8Array {
  const bytes = new Uint8Array(frameLength)
  const view = new DataView(bytes.buffer)
  const own = ipToBytes(path.own)

  bytes.set(path.neighborMac, 0)
  bytes.set(path.ownMac, 6)
  view.setUint16(12, 0x0800)

  const ip = ethernetLength
  view.setUint8(ip, 0x45)
  // Set the Type of Service byte to 0xc0 (Internetwork Control, DSCP CS6), as routing protocols usually do.
  view.setUint8(ip + 1, 0xc0)
  view.setUint16(ip + 2, frameLength - ethernetLength)
  view.setUint16(ip + 4, echo.sequence & 0xffff)
  view.setUint8(ip + 8, 255)
  view.setUint8(ip + 9, udp)
  bytes.set(own, ip + 12)
  bytes.set(own, ip + 16)
  view.setUint16(ip + 10, computeInternetChecksum(0, bytes.subarray(ip, ip + ipLength)))

  const at = ip + ipLength
  view.setUint16(at, path.sourcePort)
  view.setUint16(at + 2, bfdPorts.echo)
  view.setUint16(at + 4, udpLength + payloadLength)
  bytes.set(magic, at + udpLength)
  view.setUint32(at + udpLength + 8, echo.discriminator)
  view.setUint32(at + udpLength + 12, echo.sequence)

  // The checksum includes a pseudo-header, and a sum of zero is sent as all ones (RFC 768).
  const checksum = computeInternetChecksum(udp + udpLength + payloadLength, own, own, bytes.subarray(at))
  view.setUint16(at + 6, checksum || 0xffff)
  return bytes
}

/** A received BFD frame: either a neighbor's Control packet, with the neighbor's MAC, or a returned Echo packet. */
export type BfdFrame =
  | { readonly kind: "control"; readonly from: Ip; readonly mac: Uint8Array }
  | ({ readonly kind: "echo"; readonly address: Ip } & EchoPayload)

/** Decodes a BFD frame. Returns undefined for any other frame. Never throws. */
export function decodeBfdFrame(bytes: Uint8Array): BfdFrame | undefined {
  if (bytes.length < ethernetLength + ipLength + udpLength) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const ip = ethernetLength
  if (view.getUint16(12) !== 0x0800 || view.getUint8(ip) >> 4 !== 4 || view.getUint8(ip + 9) !== udp) return undefined
  const headerLength = (view.getUint8(ip) & 0x0f) * 4
  const at = ip + headerLength
  if (headerLength < ipLength || bytes.length < at + udpLength) return undefined
  const from = readIpv4(bytes, ip + 12)
  const to = view.getUint16(at + 2)
  // TTL 255 proves that the packet comes from a neighbor (RFC 5881 §5).
  if (to === bfdPorts.singleHop && view.getUint8(ip + 8) === 255) {
    return { kind: "control", from, mac: bytes.slice(6, 12) }
  }
  if (to !== bfdPorts.echo || bytes.length < at + udpLength + payloadLength) return undefined
  if (from !== readIpv4(bytes, ip + 16)) return undefined
  if (magic.some((byte, i) => bytes[at + udpLength + i] !== byte)) return undefined
  return {
    kind: "echo",
    address: from,
    discriminator: view.getUint32(at + udpLength + 8),
    sequence: view.getUint32(at + udpLength + 12),
  }
}

const readIpv4 = (bytes: Uint8Array, at: number): Ip => bytes.subarray(at, at + 4).join(".") as Ip
