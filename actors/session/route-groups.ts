import { lowerBound, setOrDelete } from "../../common/collections.ts"
import type { RouteGroup } from "./messages.ts"
import {
  type AdvertisedRoute,
  compareCommunities,
  coversPeer,
  gracefulShutdown,
  isLastResortRoute,
} from "../../decisions/announcement/route.ts"

type Attributes = Omit<RouteGroup, "prefixes">

/**
 * Groups a peer's routes by path attributes, in a deterministic order. Routes for the same prefix are merged into one
 * (`mergeAttributes`).
 */
export function groupPeerRoutes(peer: string, advertised: Iterable<AdvertisedRoute>): readonly RouteGroup[] {
  const byPrefix = new Map<string, Attributes>()
  for (const route of advertised) {
    if (!coversPeer(route, peer)) continue
    const { prefix } = route
    const known = byPrefix.get(prefix)
    byPrefix.set(prefix, known === undefined ? route : mergeAttributes(known, route))
  }
  const groups = new Map<string, Attributes & { readonly prefixes: string[] }>()
  for (const [prefix, route] of byPrefix) {
    const { localPref, communities, med, prepend } = route
    const key = toGroupKey(route)
    const group = groups.get(key)
    if (group === undefined)
      groups.set(key, { ...buildAttributes(localPref, communities, med, prepend), prefixes: [prefix] })
    else group.prefixes.push(prefix)
  }
  for (const { prefixes } of groups.values()) prefixes.sort()
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group)
}

const toGroupKey = ({ localPref, communities, med, prepend }: Attributes): string =>
  `${localPref} ${communities.join(" ")} ${med ?? ""} ${prepend ?? ""}`

/**
 * Removes the prefixes in `removed` from the route groups, and adds the prefixes in `added`. Unchanged groups are returned as
 * the same objects.
 */
export function patchRouteGroups(
  groups: readonly RouteGroup[],
  removed: readonly RouteGroup[],
  added: readonly RouteGroup[],
): readonly RouteGroup[] {
  const byKey = new Map(groups.map((group) => [toGroupKey(group), group]))
  const patch = (change: RouteGroup, edit: (prefixes: string[], index: number, prefix: string) => unknown) => {
    const key = toGroupKey(change)
    const prefixes = byKey.get(key)?.prefixes.slice() ?? []
    for (const prefix of change.prefixes) edit(prefixes, lowerBound(prefixes, prefix), prefix)
    setOrDelete(byKey, key, prefixes.length === 0 ? undefined : { ...change, prefixes })
  }
  for (const group of removed) patch(group, (prefixes, index) => prefixes.splice(index, 1))
  for (const group of added) patch(group, (prefixes, index, prefix) => prefixes.splice(index, 0, prefix))
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group)
}

const buildAttributes = (
  localPref: number,
  communities: readonly string[],
  med: number | undefined,
  prepend: number | undefined,
): Attributes => ({
  localPref,
  communities,
  ...(med !== undefined && { med }),
  ...(prepend !== undefined && { prepend }),
})

/**
 * Merges the path attributes of two routes to one prefix. The result has the lower MED, the lower AS path prepend count, the
 * communities of both routes, and the first LOCAL_PREF that is set. It has the lowest preference only if both routes have it,
 * because another Service may need an aggregate or a shared address on this node.
 */
function mergeAttributes(first: Attributes, second: Attributes): Attributes {
  if (isLastResortRoute(first) && !isLastResortRoute(second)) return mergeAttributes(dropPreference(first), second)
  if (isLastResortRoute(second) && !isLastResortRoute(first)) return mergeAttributes(first, dropPreference(second))

  const localPref = first.localPref || second.localPref
  const med = pickLowest(first.med, second.med)
  // A last resort that sends its usual AS path does so to pass the router's filter.
  const hasPlainPath = isLastResortRoute(first) && (first.prepend === undefined || second.prepend === undefined)
  const prepend = hasPlainPath ? undefined : pickLowest(first.prepend, second.prepend)
  const hasAllCommunities = second.communities.every((community) => first.communities.includes(community))
  if (hasAllCommunities && localPref === first.localPref && med === first.med && prepend === first.prepend) return first
  const communities = hasAllCommunities
    ? first.communities
    : [...new Set([...first.communities, ...second.communities])].sort(compareCommunities)
  return buildAttributes(localPref, communities, med, prepend)
}

/** Keeps only the communities of the BGPAdvertisement, on which the router's filters may depend. */
const dropPreference = ({ communities }: Attributes): Attributes => ({
  localPref: 0,
  communities: communities.filter((community) => community !== gracefulShutdown),
})

const pickLowest = (a: number | undefined, b: number | undefined): number | undefined =>
  a === undefined || b === undefined ? (a ?? b) : Math.min(a, b)
