import { omitUndefined } from "../../common/omit-undefined.ts"
import { type IpFamily, getIpFamily } from "../ip.ts"
import { type Prefix, parsePrefix } from "../prefix.ts"
import { type AttributeContext, encodeAttributes, type PathAttributes } from "./attributes.ts"
import { type BgpCommunities, parseCommunities } from "./communities.ts"
import type { MpNextHop } from "./mp-nlri.ts"
import { parseCanonicalIpv4Prefix } from "./nlri.ts"
import { diffRouteGroups } from "./rib-change.ts"
import { getMaxAttributesLength, packUpdates, packWithdrawals, type AttributeGroup } from "./pack.ts"

/** Routes to advertise with the same attributes. Prefixes are canonical CIDRs; communities are as in `parseCommunities`. */
export interface RibOutGroup extends OutAttributes {
  readonly prefixes: readonly string[]
}

interface OutAttributes {
  readonly localPref: number
  readonly communities: readonly string[]
  readonly med?: number
  /** The number of extra times that the local AS number is prepended to the AS path. It applies only to eBGP peers. */
  readonly prepend?: number
}

/** The routes sent to a peer. It maps each prefix to a string that identifies the path attributes that it was sent with. */
export type SentRoutes = ReadonlyMap<string, string>

/** The parameters of a BGP session that are needed to build UPDATE messages for its peer. */
export interface RibOutContext extends AttributeContext {
  readonly myASN: number
  readonly peerASN: number
  readonly nextHops: Readonly<Record<IpFamily, NextHop>>
  /** Maximum message size in octets. */
  readonly limit: number
}

/** The BGP next hop for the routes of one IP family, or the reason why there is none. */
export type NextHop =
  | ({ readonly kind: "reachable" } & MpNextHop)
  | { readonly kind: "unreachable"; readonly reason: string }
  /** The IP family is not enabled for this BGP peer, so its routes are omitted without a warning. */
  | { readonly kind: "family-disabled" }

export interface AdjRibOutDiff {
  /** The new or changed routes to announce, grouped by path attributes. */
  readonly announce: readonly KeyedGroup[]
  readonly withdraw: readonly Prefix[]
  /**
   * The routes that cannot be advertised to this peer. If such a route was advertised earlier, it is also listed in `withdraw`.
   */
  readonly refused: readonly RefusedRoute[]
  /** The number of desired prefixes for the peer. It includes the prefixes in `refused`. */
  readonly wanted: number
  /** A snapshot of the desired BGP routes, which lets the next comparison skip the unchanged ones. */
  readonly baseline?: AdjRibOutSnapshot
}

/**
 * A snapshot of the routes to advertise to a BGP peer, grouped by path attributes. It is used to detect later route changes.
 * Every prefix in it can be advertised and is in exactly one group.
 */
export interface AdjRibOutSnapshot {
  readonly groups: readonly RibOutGroup[]
  readonly wanted: number
}

interface KeyedGroup extends AttributeGroup {
  readonly key: string
}

interface Group extends KeyedGroup {
  readonly prefixes: Prefix[]
}

/** A prefix that cannot be advertised to a peer, with the reason. */
export interface RefusedRoute {
  readonly prefix: string
  readonly reason: string
}

/** An encoded UPDATE message, with the prefixes that it announces or withdraws. */
export interface RibOutUpdate {
  readonly bytes: Uint8Array
  /** A string that identifies the path attributes with which the prefixes are announced. Absent if the UPDATE withdraws them. */
  readonly key?: string
  readonly prefixes: readonly Prefix[]
}

/** Computes the BGP announcements and withdrawals that turn the routes already sent into the desired routes. */
export function diffAdjRibOut(
  groups: readonly RibOutGroup[],
  sent: SentRoutes,
  context: RibOutContext,
  /** The routes that were desired at the last comparison. If given, only the routes that changed since need comparing. */
  baseline?: AdjRibOutSnapshot,
): AdjRibOutDiff {
  const quick = baseline === undefined ? undefined : diffFromBaseline(baseline, groups, sent, context)
  return quick ?? diffAllRoutes(groups, sent, context)
}

function diffFromBaseline(
  { groups: before, wanted }: AdjRibOutSnapshot,
  groups: readonly RibOutGroup[],
  sent: SentRoutes,
  context: RibOutContext,
): AdjRibOutDiff | undefined {
  // If the number of routes has dropped by more than half, comparing all routes is cheaper than handling each removal.
  if (2 * countPrefixes(groups) < wanted) return undefined
  const change = diffRouteGroups(before, groups, toAttributeKey)
  if (change === undefined) return undefined
  const touched = new Map<string, string>()
  for (const prefix of change.removed) touch(prefix)
  for (const { prefixes } of change.added) {
    for (const prefix of prefixes) {
      // The prefix is now listed twice.
      // Give up the incremental diff, because only the full diff merges its communities.
      if (sent.has(prefix) && !change.removed.has(prefix)) return undefined
      touch(prefix)
    }
  }
  function touch(prefix: string): void {
    const key = sent.get(prefix)
    if (key !== undefined) touched.set(prefix, key)
  }
  const part = diffAllRoutes(change.added, touched, context)
  const total = wanted - touched.size + part.wanted
  return omitUndefined({ ...part, wanted: total, baseline: part.baseline && { groups, wanted: total } })
}

