import type { NeighborClaim } from "../ethernet/claim.ts"
import { decodeFrame, encodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { getIpFamily, type Ip, ipToBytes } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { computeIcmpv6Checksum } from "./checksum.ts"
import { toMulticastMac, getSolicitedNodeGroup } from "./groups.ts"
import { ipv6HeaderLength, ndpMessageTypes, icmpv6NextHeader, ndpOptionTypes } from "./iana.ts"
import {
  solicitationBaseLength,
  extractNdpMessage,
  readIpv6Address,
  findLinkLayerOption,
  type SolicitationError,
} from "./solicitation.ts"

export type NdpClaimError =
  | SolicitationError
  | TruncatedError
  | { readonly kind: "ether-type"; readonly actual: number }
  /** A multicast advertisement must not have the Solicited flag (RFC 4861 §7.1.2). */
  | { readonly kind: "solicited-multicast" }

/**
 * Decodes and validates a Neighbor Advertisement into target address and MAC (RFC 4861 §7.1.2). Without the Target
 * Link-Layer Address option, the frame's source is used. Never throws.
 */
export function decodeNdpClaim(bytes: Uint8Array): Result<NeighborClaim, NdpClaimError> {
  const frame = decodeFrame(bytes)
  if (!frame.ok) return frame
  const { etherType, source, payload: packet } = frame.value
  if (etherType !== etherTypes.ipv6) return err({ kind: "ether-type", actual: etherType })
  const body = extractNdpMessage(packet, ndpMessageTypes.neighborAdvertisement)
  if (!body.ok) return body
  const message = body.value
  const destination = packet.subarray(24, ipv6HeaderLength)
  const option = findLinkLayerOption(message.subarray(solicitationBaseLength), ndpOptionTypes.targetLinkLayerAddress)
  if (!option.ok) return option
  const ip = readIpv6Address(message.subarray(8, solicitationBaseLength))
  if (getIpFamily(ip) === "ipv4") return err({ kind: "ipv4-mapped", address: ip })
  if (ip.startsWith("ff")) return err({ kind: "multicast-target", target: ip })
  const isSolicited = ((message[4] ?? 0) & 0x40) !== 0
  if (isSolicited && destination[0] === 0xff) return err({ kind: "solicited-multicast" })
  return ok({ ip, mac: option.value ?? source, gratuitous: !isSolicited })
}

/**
 * Encodes a Neighbor Solicitation (RFC 4861 §4.3). It is sent to the MAC `to` if that is set (§7.3.3), and otherwise to the
 * solicited-node multicast group. For duplicate address detection, `senderIp` is `::` (RFC 4862 §5.4.2).
 */
export function buildSolicitationFrame(request: {
  readonly mac: Uint8Array
  readonly senderIp: Ip
  readonly target: Ip
  readonly to: Uint8Array | undefined
  /** With `to`: addresses the packet to the group all the same, so that a kernel that lacks the target does not forward it. */
  readonly isToGroup?: boolean
  /** A six-byte Nonce option (RFC 3971 §5.3.2). Other hosts ignore it. */
  readonly nonce?: Uint8Array
}): Uint8Array {
  const group = getSolicitedNodeGroup(request.target)
  // The nonce follows the Source Link-Layer Address option, which must be left out if the source is `::` (RFC 4861 §4.3).
  const nonceOffset = solicitationBaseLength + (request.senderIp === "::" ? 0 : 8)
  const messageLength = nonceOffset + (request.nonce === undefined ? 0 : 8)

  const packet = new Uint8Array(ipv6HeaderLength + messageLength)
  const view = new DataView(packet.buffer)
  view.setUint8(0, 6 << 4)
  view.setUint16(4, messageLength)
  view.setUint8(6, icmpv6NextHeader)
  view.setUint8(7, 255)
  const from = ipToBytes(request.senderIp)
  const to = ipToBytes(request.to === undefined || request.isToGroup ? group : request.target)
  packet.set(from, 8)
  packet.set(to, 24)

  const message = packet.subarray(ipv6HeaderLength)
  message[0] = ndpMessageTypes.neighborSolicitation
  message.set(ipToBytes(request.target), 8)
  if (nonceOffset > solicitationBaseLength) {
    message[solicitationBaseLength] = ndpOptionTypes.sourceLinkLayerAddress
    message[solicitationBaseLength + 1] = 1
    message.set(request.mac, solicitationBaseLength + 2)
  }
  if (request.nonce !== undefined) {
    message[nonceOffset] = ndpOptionTypes.nonce
    message[nonceOffset + 1] = 1
    message.set(request.nonce, nonceOffset + 2)
  }

  view.setUint16(ipv6HeaderLength + 2, computeIcmpv6Checksum(from, to, message))
  return encodeFrame({
    destination: request.to ?? toMulticastMac(group),
    source: request.mac,
    etherType: etherTypes.ipv6,
    payload: packet,
  })
}
