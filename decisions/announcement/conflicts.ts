// Validation cannot compare BGPAdvertisements that have Service selectors, so two of them may disagree on a Service's route.
import type { BGPAdvertisement, Pool } from "../../config/snapshot.ts"
import { type AdvertisedRoute, coversPeer, defaultLocalPref, hasLowestLocalPref } from "./route.ts"

interface AttributeValue {
  readonly advertisement: string
  readonly value: number
}

export interface Conflict {
  readonly rule: "conflicting-attribute"
  readonly attribute: "localPref" | "asPathPrepend" | "MED"
  readonly between: readonly [AttributeValue, AttributeValue]
  /** The value that the route gets. Absent if the speaker withholds the route, as MetalLB's does. */
  readonly sent?: number
}

/** A route, and the name of the BGPAdvertisement that asks for it. */
export type NamedRoute = readonly [advertisement: string, route: AdvertisedRoute]

/** Each attribute as it is sent. `sign` is 1 if routers prefer a low value. A route without a MED takes that of another. */
const attributes = [
  {
    attribute: "localPref",
    field: "localPref",
    sign: -1,
    read: (route: AdvertisedRoute) => (hasLowestLocalPref(route) ? 0 : route.localPref || defaultLocalPref),
  },
  { attribute: "asPathPrepend", field: "prepend", sign: 1, read: ({ prepend = 0 }: AdvertisedRoute) => prepend },
  { attribute: "MED", field: "med", sign: 1, read: ({ med }: AdvertisedRoute) => med },
] as const

/** Returns the attributes on which routes disagree, each with its most and its least attractive value. */
const compareRoutes = (routes: readonly NamedRoute[]) =>
  attributes.flatMap(({ attribute, field, sign, read }) => {
    const values = routes
      .flatMap(([advertisement, route]) => {
        const value = read(route)
        return value === undefined ? [] : { advertisement, value }
      })
      .sort((a, b) => sign * (a.value - b.value))
    const [best, worst] = [values[0], values.at(-1)]
    if (best === undefined || worst === undefined || best.value === worst.value) return []
    const conflict: Conflict = { rule: "conflicting-attribute", attribute, between: [best, worst], sent: worst.value }
    return { field, conflict }
  })

/**
 * Gives the routes that send one prefix to one peer the least attractive value of each attribute, so that a standby site never
 * outbids the main one.
 */
export function settleConflicts(
  named: readonly NamedRoute[],
  peers: readonly { readonly name: string }[],
): { readonly routes: readonly AdvertisedRoute[]; readonly conflicts: readonly Conflict[] } {
  const conflicts = new Map<string, Conflict>()
  const settled = new Map<string, readonly AdvertisedRoute[]>()
  for (const [prefix, rivals] of Map.groupBy(named.length > 1 ? named : [], ([, route]) => route.prefix)) {
    if (compareRoutes(rivals).length === 0) continue
    // A peer that gets only one of the routes keeps its values.
    const scopes = rivals.some(([, route]) => route.peers.length > 0) ? peers.map(({ name }) => [name]) : [[]]
    const groups = scopes.map((scope: readonly string[]) => {
      const own = rivals.filter(([, route]) => scope.every((peer) => coversPeer(route, peer)))
      return { scope, own, found: compareRoutes(own) }
    })
    if (groups.every(({ found }) => found.length === 0)) continue

    const routes = groups.flatMap(({ scope, own, found }) => {
      for (const { conflict } of found) conflicts.set(describeConflict(conflict), conflict)
      const values = Object.fromEntries(found.map(({ field, conflict }) => [field, conflict.sent]))
      return own.map(([, route]) => ({ ...route, ...values, peers: scope }))
    })
    settled.set(prefix, routes)
  }

  const others = named.flatMap(([, route]) => (settled.has(route.prefix) ? [] : route))
  return { routes: others.concat(...settled.values()), conflicts: [...conflicts.values()] }
}

/** Returns true if a Service's routes can list the BGPPeers one by one, and so depend on which of them exist. */
export const dependsOnPeers = ({ bgpAdvertisements: all }: Pool): boolean =>
  all.some(({ isInvalid }) => isInvalid) ||
  (all.some(({ peers }) => peers.length > 0) && all.some(({ serviceSelectors }) => serviceSelectors.length > 0))

/** Finds the conflict for which MetalLB withholds a Service. It compares the fields as they are written. */
export function findMetallbConflict(advertisements: readonly BGPAdvertisement[], pool: Pool): Conflict | undefined {
  for (const [i, a] of advertisements.entries())
    for (const b of advertisements.slice(i + 1).filter((other) => canOverlap(a, other, pool)))
      for (const { attribute, field } of attributes) {
        const toValue = (one: BGPAdvertisement) => ({ advertisement: one.name, value: one[field] ?? 0 })
        const between = [toValue(a), toValue(b)] as const
        if (attribute !== "MED" && between[0].value !== between[1].value)
          return { rule: "conflicting-attribute", attribute, between }
      }
  return undefined
}

/** Returns true if two BGPAdvertisements that select this node can send the same prefix to the same peer. */
function canOverlap(a: BGPAdvertisement, b: BGPAdvertisement, pool: Pool): boolean {
  if (a.family !== b.family) return false
  const families = new Set(a.family ? [a.family] : pool.blocks.map(({ family }) => family))
  const differs = {
    ipv4: a.aggregationLength !== b.aggregationLength,
    ipv6: a.aggregationLengthV6 !== b.aggregationLengthV6,
  }
  if ([...families].every((family) => differs[family])) return false
  return a.peers.length === 0 || b.peers.length === 0 || a.peers.some((peer) => b.peers.includes(peer))
}

export function describeConflict({ attribute, between: [a, b], sent }: Conflict): string {
  const outcome = sent === undefined ? "" : `, so the route gets ${sent}`
  return `BGPAdvertisements ${a.advertisement} and ${b.advertisement} have conflicting ${attribute} (${a.value} vs ${b.value})${outcome}`
}
