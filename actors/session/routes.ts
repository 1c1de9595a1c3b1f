import { gracefulShutdown } from "../../decisions/announcement/route.ts"
import type { NegotiatedBgpParameters } from "../../protocols/bgp/negotiation.ts"
import { maxExtendedMessageLength, maxBgpMessageLength } from "../../protocols/bgp/packet.ts"
import type { RibOutContext } from "../../protocols/bgp/rib-out.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { LocalLink } from "./local-link.ts"
import type { RouteGroup, BgpPeerSettings } from "./messages.ts"
import { selectNextHops } from "./next-hops.ts"
import { listSessionFamilies } from "./offer.ts"

interface LocalAddresses {
  readonly local: Ip
  readonly link: LocalLink | undefined
}

/** Returns the session parameters that are needed to encode UPDATEs. */
export const buildRibOutContext = (
  settings: BgpPeerSettings,
  { local, link }: LocalAddresses,
  negotiated: NegotiatedBgpParameters,
): RibOutContext => ({
  myASN: settings.myASN,
  peerASN: negotiated.peerASN,
  fourOctet: negotiated.fourOctet,
  limit: negotiated.extendedMessage ? maxExtendedMessageLength : maxBgpMessageLength,
  nextHops: selectNextHops({
    local,
    link,
    families: listSessionFamilies(settings),
    negotiated,
  }),
})

/** Gives routes the lowest preference: LOCAL_PREF 0 for iBGP, and the GRACEFUL_SHUTDOWN community for eBGP. */
export const tagGracefulShutdown = (group: RouteGroup): RouteGroup => ({
  ...group,
  localPref: 0,
  communities: [...new Set([...group.communities, gracefulShutdown])],
})

/** Returns the advertised routes that are no longer desired, marked with GRACEFUL_SHUTDOWN. */
export function findDrainingRoutes(
  before: readonly RouteGroup[],
  wanted: readonly RouteGroup[],
): readonly RouteGroup[] {
  const desiredPrefixes = new Set(wanted.flatMap(({ prefixes }) => prefixes))
  return before.flatMap((group) => {
    const prefixes = group.prefixes.filter((prefix) => !desiredPrefixes.has(prefix))
    return prefixes.length === 0 ? [] : [tagGracefulShutdown({ ...group, prefixes })]
  })
}

/** Counts the prefixes in `routes` whose address family is enabled for the peer. */
export function countPrefixes(settings: BgpPeerSettings, routes: readonly RouteGroup[]): number {
  const families = listSessionFamilies(settings)
  const all = routes.reduce((sum, { prefixes }) => sum + prefixes.length, 0)
  if (families.length === 2) return all
  const isIpv6 = families.includes("ipv6")
  return routes.reduce(
    (sum, { prefixes }) => sum + prefixes.filter((prefix) => prefix.includes(":") === isIpv6).length,
    0,
  )
}
