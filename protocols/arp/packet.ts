import { encodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import type { Ip } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** The ARP operation codes that Troupe uses (https://www.iana.org/assignments/arp-parameters). */
export const arpOperations = { request: 1, reply: 2 } as const
const ethernetHardware = 1
/** Some hosts send this type on Ethernet. Linux accepts it, and replies with type 1. */
const ieee802Hardware = 6
const packetLength = 28

/** An ARP packet for IPv4 over Ethernet. MAC addresses are six bytes. */
export interface ArpPacket {
  readonly operation: number
  readonly senderMac: Uint8Array
  readonly senderIp: Ip
  readonly targetMac: Uint8Array
  readonly targetIp: Ip
}

export type ArpError =
  | TruncatedError
  | { readonly kind: "hardware-type"; readonly actual: number }
  | { readonly kind: "protocol-type"; readonly actual: number }
  | { readonly kind: "address-lengths"; readonly hardware: number; readonly protocol: number }

/** Decodes an ARP packet (RFC 826) and ignores padding. The MAC addresses are views into `payload`. Never throws. */
export function decodeArp(payload: Uint8Array): Result<ArpPacket, ArpError> {
  if (payload.length < packetLength) return err({ kind: "truncated", need: packetLength, actual: payload.length })
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength)
  const hardwareType = view.getUint16(0)
  if (hardwareType !== ethernetHardware && hardwareType !== ieee802Hardware)
    return err({ kind: "hardware-type", actual: hardwareType })
  const protocolType = view.getUint16(2)
  if (protocolType !== etherTypes.ipv4) return err({ kind: "protocol-type", actual: protocolType })
  const hardware = view.getUint8(4)
  const protocol = view.getUint8(5)
  if (hardware !== 6 || protocol !== 4) return err({ kind: "address-lengths", hardware, protocol })
  return ok({
    operation: view.getUint16(6),
    senderMac: payload.subarray(8, 14),
    senderIp: readIpv4(payload, 14),
    targetMac: payload.subarray(18, 24),
    targetIp: readIpv4(payload, 24),
  })
}

const fixedPart = [0, ethernetHardware, etherTypes.ipv4 >> 8, etherTypes.ipv4 & 0xff, 6, 4]

/** Encodes a 28-byte ARP packet. It avoids DataView, which is slow for small arrays. */
export function encodeArp(packet: ArpPacket): Uint8Array {
  const bytes = new Uint8Array(packetLength)
  bytes.set(fixedPart, 0)
  bytes[6] = packet.operation >> 8
  bytes[7] = packet.operation & 0xff
  bytes.set(packet.senderMac, 8)
  writeIpv4(bytes, 14, packet.senderIp)
  bytes.set(packet.targetMac, 18)
  writeIpv4(bytes, 24, packet.targetIp)
  return bytes
}

/** Encodes an ARP packet in a padded Ethernet frame. */
export const buildArpFrame = (destination: Uint8Array, source: Uint8Array, packet: ArpPacket): Uint8Array =>
  encodeFrame({ destination, source, etherType: etherTypes.arp, payload: encodeArp(packet) })

/** Reads the IPv4 address at offset `at`. Unlike `ipFromBytes`, it allocates no view. */
const readIpv4 = (bytes: Uint8Array, at: number): Ip =>
  `${bytes[at]}.${bytes[at + 1]}.${bytes[at + 2]}.${bytes[at + 3]}` as Ip

/** Writes an IPv4 address at offset `at`. It avoids BigInt, whose cost would dominate every ARP reply. */
function writeIpv4(bytes: Uint8Array, at: number, ip: Ip): void {
  let offset = at
  let octet = 0
  for (let i = 0; i < ip.length; i++) {
    const code = ip.charCodeAt(i)
    if (code === 0x2e) {
      bytes[offset++] = octet
      octet = 0
    } else octet = octet * 10 + (code - 0x30)
  }
  bytes[offset] = octet
}
