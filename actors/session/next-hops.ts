import type { NegotiatedBgpParameters } from "../../protocols/bgp/negotiation.ts"
import type { NextHop } from "../../protocols/bgp/rib-out.ts"
import { type IpFamily, getIpFamily, type Ip, parseIp, isLinkLocal } from "../../protocols/ip.ts"
import { toEnclosingPrefix } from "../../protocols/prefix.ts"
import type { BgpPeerSettings } from "./messages.ts"
import { listSessionFamilies } from "./offer.ts"

interface NextHopInputs {
  /** This node's address on the connection. */
  readonly local: Ip
  readonly peer: string
  /** All IP addresses of this node's interface for the BGP connection. */
  readonly interfaceAddresses: readonly string[]
  /** Configured address families. */
  readonly families: readonly IpFamily[]
  readonly negotiated: Pick<NegotiatedBgpParameters, "families" | "extendedNextHop">
}

/** Selects the next hop for each family (RFC 4271 §5.1.3, RFC 4760 §3, RFC 2545 §3, RFC 8950 §3). */
export function selectNextHops(inputs: NextHopInputs): Readonly<Record<IpFamily, NextHop>> {
  return { ipv4: selectNextHop("ipv4", inputs), ipv6: selectNextHop("ipv6", inputs) }
}

/**
 * Returns true if the session advertises an IP family other than that of its `local` address. The next hop for that family must
 * then be another address of the interface.
 */
export const needsInterfaceAddress = (settings: BgpPeerSettings, local: Ip): boolean =>
  listSessionFamilies(settings).some((family) => family !== getIpFamily(local))

/** Returns true if the `candidate` next hop is usable, and the `advertised` one is unreachable or gone from the interface. */
export function shouldReplaceNextHop(
  candidate: NextHop,
  advertised: NextHop,
  interfaceAddresses: readonly string[],
): boolean {
  if (candidate.kind !== "reachable" || advertised.kind === "family-disabled") return false
  if (advertised.kind === "unreachable") return true
  return advertised.nextHop !== candidate.nextHop && !interfaceAddresses.includes(advertised.nextHop)
}

const familyNames: Readonly<Record<IpFamily, string>> = { ipv4: "IPv4", ipv6: "IPv6" }

function selectNextHop(family: IpFamily, inputs: NextHopInputs): NextHop {
  if (!inputs.families.includes(family)) return { kind: "family-disabled" }
  if (!inputs.negotiated.families.includes(family)) {
    return { kind: "unreachable", reason: `the peer does not support ${familyNames[family]} unicast` }
  }
  return family === "ipv4" ? selectIpv4NextHop(inputs) : selectIpv6NextHop(inputs)
}

/** Selects the next hop of IPv4 routes. It prefers an IPv4 address, which every router supports. */
function selectIpv4NextHop(inputs: NextHopInputs): NextHop {
  const { local, negotiated } = inputs
  if (getIpFamily(local) === "ipv4") return { kind: "reachable", nextHop: local }
  const own = listAddresses(inputs).find((ip) => getIpFamily(ip) === "ipv4" && !isLinkLocal(ip))
  if (own !== undefined && !isLinkLocal(local)) return { kind: "reachable", nextHop: own }
  if (negotiated.extendedNextHop) return selectIpv6NextHop(inputs)
  const reason =
    "the interface has no IPv4 address for the next hop, and the peer does not accept an IPv6 next hop (RFC 8950)"
  return own === undefined ? { kind: "unreachable", reason } : { kind: "reachable", nextHop: own }
}

function selectIpv6NextHop(inputs: NextHopInputs): NextHop {
  const { local, peer } = inputs
  const own = listAddresses(inputs).filter((ip) => getIpFamily(ip) === "ipv6")
  const global = getIpFamily(local) === "ipv6" && !isLinkLocal(local) ? local : own.find((ip) => !isLinkLocal(ip))
  const link = isLinkLocal(local) ? local : own.find(isLinkLocal)
  if (global === undefined) {
    // Without a global address, use the link-local address as both the global and the link-local next hop, as FRR does.
    if (isLinkLocal(local)) return { kind: "reachable", nextHop: local, linkLocal: local }
    return { kind: "unreachable", reason: "the interface has no global IPv6 address to use as the next hop" }
  }
  return link !== undefined && isOnLink(local, peer)
    ? { kind: "reachable", nextHop: global, linkLocal: link }
    : { kind: "reachable", nextHop: global }
}

/** Returns true if the peer is link-local or in the same /64 (RFC 4291 §2.5.1). */
function isOnLink(local: Ip, peer: string): boolean {
  const ip = parseIp(peer.split("%")[0] ?? "")
  if (isLinkLocal(local) || ip === undefined) return isLinkLocal(local)
  return (
    getIpFamily(ip) === "ipv6" &&
    getIpFamily(local) === "ipv6" &&
    toEnclosingPrefix(ip, 64).text === toEnclosingPrefix(local, 64).text
  )
}

/** Returns the interface's addresses, without loopback addresses. */
const listAddresses = ({ interfaceAddresses }: NextHopInputs): readonly Ip[] =>
  interfaceAddresses
    .map((text) => parseIp(text.split("%")[0] ?? ""))
    .filter((ip) => ip !== undefined && ip !== "::1" && !ip.startsWith("127.")) as Ip[]
