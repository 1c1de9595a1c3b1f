/** The GRACEFUL_SHUTDOWN community (RFC 8326 §3). */
export const gracefulShutdown = "65535:0"

/** The route that one BGPAdvertisement creates for one address. */
export interface AdvertisedRoute {
  /** The prefix of the route, in canonical CIDR notation. */
  readonly prefix: string
  readonly localPref: number
  /** The communities of the route, sorted, in the format of `BGPAdvertisement.communities`. */
  readonly communities: readonly string[]
  readonly med?: number
  readonly prepend?: number
  /** Names of the BGPPeers that get the route. An empty list means all. */
  readonly peers: readonly string[]
}

/** The highest MED that no router reads as "unreachable". */
const worstMed = 2 ** 32 - 2
const lastResortPrepends = 3

/**
 * Gives a route the lowest preference. Not every router honors the community, so eBGP also gets prepends. iBGP gets LOCAL_PREF 0
 * and the worst MED, because 0 is also the default `localPref` of the other nodes.
 */
export const toLastResortRoute = (route: AdvertisedRoute): AdvertisedRoute => ({
  ...route,
  localPref: 0,
  communities: [...new Set([...route.communities, gracefulShutdown])].sort(compareCommunities),
  med: worstMed,
  prepend: (route.prepend ?? 0) + lastResortPrepends,
})

/** Compares two communities, such as `65000:1`, numerically and field by field. */
export function compareCommunities(a: string, b: string): number {
  const [left, right] = [a.split(":").map(Number), b.split(":").map(Number)]
  const different = left.findIndex((part, i) => part !== right[i])
  return different < 0 ? 0 : (left[different] ?? 0) - (right[different] ?? 0)
}
