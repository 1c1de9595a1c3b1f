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
