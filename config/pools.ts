import { memoize } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { getIpFamily, type Ip, type IpFamily, ipFromNumber, ipToNumber, parseIp } from "../protocols/ip.ts"
import { type AddressRange, getPrefixBounds, listPrefixes } from "../protocols/ip-range.ts"
import { getAddressBits, parsePrefix, type Prefix, toEnclosingPrefix } from "../protocols/prefix.ts"
import { err, ok, type Result } from "../common/result.ts"
import { allowAnnotation } from "./additional-ips.ts"
import { readBooleanAnnotation } from "./annotations.ts"
import type { IPAddressPoolSpec, LabelSelector, ParsedNamespace, ParsedResource } from "./objects.ts"
import { type AddError, collectErrors, type ValidationError } from "./validation-error.ts"
import { quoteGoString, formatSelector } from "./go-text.ts"
import { findOverlapping, isOverlap } from "./overlaps.ts"
import { findDuplicate, findDuplicateSelector, validateSelector } from "./selector.ts"
import { selectByLabels } from "./label-index.ts"
import { readReservations, type Reservations, reservationsAnnotation } from "./reservations.ts"
import type { Pool, PoolServiceAllocation } from "./snapshot.ts"
import { apiGroup } from "../common/api-group.ts"

/**
 * A parsed IPAddressPool, not yet linked to its advertisements. `entries` holds each item of `spec.addresses`. Validation never
 * expands them to CIDR blocks, which take a thousand times the memory of their text.
 */
export interface ParsedPool extends Omit<Pool, "l2Advertisements" | "bgpAdvertisements" | "blocks"> {
  readonly labels: Readonly<Record<string, string>>
  readonly entries: readonly PoolEntry[]
}

interface PoolEntry extends AddressRange {
  readonly text: string
  readonly pool: string
}

/** Returns a pool's CIDR blocks, in the order of its entries. */
export const listBlocks = ({ entries }: Pick<ParsedPool, "entries">): readonly Prefix[] => expandEntries(entries)

const expandEntries = memoize((entries: readonly PoolEntry[]) => entries.flatMap(listPrefixes))

type PoolResource = ParsedResource<IPAddressPoolSpec>

/** Returns the valid IPAddressPools in name order. Adds the validation errors of invalid ones to `errors`. */
export function parsePools(
  pools: readonly PoolResource[],
  namespaces: readonly ParsedNamespace[],
  errors: ValidationError[],
): Map<string, ParsedPool> {
  const drafts = new Map<string, ParsedPool>()
  const read = pools.map((resource) => {
    const own: ValidationError[] = []
    const { addError } = collectErrors(own, "IPAddressPool", resource.name)
    const draft = readPool(resource, namespaces, (field, text) =>
      addError(field, `parsing address pool ${resource.name}: ${text}`),
    )
    return { draft, own, addError }
  })
  const all = read.flatMap(({ draft }) => draft.entries)
  const overlapping = new Set(findOverlapping(all).slice(0, maxOverlaps))
  for (const { draft, own, addError } of read) {
    if (drafts.has(draft.name)) addError("name", `duplicate definition of pool ${quoteGoString(draft.name)}`)
    for (const entry of draft.entries) if (overlapping.has(entry)) reportOverlap(entry, all, addError)
    for (const error of own) errors.push(error)
    if (own.length === 0) drafts.set(draft.name, draft)
  }
  const { byPool } = collectReservations(pools)
  for (const [name, draft] of drafts) {
    const reservations = byPool.get(name)
    if (reservations !== undefined) drafts.set(name, { ...draft, reservations })
  }
  return drafts
}

/** Reads the pools' reservations, in the order of the pools. A bad entry is skipped, and is no validation error. */
export const collectReservations = (pools: readonly PoolResource[]): Reservations =>
  readReservations(
    pools.flatMap(({ name, annotations, spec }) => {
      const text = annotations?.[reservationsAnnotation]
      if (text === undefined) return []
      const entries = spec.addresses.map(parseRange).flatMap((range) => (range.ok ? range.value : []))
      return { name, text, entries, avoidBuggyIPs: spec.avoidBuggyIPs ?? false }
    }),
  )

/** The number of overlaps that are reported. Each takes a search of all entries. */
const maxOverlaps = 20

/** A pool can have 100,000 entries, and is compiled again after each change of any resource. */
const readEntries = memoize(({ name: pool, spec }: PoolResource) => {
  const entries: PoolEntry[] = []
  const invalid: string[] = []
  for (const text of spec.addresses) {
    const range = parseRange(text)
    // With a spread, V8 would give each entry a hidden class of its own.
    if (range.ok)
      entries.push({ family: range.value.family, first: range.value.first, last: range.value.last, text, pool })
    else invalid.push(`invalid CIDR ${quoteGoString(text)} in pool ${quoteGoString(pool)}: ${range.error}`)
  }
  return { entries, invalid }
})

