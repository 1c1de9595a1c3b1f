import { headerLength, type Truncated } from "../ethernet/frame.ts"
import { familyOf, type Ip, ipFromBytes } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { icmpv6Checksum } from "./checksum.ts"
import { solicitedNodeGroup } from "./groups.ts"
import { headerLengthIpv6, messageTypes, nextHeaderIcmpv6, options } from "./iana.ts"

/** A Neighbor Solicitation (RFC 4861 §4.3). `source` is `::` for duplicate address detection (RFC 4862 §5.4.2). */
export interface Solicitation {
  readonly source: Ip
  readonly destination: Ip
  readonly target: Ip
  /** The Source Link-Layer Address option, as a view into the packet. */
  readonly sourceLinkLayer: Uint8Array | undefined
}

export type SolicitationError =
  | Truncated
  | { readonly kind: "ip-version"; readonly actual: number }
  | { readonly kind: "next-header"; readonly actual: number }
  | { readonly kind: "hop-limit"; readonly actual: number }
  | { readonly kind: "type"; readonly actual: number }
  | { readonly kind: "code"; readonly actual: number }
  | { readonly kind: "checksum" }
  | { readonly kind: "option-length"; readonly at: number; readonly actual: number }
  | { readonly kind: "multicast-target"; readonly target: Ip }
  | { readonly kind: "multicast-source"; readonly source: Ip }
  /** IPv4-mapped addresses are invalid on the wire. */
  | { readonly kind: "ipv4-mapped"; readonly address: Ip }
  | { readonly kind: "unspecified-source"; readonly rule: "destination" | "source-link-layer" }

/** The length in bytes of a solicitation or advertisement without options. */
export const fixedLength = 24
const unspecified = "::" as Ip

/** Decodes and validates an IPv6 packet with a Neighbor Solicitation (RFC 4861 §7.1.1). Never throws. */
export function decodeSolicitation(packet: Uint8Array): Result<Solicitation, SolicitationError> {
  const body = icmpv6Body(packet)
  if (!body.ok) return body
  const [source, destination] = [packet.subarray(8, 24), packet.subarray(24, 40)]
  const message = body.value
  const [type = 0, code = 0] = message
  if (type !== messageTypes.neighbourSolicitation) return err({ kind: "type", actual: type })
  if (code !== 0) return err({ kind: "code", actual: code })
  if (message.length < fixedLength) return err({ kind: "truncated", need: fixedLength, actual: message.length })
  if (icmpv6Checksum(source, destination, message) !== 0) return err({ kind: "checksum" })
  const option = linkLayerOption(message.subarray(fixedLength), options.sourceLinkLayerAddress)
  if (!option.ok) return option
  return validate({
    source: ipAt(source),
    destination: ipAt(destination),
    target: ipAt(message.subarray(8, fixedLength)),
    sourceLinkLayer: option.value,
  })
}

/** Returns the ICMPv6 message of an IPv6 packet. The hop limit must be 255 (RFC 4861 §7.1.1). */
export function icmpv6Body(packet: Uint8Array): Result<Uint8Array, SolicitationError> {
  if (packet.length < headerLengthIpv6) return err({ kind: "truncated", need: headerLengthIpv6, actual: packet.length })
  const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength)
  const version = view.getUint8(0) >> 4
  if (version !== 6) return err({ kind: "ip-version", actual: version })
  const end = headerLengthIpv6 + view.getUint16(4)
  if (packet.length < end) return err({ kind: "truncated", need: end, actual: packet.length })
  const nextHeader = view.getUint8(6)
  if (nextHeader !== nextHeaderIcmpv6) return err({ kind: "next-header", actual: nextHeader })
  const hopLimit = view.getUint8(7)
  if (hopLimit !== 255) return err({ kind: "hop-limit", actual: hopLimit })
  return ok(packet.subarray(headerLengthIpv6, end))
}

/** Whether a frame with a valid solicitation has a nonce (RFC 3971 §5.3.2) as its second option, where `solicitationFrame` puts it. */
export const carriesNonce = (frame: Uint8Array): boolean =>
  frame[headerLength + headerLengthIpv6 + fixedLength + 8] === options.nonce

/** Returns the MAC in the first option of this type, if any. Fails for an invalid option length (RFC 4861 §4.6). */
export function linkLayerOption(bytes: Uint8Array, type: number): Result<Uint8Array | undefined, SolicitationError> {
  let found: Uint8Array | undefined
  for (let at = 0; at < bytes.length; ) {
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
    if (familyOf(address) === "ipv4") return err({ kind: "ipv4-mapped", address })
  }
  if (target.startsWith("ff")) return err({ kind: "multicast-target", target })
  if (source.startsWith("ff")) return err({ kind: "multicast-source", source })
  if (source === unspecified) {
    if (destination !== solicitedNodeGroup(target)) return err({ kind: "unspecified-source", rule: "destination" })
    if (sourceLinkLayer !== undefined) return err({ kind: "unspecified-source", rule: "source-link-layer" })
  }
  return ok(solicitation)
}

export const ipAt = (bytes: Uint8Array): Ip => ipFromBytes(bytes) as Ip
