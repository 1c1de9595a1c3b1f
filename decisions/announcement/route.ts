/** The route that one BGPAdvertisement creates for one address. */
export interface AdvertisedRoute {
  /** Canonical CIDR text. */
  readonly prefix: string
  readonly localPref: number
  /** Sorted, as an advertisement has them. */
  readonly communities: readonly string[]
  readonly med?: number
  readonly prepend?: number
  /** Names of the BGPPeers it goes to; empty: every peer. */
  readonly peers: readonly string[]
}
