/** The GRACEFUL_SHUTDOWN community (RFC 8326 §3). */
export const gracefulShutdown = "65535:0"

/** The LOCAL_PREF of a route that sets none. */
export const defaultLocalPref = 100

/** The route that one BGPAdvertisement creates for one address. */
export interface AdvertisedRoute {
  /** The prefix of the route, in canonical CIDR notation. */
  readonly prefix: string
  /** 0 selects the default, unless `hasLowestLocalPref`. */
  readonly localPref: number
  /** The communities of the route, sorted, in the format of `BGPAdvertisement.communities`. */
  readonly communities: readonly string[]
  readonly med?: number
  readonly prepend?: number
  /** Names of the BGPPeers that get the route. An empty list means all. */
  readonly peers: readonly string[]
}

/** Returns true if a route or a BGPAdvertisement is meant for the BGPPeer of this name. */
export const coversPeer = ({ peers }: Pick<AdvertisedRoute, "peers">, peer: string): boolean =>
  peers.length === 0 || peers.includes(peer)

/** The highest MED that no router reads as "unreachable". */
const worstMed = 2 ** 32 - 2
const lastResortPrepends = 3

/**
 * Gives a route the lowest preference. Not every router honors the community, so eBGP gets more prepends than any other node's
 * route has (`longestPrepend`). iBGP gets LOCAL_PREF 0, and the worst MED for a tie with MetalLB's native speaker, which sends 0.
 * Without `longestPrepend`, the AS path stays as it is.
 */
export const toLastResortRoute = (route: AdvertisedRoute, longestPrepend?: number): AdvertisedRoute => ({
  ...route,
  localPref: 0,
  communities: [...new Set([...route.communities, gracefulShutdown])].sort(compareCommunities),
  med: worstMed,
  ...(longestPrepend !== undefined && { prepend: longestPrepend + lastResortPrepends }),
})

/** Returns true if a `localPref` of 0 is meant as the lowest value (RFC 8326). Any other 0 selects the default. */
export const hasLowestLocalPref = (route: Pick<AdvertisedRoute, "localPref" | "communities">): boolean =>
  route.localPref === 0 && route.communities.includes(gracefulShutdown)

/** Returns true for a result of `toLastResortRoute`. The community alone does not tell, because a BGPAdvertisement can set it. */
export const isLastResortRoute = (route: Pick<AdvertisedRoute, "localPref" | "communities" | "med">): boolean =>
  hasLowestLocalPref(route) && route.med === worstMed

/** Compares two communities, such as `65000:1`, numerically and field by field. */
export function compareCommunities(a: string, b: string): number {
  const [left, right] = [a.split(":").map(Number), b.split(":").map(Number)]
  const different = left.findIndex((part, i) => part !== right[i])
  return different < 0 ? 0 : (left[different] ?? 0) - (right[different] ?? 0)
}
