import { apiGroup } from "../common/api-group.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { IpFamily } from "../protocols/ip.ts"
import { type AddressRange, getShortestLength } from "../protocols/ip-range.ts"
import {
  checkDuplicates,
  checkDuplicateSelectors,
  parseServiceSelectors,
  selectNodes,
  selectPools,
} from "./advertisements.ts"
import {
  type CommunityAliases,
  type BgpCommunity,
  compareCommunities,
  mayBeCommunityAlias,
  resolveCommunity,
} from "./communities.ts"
import { readIntegerAnnotation } from "./annotations.ts"
import type { BGPAdvertisementSpec, LabelSelector, ParsedNode, ParsedResource } from "./objects.ts"
import { type AddError, collectErrors, listInvalidNames, type ValidationError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"
import type { ParsedPool } from "./pools.ts"
import { validateSelector } from "./selector.ts"
import type { BGPAdvertisement } from "./snapshot.ts"

type BgpAdvertisementResource = ParsedResource<BGPAdvertisementSpec>

/**
 * Returns the BGPAdvertisements by pool name, and adds their validation errors to `errors`. One that cannot be used for a pool is
 * marked `isInvalid` there. That includes those for which `errors` already has an error of the BGP backend.
 */
export function parseBgpAdvertisements(
  objects: readonly BgpAdvertisementResource[],
  pools: ReadonlyMap<string, ParsedPool>,
  aliases: CommunityAliases,
  nodes: readonly ParsedNode[],
  errors: ValidationError[],
): ReadonlyMap<string, readonly BGPAdvertisement[]> {
  const attached = new Map<string, BGPAdvertisement[]>([...pools.keys()].map((name) => [name, []]))
  const unsupported = listInvalidNames(errors, "BGPAdvertisement")
  for (const resource of objects) {
    const { name, spec } = resource
    const { addError, isValid } = collectErrors(errors, "BGPAdvertisement", name)
    const advertisement = readAdvertisement(resource, aliases, nodes, addError)
    const selected = selectPools(spec, pools, addError)
    const isAmbiguous = spec.communities?.some((text) => aliases.get(text)?.isAmbiguous)
    const isUsable = isValid() && !isAmbiguous && !unsupported.has(name)
    const invalid = toInvalid(advertisement, spec, nodes)

    for (const pool of selected) {
      const present = attached.get(pool.name) ?? []
      const narrow = checkAggregation(advertisement, pool, addError)
      const conflicts = collectErrors(errors, "BGPAdvertisement", name)
      checkConflicts(advertisement, pool, present, conflicts.addError)
      if (!isUsable || !conflicts.isValid() || narrow.size === pool.entries.length) present.push(invalid)
      else if (narrow.size === 0) present.push(advertisement)
      else {
        // The webhook admits a new range that is too small for the aggregate. The pool's other ranges keep their routes.
        const wide = pool.entries.filter((entry) => !narrow.has(entry))
        present.push({ ...advertisement, ranges: wide }, { ...invalid, ranges: [...narrow] })
      }
    }

    if (isMalformed(spec.ipAddressPoolSelectors))
      for (const pool of new Set(pools.values()).difference(new Set(selected))) attached.get(pool.name)?.push(invalid)
  }
  return attached
}

/** Nobody knows what a malformed selector was meant to select, so it counts as selecting everything. */
const isMalformed = (selectors: readonly LabelSelector[] = []): boolean =>
  selectors.some((selector) => validateSelector(selector) !== undefined)

const toInvalid = (
  advertisement: BGPAdvertisement,
  { nodeSelectors, serviceSelectors }: BGPAdvertisementSpec,
  nodes: readonly ParsedNode[],
): BGPAdvertisement => ({
  ...advertisement,
  isInvalid: true,
  nodes: isMalformed(nodeSelectors) ? new Set(nodes.map(({ name }) => name)) : advertisement.nodes,
  serviceSelectors: isMalformed(serviceSelectors) ? [] : advertisement.serviceSelectors,
})

function readAdvertisement(
  { name, spec, annotations }: BgpAdvertisementResource,
  aliases: CommunityAliases,
  nodes: readonly ParsedNode[],
  addError: AddError,
): BGPAdvertisement {
  const { aggregationLength = 32, aggregationLengthV6 = 128, communities = [], peers = [], localPref = 0 } = spec

  checkDuplicates("ipAddressPools", "ipAddressPools", spec.ipAddressPools ?? [], addError)
  checkDuplicates("communities", "community", communities, addError)
  checkDuplicates("peers", "peers", peers, addError)
  checkDuplicateSelectors(spec, addError)

  const lengths = [
    { field: "aggregationLength", value: aggregationLength, bits: 32, family: "IPv4" },
    { field: "aggregationLengthV6", value: aggregationLengthV6, bits: 128, family: "IPv6" },
  ]
  // An aggregated route covers the addresses of many Services, so aggregation cannot be combined with `serviceSelectors`.
  for (const { field, value, bits } of lengths)
    if ((spec.serviceSelectors ?? []).length > 0 && value !== bits)
      addError(field, `serviceSelectors and ${field} are mutually exclusive, both cannot be set in ${name}`)
  for (const { field, value, bits, family } of lengths)
    if (value > bits) addError(field, `invalid aggregation length ${value} for ${family}`)

  const resolved = resolveCommunities(communities, aliases, addError)
  const med = readIntegerAnnotation(annotations, `${apiGroup}/med`, { from: 0, to: 4_294_967_295 }, addError)

  const eligible = selectNodes(name, spec, nodes, addError)
  return omitUndefined({
    name,
    nodes: eligible,
    aggregationLength,
    aggregationLengthV6,
    localPref,
    communities: resolved,
    med,
    prepend: spec.asPathPrepend || undefined,
    peers,
    serviceSelectors: parseServiceSelectors(name, spec, addError),
  })
}

/** Returns the valid communities, sorted and without duplicates. */
function resolveCommunities(communities: readonly string[], aliases: CommunityAliases, addError: AddError): string[] {
  const resolved = new Map<string, BgpCommunity>()
  for (const text of communities) {
    const community = resolveCommunity(text, aliases)
    if (community.ok) resolved.set(community.value.text, community.value)
    else {
      const error = `${community.error}\ninvalid community ${quoteGoString(text)} in BGP advertisement`
      addError("communities", error, mayBeCommunityAlias(text) ? "referenced-object-missing" : undefined)
    }
  }
  return [...resolved.values()].sort(compareCommunities).map(({ text }) => text)
}

/** Returns the pool's entries that are smaller than the aggregate. Its route would attract traffic for addresses outside the pool. */
function checkAggregation(
  advertisement: BGPAdvertisement,
  pool: ParsedPool,
  addError: AddError,
): ReadonlySet<AddressRange> {
  const narrow = new Set<AddressRange>()
  for (const entry of pool.entries) {
    const shortest = getShortestLength(entry)
    const field = entry.family === "ipv4" ? "aggregationLength" : "aggregationLengthV6"
    if (advertisement[field] >= shortest) continue
    narrow.add(entry)
    addError(
      field,
      `invalid aggregation length ${advertisement[field]}: prefix ${shortest} in this pool is more specific than the aggregation length for addresses ${entry.text}`,
    )
  }
  return narrow
}

function checkConflicts(
  advertisement: BGPAdvertisement,
  pool: ParsedPool,
  present: readonly BGPAdvertisement[],
  addError: AddError,
): void {
  const families = new Set(pool.entries.map(({ family }) => family))
  const overlapping = present.filter((earlier) => !earlier.isInvalid && overlaps(advertisement, earlier, families))
  const other = overlapping.find(({ localPref }) => localPref !== advertisement.localPref)
  if (other !== undefined)
    addError(
      "localPref",
      `invalid local preference ${advertisement.localPref}: local preferernce ${other.localPref} was already set for the same type of BGP update. Check existing BGP advertisements with common pools and aggregation lengths`,
    )
  // As in MetalLB, a count also conflicts with an advertisement that has none.
  const rival = overlapping.find(({ prepend }) => prepend !== advertisement.prepend)
  if (rival !== undefined)
    return addError(
      "asPathPrepend",
      `invalid as path prepend ${advertisement.prepend ?? 0}: as path prepend ${rival.prepend ?? 0} was already set for the same type of BGP update. Check existing BGP advertisements with common pools and aggregation lengths`,
    )
  const { med } = advertisement
  const conflicting = overlapping.find((earlier) => earlier.med !== undefined && earlier.med !== med)
  if (med !== undefined && conflicting !== undefined)
    addError(
      "metadata.annotations",
      `invalid ${apiGroup}/med ${med}: advertisement ${conflicting.name} already sets this annotation to ${conflicting.med} for the same routes`,
    )
}

/** Returns true if both BGPAdvertisements can announce the same prefix to the same peer from the same node. */
function overlaps(a: BGPAdvertisement, b: BGPAdvertisement, families: ReadonlySet<IpFamily>): boolean {
  if (a.serviceSelectors.length > 0 || b.serviceSelectors.length > 0) return false
  const canShareIpv4 = families.has("ipv4") && a.aggregationLength === b.aggregationLength
  const canShareIpv6 = families.has("ipv6") && a.aggregationLengthV6 === b.aggregationLengthV6
  if (!canShareIpv4 && !canShareIpv6) return false
  if (a.peers.length > 0 && b.peers.length > 0 && new Set(a.peers).isDisjointFrom(new Set(b.peers))) return false
  return !a.nodes.isDisjointFrom(b.nodes)
}