function readPool(resource: PoolResource, namespaces: readonly ParsedNamespace[], addError: AddError): ParsedPool {
  const { name, labels, annotations = {}, spec } = resource
  if (name === "") addError("name", "missing pool name")
  if (spec.addresses.length === 0) addError("addresses", "pool has no prefixes defined")
  const { entries, invalid } = readEntries(resource)
  for (const text of invalid) addError("addresses", text)
  return omitUndefined({
    name,
    labels,
    entries,
    autoAssign: spec.autoAssign ?? true,
    avoidBuggyIPs: spec.avoidBuggyIPs ?? false,
    excluded: readExcluded(annotations[excludeAnnotation] ?? "", addError),
    allowsAdditional: readBooleanAnnotation(annotations, allowAnnotation, addError) || undefined,
    networks: readNetworks(annotations[hostBitsAnnotation], entries, addError),
    replaced: readReplaced(annotations[replacedAnnotation], addError),
    hasSource: labels[sourceLabel] === name || undefined,
    allocation: readAllocation(name, spec.serviceAllocation, namespaces, addError),
  })
}

export const excludeAnnotation = `${apiGroup}/exclude`
export const hostBitsAnnotation = `${apiGroup}/keep-host-bits`
export const replacedAnnotation = `${apiGroup}/replaced-addresses`
/** The label of a pool that an AddressSource writes. Its value is the source's name. */
export const sourceLabel = `${apiGroup}/address-source`
const maxExcludedBlocks = 1_000

/** Splits the value of `troupe.dev/exclude` into its entries. */
export const splitExcluded = (list: string): readonly string[] =>
  list.split(/[,\n]/).flatMap((entry) => entry.trim() || [])

function readExcluded(list: string, addError: AddError): readonly Prefix[] | undefined {
  const excluded: Prefix[] = []
  for (const text of splitExcluded(list)) {
    const range = parseRange(parseIp(text) === undefined ? text : `${text}-${text}`)
    if (!range.ok)
      addError(
        "metadata.annotations",
        `invalid ${excludeAnnotation} entry ${quoteGoString(text)}: must be an address, a range or a CIDR`,
      )
    else if (excluded.length <= maxExcludedBlocks) excluded.push(...listPrefixes(range.value))
  }
  if (excluded.length > maxExcludedBlocks)
    addError("metadata.annotations", `${excludeAnnotation} expands to more than ${maxExcludedBlocks} CIDRs`)
  return excluded.length > 0 ? excluded : undefined
}

function readNetworks(list: string | undefined, ranges: readonly AddressRange[], addError: AddError): Pool["networks"] {
  if (list === undefined) return undefined
  const fail = (rule: string): undefined => {
    addError("metadata.annotations", `invalid ${hostBitsAnnotation} ${quoteGoString(list)}: ${rule}`)
  }
  const networks: Partial<Record<IpFamily, Prefix>> = {}
  const seen = new Set<string>()
  for (const entry of list.split(",")) {
    const [, family, bits] = /^(ipv[46])=([1-9]\d{0,2})$/.exec(entry.trim()) ?? []
    if ((family !== "ipv4" && family !== "ipv6") || seen.has(family))
      return fail("must be ipv4=BITS, ipv6=BITS, or both with a comma")
    seen.add(family)
    const length = getAddressBits(family) - Number(bits)
    if (length < 1) return fail(`${family} must be 1 to ${getAddressBits(family) - 1}`)
    for (const range of ranges.filter((other) => other.family === family)) {
      const network = (networks[family] ??= toEnclosingPrefix(ipFromNumber(range.first, family), length))
      const { first, last } = getPrefixBounds(network)
      const isOutside = (bounds: Omit<AddressRange, "family">) => bounds.first < first || bounds.last > last
      const block = isOutside(range) && listPrefixes(range).find((one) => isOutside(getPrefixBounds(one)))
      if (block)
        return fail(`all ${family} ranges must lie in one /${length}, but ${block.text} is not within ${network.text}`)
    }
  }
  return networks
}

function readReplaced(list: string | undefined, addError: AddError): Pool["replaced"] {
  if (list === undefined) return undefined
  const replaced = new Map<Ip, Ip>()
  for (const entry of list.split(",")) {
    const [from, to, ...rest] = entry.split("=").map((text) => parseIp(text.trim()))
    if (from && to && rest.length === 0 && getIpFamily(from) === getIpFamily(to)) replaced.set(from, to)
    else
      addError("metadata.annotations", `invalid ${replacedAnnotation} entry ${quoteGoString(entry)}: must be OLD=NEW`)
  }
  return replaced
}

