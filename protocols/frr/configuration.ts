import { type IpFamily, parseIp, getIpFamily } from "../ip.ts"

/** The desired configuration of one speaker's FRR. */
export interface FrrConfiguration {
  readonly routers: readonly FrrRouter[]
  /** All BFD profiles in the cluster, including unused ones. */
  readonly bfdProfiles: readonly FrrBfdProfile[]
}

/** A BGP router in FRR. There is one for each AS number, router ID and VRF. */
export interface FrrRouter {
  readonly asn: number
  readonly id?: string
  readonly vrf?: string
  readonly neighbors: readonly FrrNeighborConfig[]
}

/** A BGP neighbor in FRR, with the routes that are advertised to it. */
export interface FrrNeighborConfig {
  /** The neighbor's address or, if it is `unnumbered`, the name of its interface. */
  readonly at: string
  readonly unnumbered: boolean
  readonly asn: number | "internal" | "external"
  /** The AS number presented to this neighbor instead of the router's (`local-as`). */
  readonly localAsn?: number
  readonly port: number
  /** The hold time and the keepalive interval. If they are absent, FRR's defaults of 180 and 60 seconds apply. */
  readonly timers?: { readonly holdMs: number; readonly keepaliveMs: number }
  readonly connectSeconds?: number
  readonly password?: string
  /** The Secret from which frr-k8s reads the password. It is used in place of `password`. */
  readonly passwordSecret?: { readonly name: string; readonly namespace?: string }
  readonly sourceAddress?: string
  /** Passes the source address to frr-k8s too, which MetalLB does not. */
  readonly isSourceRequired?: true
  readonly bfdProfile?: string
  readonly gracefulRestart: boolean
  readonly multihop: boolean
  /** TTL security (RFC 5082): the maximum number of hops to the neighbor. FRR accepts either this or `multihop`. */
  readonly ttlSecurityHops?: number
  /** If true, both address families are advertised, regardless of the family of the neighbor's address. */
  readonly hasBothFamilies: boolean
  /** The BGPPeer's `disableMP`. It has no effect in FRR, but frr-k8s still has the field. */
  readonly disableMP: boolean
  /** The routes to advertise in the neighbor's address families, grouped by path attributes. Each prefix appears only once. */
  readonly routes: readonly NeighborRoutes[]
}

/** A group of prefixes that FRR advertises with the same BGP path attributes. */
export interface NeighborRoutes {
  /** The LOCAL_PREF of the routes. 0 selects FRR's default. */
  readonly localPref: number
  /** Standard communities such as `65000:1`, and large ones such as `65000:1:2`. */
  readonly communities: readonly string[]
  /** MULTI_EXIT_DISC. If absent, FRR's default applies. */
  readonly med?: number
  /** The number of extra times that the local AS number is prepended to the AS path. */
  readonly prepend?: number
  /** The prefixes of the routes, in canonical CIDR notation. */
  readonly prefixes: readonly string[]
}

/** A BFD profile. Intervals are in milliseconds; absent fields use FRR's defaults. */
export interface FrrBfdProfile {
  readonly name: string
  readonly receiveInterval?: number
  readonly transmitInterval?: number
  readonly detectMultiplier?: number
  readonly echoInterval?: number
  readonly echoMode?: boolean
  readonly passiveMode?: boolean
  readonly minimumTtl?: number
}

/**
 * Returns the ID of a BGP neighbor. The names of its route maps and prefix lists start with this ID. Users refer to those names
 * in the `bgpextras` ConfigMap.
 */
export const formatNeighborId = (addressOrInterface: string, vrf: string | undefined): string =>
  vrf === undefined ? addressOrInterface : `${addressOrInterface}-${vrf}`

/** Returns the address families that are activated for a neighbor. */
export const listNeighborFamilies = ({
  at,
  unnumbered,
  hasBothFamilies,
}: Omit<FrrNeighborConfig, "routes">): readonly IpFamily[] => {
  const ip = parseIp(at)
  return unnumbered || hasBothFamilies || ip === undefined ? ["ipv4", "ipv6"] : [getIpFamily(ip)]
}

/** Returns true for an eBGP neighbor. */
export const isExternal = ({ asn }: FrrNeighborConfig, routerAsn: number): boolean =>
  asn === "external" || (typeof asn === "number" && asn !== routerAsn)

/** Returns the address family of a prefix in CIDR notation. */
export const getPrefixFamily = (prefix: string): IpFamily => (prefix.includes(":") ? "ipv6" : "ipv4")

/** Sorts by a string key in code unit order, to match MetalLB's output. */
export const sortByKey = <T>(items: Iterable<T>, getKey: (item: T) => string): readonly T[] =>
  [...items]
    .map((item) => [getKey(item), item] as const)
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([, item]) => item)

export const sortUnique = (texts: Iterable<string>): readonly string[] => [...new Set(texts)].sort()

export const sortRouters = ({ routers }: FrrConfiguration): readonly FrrRouter[] =>
  sortByKey(routers, ({ asn, id, vrf }) => `${asn}@${id ?? "<nil>"}@${vrf ?? ""}`)

/** Returns the sorted prefixes advertised to any neighbor of the router. */
export const listRouterPrefixes = ({ neighbors }: FrrRouter): readonly string[] =>
  sortUnique(neighbors.flatMap(({ routes }) => routes.flatMap(({ prefixes }) => prefixes)))

/** Groups prefixes by an attribute value, such as a community. */
export function groupPrefixesBy<K>(
  routes: readonly NeighborRoutes[],
  getAttributeValues: (group: NeighborRoutes) => readonly K[],
) {
  const byValue = new Map<K, string[]>()
  for (const group of routes)
    for (const value of getAttributeValues(group)) {
      const known = byValue.get(value)
      if (known === undefined) byValue.set(value, [...group.prefixes])
      else known.push(...group.prefixes)
    }
  return byValue
}

export const isLargeCommunity = (community: string): boolean => community.split(":").length === 3
/** Adds the prefix `large:` to a large BGP community. FRRConfigurations and the names of FRR prefix lists use this form. */
export const formatCommunityName = (community: string): string =>
  isLargeCommunity(community) ? `large:${community}` : community