function diffAllRoutes(groups: readonly RibOutGroup[], sent: SentRoutes, context: RibOutContext): AdjRibOutDiff {
  const wanted = indexWantedRoutes(groups)
  const byKeyed = new Map<KeyedAttributes, Map<IpFamily, Group | Omission>>()
  /** Prefixes that are not advertised. */
  const omitted = new Map<string, Omission>()
  let kept = 0

  wanted.forEach((text, keyed) => {
    const previous = sent.get(text)
    if (previous !== undefined) kept++
    if (previous === keyed.key) return
    const prefix = parseCanonicalPrefix(text)
    const group =
      prefix === undefined
        ? { reason: `"${text}" is not a prefix in canonical CIDR notation` }
        : getOrCreateGroup(byKeyed, keyed, prefix, context)
    if ("prefixes" in group && prefix !== undefined) group.prefixes.push(prefix)
    else if (!("prefixes" in group)) omitted.set(text, group)
  })

  const refused = [...omitted].flatMap(([prefix, { reason }]) => (reason === undefined ? [] : { prefix, reason }))
  const count = wanted.size - omitted.size + refused.length
  const hasNoDuplicates = wanted.size === countPrefixes(groups)
  return omitUndefined({
    announce: byKeyed
      .values()
      .flatMap((families) => families.values())
      .filter((group) => "prefixes" in group)
      .toArray(),
    withdraw: kept === sent.size && omitted.size === 0 ? [] : findWithdrawals(sent, wanted, omitted),
    refused,
    wanted: count,
    // Save the desired routes to speed up the next diff.
    // This works only if every prefix is unique and can be advertised.
    baseline: hasNoDuplicates && refused.length === 0 ? { groups, wanted: count } : undefined,
  })
}

/** Marks a route that is not advertised to the peer. */
interface Omission {
  /** The reason why Troupe cannot advertise the route. Absent if the route is omitted on purpose (disabled IP family). */
  readonly reason?: string
}

function getOrCreateGroup(
  groups: Map<KeyedAttributes, Map<IpFamily, Group | Omission>>,
  keyed: KeyedAttributes,
  { family }: Prefix,
  context: RibOutContext,
): Group | Omission {
  let families = groups.get(keyed)
  if (families === undefined) groups.set(keyed, (families = new Map()))
  let group = families.get(family)
  if (group === undefined) families.set(family, (group = createGroup(keyed, family, context)))
  return group
}

function findWithdrawals(sent: SentRoutes, wanted: Wanted, omitted: ReadonlyMap<string, Omission>): Prefix[] {
  const withdraw: Prefix[] = []
  for (const text of sent.keys()) {
    if (wanted.has(text) && !omitted.has(text)) continue
    const prefix = parseCanonicalPrefix(text)
    if (prefix !== undefined) withdraw.push(prefix)
  }
  return withdraw
}

/**
 * Lazily builds the UPDATEs for a set of route changes. Announcements come before withdrawals, so that an address stays reachable
 * when an aggregate route replaces a more specific route. A changed route needs no withdrawal (RFC 4271 §3.1).
 */
export function* buildUpdates(diff: AdjRibOutDiff, context: RibOutContext): Generator<RibOutUpdate> {
  for (const group of diff.announce) {
    for (const packed of packUpdates([group], context, context.limit)) yield { ...packed, key: group.key }
  }
  yield* packWithdrawals(diff.withdraw, context.limit)
}

/** Route attributes with a string key that identifies them. Equal attributes have equal keys. */
interface KeyedAttributes extends OutAttributes {
  readonly key: string
}

/** The routes to advertise: a set of distinct prefixes, each with its path attributes. */
interface Wanted {
  readonly size: number
  has(prefix: string): boolean
  forEach(use: (prefix: string, keyed: KeyedAttributes) => void): void
}

function indexWantedRoutes(groups: readonly RibOutGroup[]): Wanted {
  const [group, ...others] = groups
  if (group !== undefined && others.length === 0 && isAscending(group.prefixes)) return indexSingleGroup(group)
  const byPrefix = keyByPrefix(groups)
  return {
    size: byPrefix.size,
    has: (prefix) => byPrefix.has(prefix),
    forEach: (use) => byPrefix.forEach((keyed, prefix) => use(prefix, keyed)),
  }
}

/** The fast path of `indexWantedRoutes`, for sorted prefixes that all have the same path attributes. */
function indexSingleGroup({ prefixes, ...attributes }: RibOutGroup): Wanted {
  const group = internAttributes(attributes, new Map())
  let all: ReadonlySet<string> | undefined
  return {
    size: prefixes.length,
    has: (prefix) => (all ??= new Set(prefixes)).has(prefix),
    forEach: (use) => prefixes.forEach((prefix) => use(prefix, group)),
  }
}