/** Parses an entry of `addresses` into CIDR blocks. It is a CIDR, or `start-end` with optional spaces. */
export function parseAddressRange(text: string): Result<readonly Prefix[], string> {
  const range = parseRange(text)
  return range.ok ? ok(listPrefixes(range.value)) : range
}

function parseRange(text: string): Result<AddressRange, string> {
  const dash = text.indexOf("-")
  if (dash < 0) {
    const prefix = parsePrefix(text)
    return prefix
      ? ok({ family: prefix.family, ...getPrefixBounds(prefix) })
      : err(`invalid CIDR ${quoteGoString(text)}`)
  }
  const fail = (problem: string) => err(`invalid IP range ${quoteGoString(text)}: ${problem}`)
  const from = text.slice(0, dash)
  const to = text.slice(dash + 1)
  const start = parseIp(from.trim())
  if (start === undefined) return fail(`invalid start IP ${quoteGoString(from)}`)
  const end = parseIp(to.trim())
  if (end === undefined) return fail(`invalid end IP ${quoteGoString(to)}`)
  if (start.includes(":") !== end.includes(":"))
    return fail(`start IP ${quoteGoString(start)} and end IP ${quoteGoString(end)} are of different families`)
  const range = { family: getIpFamily(start), first: ipToNumber(start), last: ipToNumber(end) }
  return range.first <= range.last
    ? ok(range)
    : fail(`start IP ${quoteGoString(start)} is after the end IP ${quoteGoString(end)}`)
}

function readAllocation(
  pool: string,
  spec: IPAddressPoolSpec["serviceAllocation"],
  namespaces: readonly ParsedNamespace[],
  addError: AddError,
): PoolServiceAllocation | undefined {
  if (spec === undefined) return undefined
  const { namespaces: named = [], namespaceSelectors = [], serviceSelectors = [] } = spec
  const toFieldPath = (name: string) => `serviceAllocation.${name}`
  if (findDuplicate(named) !== undefined)
    addError(toFieldPath("namespaces"), "duplicate definition in namespaces field")

  const check = (name: string, problem: string, selectors: readonly LabelSelector[]) => {
    const duplicate = findDuplicateSelector(selectors, name)
    if (duplicate !== undefined) addError(toFieldPath(name), duplicate)
    for (const selector of selectors) {
      const error = validateSelector(selector)
      if (error === undefined) continue
      addError(
        toFieldPath(name),
        `${error}\ninvalid ${problem} label selector ${formatSelector(selector)} in ip pool ${pool}`,
      )
    }
  }
  check("namespaceSelectors", "namespace", namespaceSelectors)
  check("serviceSelectors", "service", serviceSelectors)

  const selected = selectByLabels(namespaces, namespaceSelectors).map(({ name }) => name)
  // An empty `serviceAllocation` matches every Service. Such a pool is still preferred over pools that omit the field.
  const isUnrestricted = named.length + namespaceSelectors.length + serviceSelectors.length === 0
  return omitUndefined({
    priority: spec.priority ?? 0,
    isClosed: (namespaceSelectors.length > 0 && named.length + selected.length === 0) || undefined,
    namespaces: new Set([...named, ...selected]),
    serviceSelectors: isUnrestricted ? [{}] : serviceSelectors,
  })
}

/** Records MetalLB's error, which names the entry's first CIDR block that overlaps, and the first block that it overlaps. */
function reportOverlap(entry: PoolEntry, all: readonly PoolEntry[], addError: AddError): void {
  const earlier = all.slice(0, all.indexOf(entry)).filter((other) => isOverlap(entry, other))
  const listRanges = (range: AddressRange) =>
    listPrefixes(range).map((block) => ({ ...block, ...getPrefixBounds(block) }))
  const lowest = earlier.reduce((least, { first }) => (first < least ? first : least), entry.last)
  const block = listRanges(entry).find(({ last }) => last >= lowest)
  const owner = block && earlier.find((other) => isOverlap(block, other))
  const other = owner && listRanges(owner).find((one) => isOverlap(block, one))
  if (!block || !owner || !other) return
  addError(
    "addresses",
    `CIDR ${quoteGoString(block.text)} in pool ${quoteGoString(entry.pool)} overlaps with already defined CIDR ${quoteGoString(other.text)}`,
    owner.pool === entry.pool ? undefined : { other: owner.pool },
  )
}
