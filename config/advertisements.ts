import { memoize } from "../common/collections.ts"
import type { LabelSelector, ParsedNode } from "./objects.ts"
import type { AddError } from "./validation-error.ts"
import { quoteGoString, formatSelector } from "./go-text.ts"
import type { ParsedPool } from "./pools.ts"
import {
  canonicalizeSelector,
  findDuplicate,
  matchesAnySelector,
  findDuplicateSelector,
  validateSelector,
  selectorsAllow,
} from "./selector.ts"

/** The selectors that L2Advertisement and BGPAdvertisement share. */
export interface AdvertisementSelectors {
  readonly ipAddressPools?: readonly string[]
  readonly ipAddressPoolSelectors?: readonly LabelSelector[]
  readonly nodeSelectors?: readonly LabelSelector[]
  readonly serviceSelectors?: readonly LabelSelector[]
}

/** Adds MetalLB's error for the first duplicate in `texts`. `label` names the list in the message. */
export function checkDuplicates(field: string, label: string, texts: readonly string[], addError: AddError): void {
  const duplicate = findDuplicate(texts)
  if (duplicate !== undefined) addError(field, `duplicate definition of ${label} ${quoteGoString(duplicate)}`)
}

/** Checks an advertisement's pool, node and Service selectors for duplicates. Adds one error per list that has any. */
export function checkDuplicateSelectors(spec: AdvertisementSelectors, addError: AddError): void {
  for (const field of ["ipAddressPoolSelectors", "nodeSelectors", "serviceSelectors"] as const) {
    const duplicate = findDuplicateSelector(spec[field] ?? [], field)
    if (duplicate !== undefined) addError(field, duplicate)
  }
}

/** Returns the names of the nodes that match an advertisement's `nodeSelectors`, or of all nodes if it has none. */
export function selectNodes(
  name: string,
  spec: AdvertisementSelectors,
  nodes: readonly ParsedNode[],
  addError: AddError,
): ReadonlySet<string> {
  const selectors = spec.nodeSelectors ?? []
  for (const selector of selectors) {
    const error = describeInvalidSelector(selector)
    if (error !== undefined) addError("nodeSelectors", `${error}\nfailed to parse node selector for ${name}`)
  }
  if (selectors.length === 0) return getAllNames(nodes)
  return new Set(nodes.filter(({ labels }) => selectorsAllow(selectors, labels)).map((node) => node.name))
}

/** The advertisements that select all nodes share one set. */
const getAllNames = memoize((nodes: readonly ParsedNode[]) => new Set(nodes.map(({ name }) => name)))

/** Returns an advertisement's `serviceSelectors` in canonical order, and adds an error for each invalid selector. */
export function parseServiceSelectors(
  name: string,
  spec: AdvertisementSelectors,
  addError: AddError,
): readonly LabelSelector[] {
  const selectors = spec.serviceSelectors ?? []
  for (const selector of selectors) {
    const error = validateSelector(selector)
    if (error === undefined) continue
    const inner = `invalid service selector ${formatSelector(selector)}: ${error}`
    addError("serviceSelectors", `${inner}\nfailed to parse service selector for ${name}`)
  }
  return selectors.toSorted((a, b) => (canonicalizeSelector(a) < canonicalizeSelector(b) ? -1 : 1))
}

/**
 * Returns the pools that an advertisement selects, without duplicates: first those selected by name, then those selected by
 * label. An advertisement with no pool names and no pool selectors selects all pools. Unknown names are ignored.
 */
export function selectPools(
  spec: AdvertisementSelectors,
  pools: ReadonlyMap<string, ParsedPool>,
  addError: AddError,
): ParsedPool[] {
  const { ipAddressPools = [], ipAddressPoolSelectors = [] } = spec
  if (ipAddressPools.length + ipAddressPoolSelectors.length === 0) return [...pools.values()]
  for (const selector of ipAddressPoolSelectors) {
    const error = describeInvalidSelector(selector)
    if (error !== undefined) addError("ipAddressPoolSelectors", error)
  }
  const named = ipAddressPools.flatMap((name) => pools.get(name) ?? [])
  if (ipAddressPoolSelectors.length === 0) return [...new Set(named)]
  const labelled = [...pools.values()].filter(({ labels }) => matchesAnySelector(ipAddressPoolSelectors, labels))
  return [...new Set([...named, ...labelled])]
}

/** Returns MetalLB's error message for an invalid selector, or undefined if it is valid. */
export const describeInvalidSelector = (selector: LabelSelector): string | undefined => {
  const error = validateSelector(selector)
  return error === undefined ? undefined : `${error}\ninvalid label selector ${formatSelector(selector)}`
}
