import type { IpFamily } from "../ip.ts"
import { afi, safi } from "./iana.ts"

/** An address family and subsequent address family identifier (RFC 4760). */
export interface AfiSafi {
  readonly afi: number
  readonly safi: number
}

/** The AFI and SAFI of IPv4 unicast and IPv6 unicast. */
export const afiSafiByFamily: Readonly<Record<IpFamily, AfiSafi>> = {
  ipv4: { afi: afi.ipv4, safi: safi.unicast },
  ipv6: { afi: afi.ipv6, safi: safi.unicast },
}

/** Returns undefined unless the AFI and SAFI denote IPv4 or IPv6 unicast. */
export function afiSafiToFamily(afiSafi: AfiSafi): IpFamily | undefined {
  if (afiSafi.safi !== safi.unicast) return undefined
  if (afiSafi.afi === afi.ipv4) return "ipv4"
  return afiSafi.afi === afi.ipv6 ? "ipv6" : undefined
}

export const bgpFamilies: readonly IpFamily[] = ["ipv4", "ipv6"]
