import { omitUndefined } from "../../common/omit-undefined.ts"
import type { NegotiatedBgpParameters } from "../../protocols/bgp/negotiation.ts"
import type { NextHop } from "../../protocols/bgp/rib-out.ts"
import { type IpFamily, getIpFamily, type Ip, isIpv6LinkLocal, isLinkLocal } from "../../protocols/ip.ts"
import type { LocalLink } from "./local-link.ts"
import type { BgpPeerSettings } from "./messages.ts"
import { listSessionFamilies } from "./offer.ts"

interface NextHopInputs {
  /** This node's address on the connection. */
  readonly local: Ip
  /** The interface that has `local`, if it is known. */
  readonly link: Omit<LocalLink, "index"> | undefined
  /** Configured address families. */
  readonly families: readonly IpFamily[]
  readonly negotiated: Pick<NegotiatedBgpParameters, "families" | "extendedNextHop">
}

/** Selects the next hop for each family (RFC 4271 §5.1.3, RFC 4760 §3, RFC 2545 §3, RFC 8950 §3). */
export function selectNextHops(inputs: NextHopInputs): Readonly<Record<IpFamily, NextHop>> {
  return { ipv4: selectNextHop("ipv4", inputs), ipv6: selectNextHop("ipv6", inputs) }
}

/** Returns true if a next hop of the session can be another address of the interface than the IPv4 or IPv6 address `local`. */
export const needsInterfaceAddress = (settings: BgpPeerSettings, local: Ip): boolean =>
  getIpFamily(local) === "ipv6" || listSessionFamilies(settings).includes("ipv6")

/**
 * Returns true if the `candidate` next hop is usable, and the `advertised` one is unreachable, has an address that is no longer
 * among the interface's `addresses`, or lacks a global or link-local address that the candidate has.
 */
export function shouldReplaceNextHop(candidate: NextHop, advertised: NextHop, addresses: readonly Ip[]): boolean {
  if (candidate.kind !== "reachable" || advertised.kind === "family-disabled") return false
  if (advertised.kind === "unreachable") return true
  const before = new Set([advertised.nextHop, advertised.linkLocal ?? advertised.nextHop])
  const after = new Set([candidate.nextHop, candidate.linkLocal ?? candidate.nextHop])
  return after.size > before.size || [...before].some((ip) => !after.has(ip) && !addresses.includes(ip))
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
  const { local, link, negotiated } = inputs
  if (getIpFamily(local) === "ipv4") return { kind: "reachable", nextHop: local }
  const all = link?.addresses.filter((ip) => getIpFamily(ip) === "ipv4") ?? []
  const global = all.find((ip) => !isLinkLocal(ip))
  if (global !== undefined && !isLinkLocal(local)) return { kind: "reachable", nextHop: global }
  if (negotiated.extendedNextHop) return selectIpv6NextHop(inputs)
  const own = global ?? all[0]
  const reason =
    "the interface has no IPv4 address for the next hop, and the peer does not accept an IPv6 next hop (RFC 8950)"
  return own === undefined ? { kind: "unreachable", reason } : { kind: "reachable", nextHop: own }
}

/** Selects the next hop of IPv6 routes. Only a peer on the link can use a link-local address (RFC 2545 §3). */
function selectIpv6NextHop({ local, link }: NextHopInputs): NextHop {
  const own = [local, ...(link?.addresses ?? [])].filter((ip) => getIpFamily(ip) === "ipv6")
  const global = own.find((ip) => !isLinkLocal(ip))
  const linkLocal = isIpv6LinkLocal(local) || link?.hasPeer === true ? own.find(isLinkLocal) : undefined
  // Without a global address, the link-local one takes its place too, as in FRR.
  const nextHop = global ?? linkLocal
  if (nextHop !== undefined) return omitUndefined({ kind: "reachable", nextHop, linkLocal })
  return { kind: "unreachable", reason: "the interface has no global IPv6 address to use as the next hop" }
}
