import type { SourceObject } from "../../../config/address-source/source.ts"
import { sourceLabel } from "../../../config/pools.ts"
import { troupeAnnotations } from "../../../config/annotations.ts"
import type { ConfigResources, LabelSelector, ParsedResource } from "../../../config/objects.ts"
import type { ConfigurationKind } from "../../../config/validation-error.ts"
import { matchesAnySelector } from "../../../config/selector.ts"
import { findPoolWarnings } from "./pool-warnings.ts"

/** A setting that is valid, but probably a mistake. */
export interface ConfigurationWarning {
  readonly object: { readonly kind: ConfigurationKind; readonly name: string }
  readonly field: string
  readonly text: string
}

interface PoolSelection {
  readonly ipAddressPools?: readonly string[]
  readonly ipAddressPoolSelectors?: readonly LabelSelector[]
}

const selectsAllPools = ({ ipAddressPools = [], ipAddressPoolSelectors = [] }: PoolSelection): boolean =>
  ipAddressPools.length + ipAddressPoolSelectors.length === 0

/**
 * Warns about references to missing objects (which MetalLB silently ignores), pools that nothing advertises, and unknown
 * annotations.
 */
export function* findConfigWarnings(
  resources: ConfigResources,
  sources: readonly SourceObject[] = [],
): Iterable<ConfigurationWarning> {
  yield* findMissingReferences(resources, sources)
  yield* findUnadvertisedPools(resources)
  yield* findIdleAdvertisements(resources)
  yield* findSourceMismatches(resources, sources)
  yield* findPoolWarnings(resources)
  yield* findUnknownAnnotations("IPAddressPool", resources.pools)
  yield* findUnknownAnnotations("L2Advertisement", resources.l2Advertisements)
  yield* findUnknownAnnotations("BGPAdvertisement", resources.bgpAdvertisements)
  yield* findUnknownAnnotations("BGPPeer", resources.peers)
}

const listAdvertisements = (resources: ConfigResources) => [
  ...resources.l2Advertisements.map(({ name, spec }) => ({ kind: "L2Advertisement" as const, name, spec })),
  ...resources.bgpAdvertisements.map(({ name, spec }) => ({ kind: "BGPAdvertisement" as const, name, spec })),
]

function* findMissingReferences(
  resources: ConfigResources,
  sources: readonly SourceObject[],
): Iterable<ConfigurationWarning> {
  const pools = new Set([...resources.pools, ...sources].map(({ name }) => name))
  for (const { kind, name, spec } of listAdvertisements(resources))
    for (const [index, pool] of (spec.ipAddressPools ?? []).entries())
      if (!pools.has(pool)) {
        const text = `there is no IPAddressPool ${pool}`
        yield { object: { kind, name }, field: `ipAddressPools[${index}]`, text }
      }

  const peers = new Set(resources.peers.map(({ name }) => name))
  for (const { name, spec } of resources.bgpAdvertisements)
    for (const [index, peer] of (spec.peers ?? []).entries())
      if (!peers.has(peer)) {
        const text = `there is no BGPPeer ${peer}`
        yield { object: { kind: "BGPAdvertisement", name }, field: `peers[${index}]`, text }
      }
}

function* findUnadvertisedPools(resources: ConfigResources): Iterable<ConfigurationWarning> {
  const advertisements = listAdvertisements(resources)
  for (const { name, labels } of resources.pools) {
    const isAdvertised = advertisements.some(
      ({ spec }) =>
        selectsAllPools(spec) ||
        (spec.ipAddressPools ?? []).includes(name) ||
        matchesAnySelector(spec.ipAddressPoolSelectors ?? [], labels),
    )
    if (!isAdvertised) {
      const text = "no advertisement selects this pool, so its addresses are assigned but not reachable"
      yield { object: { kind: "IPAddressPool", name }, field: "", text }
    }
  }
}

function* findIdleAdvertisements(resources: ConfigResources): Iterable<ConfigurationWarning> {
  if (resources.peers.length > 0) return
  for (const { name } of resources.bgpAdvertisements)
    yield {
      object: { kind: "BGPAdvertisement", name },
      field: "",
      text: "this advertisement has no effect because there is no BGPPeer",
    }
}

function* findSourceMismatches(
  resources: ConfigResources,
  sources: readonly SourceObject[],
): Iterable<ConfigurationWarning> {
  for (const { name, labels } of resources.pools) {
    const hasSource = sources.some((source) => source.name === name)
    if (hasSource === (labels[sourceLabel] === name)) continue
    const text = hasSource
      ? `the AddressSource ${name} has no effect, because this pool lacks the label ${sourceLabel}=${name}`
      : `there is no AddressSource ${name}, so nothing renews this pool's leases or follows its prefix`
    yield { object: { kind: "IPAddressPool", name }, field: "metadata.labels", text }
  }
}

/** Warns about annotations that have Troupe's prefix but that Troupe does not support on this kind. */
function* findUnknownAnnotations(
  kind: ConfigurationKind,
  all: readonly ParsedResource<unknown>[],
): Iterable<ConfigurationWarning> {
  const known = Object.keys(troupeAnnotations[kind] ?? {})
  for (const { name, annotations = {} } of all)
    for (const annotation of Object.keys(annotations)) {
      if (known.includes(annotation)) continue
      const list = known.length === 0 ? "" : `. Available: ${known.join(", ")}`
      const text = `${kind} does not support the annotation ${annotation}${list}`
      yield { object: { kind, name }, field: "metadata.annotations", text }
    }
}
