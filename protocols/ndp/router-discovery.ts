import { err, ok, type Result } from "../../common/result.ts"
import { decodeFrame, encodeFrame, etherTypes } from "../ethernet/frame.ts"
import { getIpFamily, type Ip, ipToBytes, isIpv6LinkLocal } from "../ip.ts"
import { type Prefix, toEnclosingPrefix } from "../prefix.ts"
import { computeIcmpv6Checksum } from "./checksum.ts"
import type { NdpClaimError } from "./claim.ts"
import { toMulticastMac } from "./groups.ts"
import { icmpv6NextHeader, ipv6HeaderLength, ndpMessageTypes, ndpOptionTypes } from "./iana.ts"
import { extractNdpMessage, readIpv6Address } from "./solicitation.ts"

/** The prefixes of a Router Advertisement (RFC 4861 §4.2, §4.6.2). */
export interface RouterAdvertisement {
  /** The link-local address of the sender. */
  readonly router: Ip
  readonly prefixes: readonly {
    readonly prefix: Prefix
    readonly preferredSeconds: number
    readonly isOnLink: boolean
  }[]
}

type AdvertisementError = NdpClaimError | { readonly kind: "not-link-local"; readonly source: Ip }

const baseLength = 16
const prefixOptionLength = 32
const onLinkFlag = 0x80
const allRouters = "ff02::2" as Ip

/** Decodes and validates an Ethernet frame with a Router Advertisement (RFC 4861 §6.1.2). Never throws. */
export function decodeRouterFrame(bytes: Uint8Array): Result<RouterAdvertisement, AdvertisementError> {
  const frame = decodeFrame(bytes)
  if (!frame.ok) return frame
  const { etherType, payload: packet } = frame.value
  if (etherType !== etherTypes.ipv6) return err({ kind: "ether-type", actual: etherType })
  const body = extractNdpMessage(packet, ndpMessageTypes.routerAdvertisement, baseLength)
  if (!body.ok) return body
  const router = readIpv6Address(packet.subarray(8, 24))
  if (!isIpv6LinkLocal(router)) return err({ kind: "not-link-local", source: router })
  const message = body.value
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength)
  const prefixes: RouterAdvertisement["prefixes"][number][] = []
  for (let at = baseLength, length = 0; at < message.length; at += length) {
    length = (message[at + 1] ?? 0) * 8
    if (length === 0 || at + length > message.length) return err({ kind: "option-length", at, actual: length })
    if (message[at] !== ndpOptionTypes.prefixInformation || length !== prefixOptionLength) continue
    const address = readIpv6Address(message.subarray(at + 16, at + length))
    const bits = view.getUint8(at + 2)
    if (bits > 128 || getIpFamily(address) === "ipv4") continue
    const preferredSeconds = Math.min(view.getUint32(at + 4), view.getUint32(at + 8))
    const isOnLink = (view.getUint8(at + 3) & onLinkFlag) !== 0
    prefixes.push({ prefix: toEnclosingPrefix(address, bits), preferredSeconds, isOnLink })
  }
  return ok({ router, prefixes })
}

/** Encodes a Router Solicitation (RFC 4861 §4.1). `source` is the interface's link-local address, or `::` if it has none. */
export function buildRouterSolicitation(mac: Uint8Array, source: Ip): Uint8Array {
  const option = source === "::" ? [] : [ndpOptionTypes.sourceLinkLayerAddress, 1, ...mac]
  const message = Uint8Array.of(ndpMessageTypes.routerSolicitation, 0, 0, 0, 0, 0, 0, 0, ...option)
  const from = ipToBytes(source)
  const to = ipToBytes(allRouters)
  const payload = Uint8Array.of(6 << 4, 0, 0, 0, 0, message.length, icmpv6NextHeader, 255, ...from, ...to, ...message)
  new DataView(payload.buffer).setUint16(ipv6HeaderLength + 2, computeIcmpv6Checksum(from, to, message))
  return encodeFrame({ destination: toMulticastMac(allRouters), source: mac, etherType: etherTypes.ipv6, payload })
}
