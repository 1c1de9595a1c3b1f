import { formatDuration } from "../../common/duration.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type FrrBfdProfile,
  formatCommunityName,
  type FrrConfiguration,
  sortByKey,
  type FrrNeighborConfig,
  type NeighborRoutes,
  groupPrefixesBy,
  isExternal,
  listRouterPrefixes,
  sortRouters,
  sortUnique,
} from "./configuration.ts"

/** The `spec` of an FRRConfiguration (`frrk8s.metallb.io/v1beta1`). Absent fields use the defaults of frr-k8s. */
export interface FrrConfigurationSpec {
  readonly nodeSelector: { readonly matchLabels: Readonly<Record<string, string>> }
  readonly bgp: { readonly routers?: readonly RouterSpec[]; readonly bfdProfiles?: readonly FrrBfdProfile[] }
}

interface RouterSpec {
  readonly asn: number
  readonly id?: string
  readonly vrf?: string
  readonly prefixes?: readonly string[]
  readonly neighbors: readonly NeighborSpec[]
}

interface NeighborSpec {
  readonly address?: string
  readonly sourceaddress?: string
  readonly interface?: string
  readonly asn?: number
  readonly dynamicASN?: "internal" | "external"
  readonly port: number
  readonly password?: string
  readonly passwordSecret?: { readonly name: string; readonly namespace?: string }
  /** A Go duration, such as `1m30s`. */
  readonly holdTime?: string
  readonly keepaliveTime?: string
  readonly connectTime?: string
  readonly ebgpMultiHop?: true
  readonly bfdProfile?: string
  readonly enableGracefulRestart?: true
  readonly disableMP?: true
  readonly dualStackAddressFamily?: true
  readonly toAdvertise?: {
    readonly allowed: { readonly prefixes: readonly string[] }
    readonly withLocalPref?: readonly { readonly localPref: number; readonly prefixes: readonly string[] }[]
    readonly withCommunity?: readonly { readonly community: string; readonly prefixes: readonly string[] }[]
    /** Since frr-k8s 0.0.27. The CRD of an older version drops it. */
    readonly withAsPathPrepend?: readonly { readonly asPathPrepend: number; readonly prefixes: readonly string[] }[]
  }
}

/** The largest `asPathPrepend` that frr-k8s accepts. A larger one would invalidate the whole FRRConfiguration. */
const maxFrrK8sPrepend = 10

/**
 * Builds the same spec as MetalLB's speaker. The specs must match exactly, because frr-k8s reports a conflict if two
 * FRRConfigurations disagree about the same neighbor.
 */
export function toFrrConfigurationSpec(configuration: FrrConfiguration, nodeName: string): FrrConfigurationSpec {
  const routers = sortRouters(configuration).map((router): RouterSpec => {
    const prefixes = listRouterPrefixes(router)
    return omitUndefined({
      asn: router.asn,
      id: router.id,
      vrf: router.vrf,
      prefixes: prefixes.length > 0 ? prefixes : undefined,
      neighbors: sortByKey(router.neighbors, createNeighborSortKey(router)).map((neighbor) =>
        buildNeighborSpec(neighbor, router.asn),
      ),
    })
  })
  const profiles = sortByKey(configuration.bfdProfiles, ({ name }) => name).map(
    (profile): FrrBfdProfile => ({ echoMode: false, passiveMode: false, ...profile }),
  )
  return {
    nodeSelector: { matchLabels: { "kubernetes.io/hostname": nodeName } },
    bgp: omitUndefined({
      routers: routers.length > 0 ? routers : undefined,
      bfdProfiles: profiles.length > 0 ? profiles : undefined,
    }),
  }
}

const createNeighborSortKey =
  (router: { readonly asn: number; readonly vrf?: string }) =>
  ({ asn, at, sourceAddress }: FrrNeighborConfig): string =>
    `${asn}@${at}-${router.asn}@${sourceAddress ?? "<nil>"}${router.vrf === undefined ? "" : `/${router.vrf}`}`

function buildNeighborSpec(neighbor: FrrNeighborConfig, routerAsn: number): NeighborSpec {
  const { at, unnumbered, asn, port, password, passwordSecret, timers, connectSeconds, bfdProfile, routes } = neighbor
  return omitUndefined({
    interface: unnumbered ? at : undefined,
    address: unnumbered ? undefined : at,
    sourceaddress: neighbor.isSourceRequired && neighbor.sourceAddress,
    asn: typeof asn === "number" ? asn : undefined,
    dynamicASN: typeof asn === "number" ? undefined : asn,
    port,
    password,
    passwordSecret,
    holdTime: timers && formatDuration(timers.holdMs),
    keepaliveTime: timers && formatDuration(timers.keepaliveMs),
    // It gets no default, because frr-k8s rejects two FRRConfigurations that differ in the connect time of one neighbor.
    connectTime: connectSeconds === undefined ? undefined : formatDuration(connectSeconds * 1000),
    ebgpMultiHop: neighbor.multihop || undefined,
    bfdProfile,
    enableGracefulRestart: neighbor.gracefulRestart || undefined,
    disableMP: neighbor.disableMP || undefined,
    dualStackAddressFamily: neighbor.hasBothFamilies || undefined,
    toAdvertise: routes.length > 0 ? toAdvertise(routes, isExternal(neighbor, routerAsn)) : undefined,
  })
}

function toAdvertise(routes: readonly NeighborRoutes[], isEbgp: boolean): NonNullable<NeighborSpec["toAdvertise"]> {
  const preferences = groupPrefixesBy(routes, ({ localPref }) => (localPref === 0 ? [] : [localPref]))
  const communities = groupPrefixesBy(routes, (group) => group.communities.map(formatCommunityName))
  const withLocalPref = [...preferences].sort(([a], [b]) => a - b)
  const withCommunity = sortByKey(communities, ([community]) => community)
  // An iBGP peer would take its own AS number in the path for a loop.
  const prepends = groupPrefixesBy(routes, ({ prepend }) =>
    prepend && isEbgp ? [Math.min(prepend, maxFrrK8sPrepend)] : [],
  )
  const withAsPathPrepend = [...prepends]
    .sort(([a], [b]) => a - b)
    .map(([asPathPrepend, prefixes]) => ({ asPathPrepend, prefixes: sortUnique(prefixes) }))
  return omitUndefined({
    allowed: { prefixes: sortUnique(routes.flatMap(({ prefixes }) => prefixes)) },
    withLocalPref:
      withLocalPref.length > 0
        ? withLocalPref.map(([localPref, prefixes]) => ({ localPref, prefixes: sortUnique(prefixes) }))
        : undefined,
    withCommunity:
      withCommunity.length > 0
        ? withCommunity.map(([community, prefixes]) => ({ community, prefixes: sortUnique(prefixes) }))
        : undefined,
    withAsPathPrepend: withAsPathPrepend.length > 0 ? withAsPathPrepend : undefined,
  })
}
