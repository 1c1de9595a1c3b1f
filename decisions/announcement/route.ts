/** The route that one BGPAdvertisement creates for one address. */
export interface AdvertisedRoute {
  /** Canonical CIDR text. */
  readonly prefix: string
  readonly localPref: number
  /** Sorted, in the format of `BGPAdvertisement.communities`. */
  readonly communities: readonly string[]
  readonly med?: number
  readonly prepend?: number
  /** Names of the BGPPeers that get the route. An empty list means all. */
  readonly peers: readonly string[]
}
