import { type IpFamily, getIpFamily, type Ip, ipFromBytes, ipToBytes } from "../ip.ts"
import type { Prefix } from "../prefix.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { afiSafiByFamily, afiSafiToFamily } from "./family.ts"
import { decodeNlri, encodeNlri } from "./nlri.ts"
import { concatBytes, encodeUint16, toDataView } from "./writer.ts"

/** MP_REACH_NLRI: the routes of one family and their common next hop (RFC 4760 §3). */
export interface MpReach extends MpNextHop {
  readonly family: IpFamily
  readonly nlri: readonly Prefix[]
}

/** The next hop of MP_REACH_NLRI. IPv4 routes can have an IPv6 one if that was negotiated (RFC 8950). */
export interface MpNextHop {
  readonly nextHop: Ip
  /** The additional link-local next hop for a peer on the same link (RFC 2545 §3). */
  readonly linkLocal?: Ip
}

/** MP_UNREACH_NLRI (RFC 4760 §4). Without routes, it is the family's End-of-RIB marker (RFC 4724 §2). */
export interface MpUnreach {
  readonly family: IpFamily
  readonly withdrawn: readonly Prefix[]
}

/** Encodes the part of MP_REACH_NLRI before the NLRI. */
export function encodeMpReachHeader(family: IpFamily, { nextHop, linkLocal }: MpNextHop): Uint8Array {
  const hops = concatBytes(linkLocal === undefined ? [ipToBytes(nextHop)] : [ipToBytes(nextHop), ipToBytes(linkLocal)])
  const { afi, safi } = afiSafiByFamily[family]
  return concatBytes([encodeUint16(afi), Uint8Array.of(safi, hops.length), hops, Uint8Array.of(0)])
}

export function encodeMpUnreachHeader(family: IpFamily): Uint8Array {
  const { afi, safi } = afiSafiByFamily[family]
  return concatBytes([encodeUint16(afi), Uint8Array.of(safi)])
}

export const encodeMpReach = (value: MpReach): Uint8Array =>
  concatBytes([encodeMpReachHeader(value.family, value), encodeNlri(value.nlri)])

export const encodeMpUnreach = ({ family, withdrawn }: MpUnreach): Uint8Array =>
  concatBytes([encodeMpUnreachHeader(family), encodeNlri(withdrawn)])

/** Returns the address family of an MP_REACH_NLRI or MP_UNREACH_NLRI value, or undefined if it is unsupported or truncated. */
export const decodeMpFamily = (bytes: Uint8Array): IpFamily | undefined =>
  bytes.length < 3 ? undefined : afiSafiToFamily({ afi: toDataView(bytes).getUint16(0), safi: bytes[2] ?? 0 })

export function decodeMpReach(bytes: Uint8Array): Result<MpReach, string> {
  const family = decodeMpFamily(bytes)
  const hopLength = bytes[3]
  if (family === undefined || hopLength === undefined) return err("the MP_REACH_NLRI attribute is truncated")
  // Skip the reserved octet after the next hop (RFC 4760 §3).
  const start = 4 + hopLength + 1
  if (start > bytes.length) return err(`MP_REACH_NLRI is too short for its next hop of ${hopLength} octets`)
  const hops = decodeNextHop(bytes.subarray(4, 4 + hopLength), family)
  if (hops === undefined) return err(`a next hop of ${hopLength} octets is invalid for ${family} routes`)
  const nlri = decodeNlri(bytes.subarray(start), family)
  return nlri.ok ? ok({ family, ...hops, nlri: nlri.value }) : err(nlri.error.reason)
}

/**
 * Decodes a next hop (RFC 2545 §3, RFC 8950 §3). An IPv6 next hop has 16 octets, or 32 if a link-local address follows.
 * An IPv4 next hop has 4 octets, and is valid only for IPv4 routes.
 */
function decodeNextHop(bytes: Uint8Array, family: IpFamily): MpNextHop | undefined {
  if (bytes.length === 4 && family === "ipv6") return undefined
  if (bytes.length !== 4 && bytes.length !== 16 && bytes.length !== 32) return undefined
  const nextHop = ipFromBytes(bytes.subarray(0, Math.min(bytes.length, 16)))
  if (nextHop === undefined) return undefined
  const linkLocal = bytes.length === 32 ? ipFromBytes(bytes.subarray(16)) : undefined
  return linkLocal === undefined || getIpFamily(linkLocal) === "ipv4" ? { nextHop } : { nextHop, linkLocal }
}

export function decodeMpUnreach(bytes: Uint8Array): Result<MpUnreach, string> {
  const family = decodeMpFamily(bytes)
  if (family === undefined) return err("the MP_UNREACH_NLRI attribute is truncated")
  const withdrawn = decodeNlri(bytes.subarray(3), family)
  return withdrawn.ok ? ok({ family, withdrawn: withdrawn.value }) : err(withdrawn.error.reason)
}