const isAscending = (prefixes: readonly string[]): boolean =>
  prefixes.every((prefix, i) => i === 0 || (prefixes[i - 1] ?? "") < prefix)

const countPrefixes = (groups: readonly RibOutGroup[]): number =>
  groups.reduce((sum, { prefixes }) => sum + prefixes.length, 0)

/**
 * Maps each prefix to its path attributes. If a prefix is listed with several sets of attributes, their communities are merged.
 * The other attributes come from the first set.
 */
export function keyByPrefix(groups: readonly RibOutGroup[]): ReadonlyMap<string, KeyedAttributes> {
  const byPrefix = new Map<string, KeyedAttributes>()
  const byKey = new Map<string, KeyedAttributes>()
  for (const { prefixes, ...attributes } of groups) {
    const group = internAttributes(attributes, byKey)
    for (const prefix of prefixes) {
      const known = byPrefix.get(prefix)
      byPrefix.set(prefix, known === undefined || known === group ? group : mergeCommunities(known, group, byKey))
    }
  }
  return byPrefix
}

/** Returns one shared object for all path attributes that are equal. `byKey` caches these objects. */
function internAttributes(attributes: OutAttributes, byKey: Map<string, KeyedAttributes>): KeyedAttributes {
  const key = toAttributeKey(attributes)
  let known = byKey.get(key)
  if (known === undefined) byKey.set(key, (known = { ...attributes, key }))
  return known
}

const mergeCommunities = (
  first: KeyedAttributes,
  { communities }: KeyedAttributes,
  byKey: Map<string, KeyedAttributes>,
): KeyedAttributes =>
  internAttributes({ ...first, communities: [...new Set([...first.communities, ...communities])] }, byKey)

function toAttributeKey({ localPref, communities, med, prepend }: OutAttributes): string {
  const sorted = communities.length < 2 ? (communities[0] ?? "") : [...new Set(communities)].sort().join(" ")
  return `${localPref} ${sorted}${med === undefined ? "" : ` med ${med}`}${prepend ? ` prepend ${prepend}` : ""}`
}

/**
 * Starts an empty list of prefixes that share BGP path attributes.
 * Returns an "omitted" marker if they cannot be advertised to the peer.
 */
function createGroup(route: KeyedAttributes, family: IpFamily, context: RibOutContext): Group | Omission {
  const hop = context.nextHops[family]
  if (hop.kind === "family-disabled") return {}
  if (hop.kind === "unreachable") return { reason: hop.reason }
  const communities = parseCommunities(route.communities)
  if (!communities.ok) return { reason: communities.error }
  const usesNlriField = family === "ipv4" && getIpFamily(hop.nextHop) === "ipv4"
  const common = buildPathAttributes(route, communities.value, context)
  const attributes: PathAttributes = usesNlriField ? { ...common, nextHop: hop.nextHop } : common
  if (encodeAttributes(attributes, context).length > getMaxAttributesLength(context.limit)) {
    return { reason: `${route.communities.length} communities do not fit into one UPDATE` }
  }
  const { nextHop, linkLocal } = hop
  const mp = usesNlriField ? undefined : omitUndefined<NonNullable<Group["mp"]>>({ family, nextHop, linkLocal })
  return omitUndefined<Group>({ key: route.key, attributes, mp, prefixes: [] })
}

/**
 * Builds the path attributes (RFC 4271 §5.1). An iBGP peer gets an empty AS_PATH and a LOCAL_PREF. An eBGP peer gets our AS
 * number in AS_PATH. If that number needs 4 octets and the peer supports only 2, AS4_PATH is added (RFC 6793 §4.2.2).
 */
function buildPathAttributes(
  { localPref, med, prepend = 0 }: OutAttributes,
  communities: BgpCommunities,
  { myASN, peerASN, fourOctet }: RibOutContext,
): PathAttributes {
  const isInternal = myASN === peerASN
  const asns = Array.from({ length: 1 + Math.min(prepend, prependLimit) }, () => myASN)
  const path = [{ type: "sequence", asns }] as const
  return omitUndefined({
    origin: "igp",
    asPath: isInternal ? [] : path,
    multiExitDisc: med,
    localPref: isInternal ? localPref : undefined,
    ...communities,
    as4Path: !isInternal && !fourOctet && myASN > 0xffff ? path : undefined,
  })
}

/** The maximum number of AS path prepends. One segment holds 255 AS numbers (RFC 4271 §4.3), and one is our own. */
const prependLimit = 254

function parseCanonicalPrefix(text: string): Prefix | undefined {
  const quick = parseCanonicalIpv4Prefix(text)
  if (quick !== undefined) return quick
  const prefix = parsePrefix(text)
  return prefix?.text === text ? prefix : undefined
}
