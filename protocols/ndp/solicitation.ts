import { ethernetHeaderLength, type TruncatedError } from "../ethernet/frame.ts"
import { getIpFamily, type Ip, ipFromBytes } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { computeIcmpv6Checksum } from "./checksum.ts"
import { getSolicitedNodeGroup } from "./groups.ts"
import { ipv6HeaderLength, ndpMessageTypes, icmpv6NextHeader, ndpOptionTypes, optionHeaders } from "./iana.ts"

/** A Neighbor Solicitation (RFC 4861 §4.3). `source` is `::` for duplicate address detection (RFC 4862 §5.4.2). */
export interface Solicitation {
  readonly source: Ip
  readonly destination: Ip
  readonly target: Ip
  /** The MAC in the Source Link-Layer Address option, if there is one. It shares memory with the packet. */
  readonly sourceLinkLayer: Uint8Array | undefined
}

export type SolicitationError =
  | TruncatedError
  | { readonly kind: "ip-version"; readonly actual: number }
  | { readonly kind: "next-header"; readonly actual: number }
  | { readonly kind: "hop-limit"; readonly actual: number }
  | { readonly kind: "type"; readonly actual: number }
  | { readonly kind: "code"; readonly actual: number }
  | { readonly kind: "checksum" }
  | { readonly kind: "option-length"; readonly at: number; readonly actual: number }
  | { readonly kind: "multicast-target"; readonly target: Ip }
  | { readonly kind: "multicast-source"; readonly source: Ip }
  /** The packet contains an IPv4-mapped address, which is invalid on the wire. */
  | { readonly kind: "ipv4-mapped"; readonly address: Ip }
  | { readonly kind: "unspecified-source"; readonly rule: "destination" | "source-link-layer" }

/** The length in bytes of a solicitation or advertisement without options. */
export const solicitationBaseLength = 24
const unspecified = "::" as Ip

/** Decodes and validates an IPv6 packet with a Neighbor Solicitation (RFC 4861 §7.1.1). Never throws. */
export function decodeSolicitation(packet: Uint8Array): Result<Solicitation, SolicitationError> {
  const body = extractNdpMessage(packet, ndpMessageTypes.neighborSolicitation)
  if (!body.ok) return body
  const source = packet.subarray(8, 24)
  const destination = packet.subarray(24, 40)
  const message = body.value
  const option = findLinkLayerOption(message.subarray(solicitationBaseLength), ndpOptionTypes.sourceLinkLayerAddress)
  if (!option.ok) return option
  return validate({
    source: readIpv6Address(source),
    destination: readIpv6Address(destination),
    target: readIpv6Address(message.subarray(8, solicitationBaseLength)),
    sourceLinkLayer: option.value,
  })
}

/**
 * Returns the solicitation or advertisement in an IPv6 packet, after the checks that both have in common: hop limit,
 * type, code, length and checksum (RFC 4861 §7.1.1, §7.1.2).
 */
export function extractNdpMessage(
  packet: Uint8Array,
  expectedType: number,
  minLength = solicitationBaseLength,
): Result<Uint8Array, SolicitationError> {
  if (packet.length < ipv6HeaderLength) return err({ kind: "truncated", need: ipv6HeaderLength, actual: packet.length })
  const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength)
  const version = view.getUint8(0) >> 4
  if (version !== 6) return err({ kind: "ip-version", actual: version })
  const end = ipv6HeaderLength + view.getUint16(4)
  if (packet.length < end) return err({ kind: "truncated", need: end, actual: packet.length })

  let nextHeader = view.getUint8(6)
  let start = ipv6HeaderLength
  // Extension headers can hide a forged Router Advertisement from a switch's RA Guard (RFC 7113 §2.1).
  while (
    expectedType !== ndpMessageTypes.routerAdvertisement &&
    optionHeaders.includes(nextHeader) &&
    start + 8 <= end
  ) {
    nextHeader = view.getUint8(start)
    start += (view.getUint8(start + 1) + 1) * 8
  }
  if (nextHeader !== icmpv6NextHeader) return err({ kind: "next-header", actual: nextHeader })
  const hopLimit = view.getUint8(7)
  if (hopLimit !== 255) return err({ kind: "hop-limit", actual: hopLimit })

  const message = packet.subarray(start, end)
  const [type = 0, code = 0] = message
  if (type !== expectedType) return err({ kind: "type", actual: type })
  if (code !== 0) return err({ kind: "code", actual: code })
  if (message.length < minLength) return err({ kind: "truncated", need: minLength, actual: message.length })

  const checksum = computeIcmpv6Checksum(packet.subarray(8, 24), packet.subarray(24, 40), message)
  return checksum === 0 ? ok(message) : err({ kind: "checksum" })
}

/**
 * Returns true if the second option of a Neighbor Solicitation is a Nonce option (RFC 3971 §5.3.2), as in the frames from
 * `buildSolicitationFrame`. The frame must contain a valid solicitation.
 */
export const hasNonce = (frame: Uint8Array): boolean =>
  frame[ethernetHeaderLength + 6] === icmpv6NextHeader &&
  frame[ethernetHeaderLength + ipv6HeaderLength + solicitationBaseLength + 8] === ndpOptionTypes.nonce

/** Returns the MAC in the first option of this type, if any. Fails for an invalid option length (RFC 4861 §4.6). */
export function findLinkLayerOption(
  bytes: Uint8Array,
  type: number,
): Result<Uint8Array | undefined, SolicitationError> {
  let found: Uint8Array | undefined
  for (let at = 0; at < bytes.length;) {
    const length = (bytes[at + 1] ?? 0) * 8
    if (length === 0 || at + length > bytes.length) return err({ kind: "option-length", at, actual: length })
    if (bytes[at] === type && length === 8) found ??= bytes.subarray(at + 2, at + 8)
    at += length
  }
  return ok(found)
}

function validate(solicitation: Solicitation): Result<Solicitation, SolicitationError> {
  const { source, destination, target, sourceLinkLayer } = solicitation
  for (const address of [source, destination, target]) {
    if (getIpFamily(address) === "ipv4") return err({ kind: "ipv4-mapped", address })
  }
  if (target.startsWith("ff")) return err({ kind: "multicast-target", target })
  if (source.startsWith("ff")) return err({ kind: "multicast-source", source })
  if (source === unspecified) {
    if (destination !== getSolicitedNodeGroup(target)) return err({ kind: "unspecified-source", rule: "destination" })
    if (sourceLinkLayer !== undefined) return err({ kind: "unspecified-source", rule: "source-link-layer" })
  }
  return ok(solicitation)
}

export const readIpv6Address = (bytes: Uint8Array): Ip => ipFromBytes(bytes) as Ip
