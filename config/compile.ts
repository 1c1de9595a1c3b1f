import { isDeepStrictEqual } from "node:util"
import { compareText, lowerBound, memoize } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { err, ok, type Result } from "../common/result.ts"
import { parseBfdProfiles } from "./bfd-profiles.ts"
import { parseBgpAdvertisements } from "./bgp-advertisements.ts"
import { parseCommunityAliases } from "./communities.ts"
import type { BFDProfileSpec, ConfigResources, LabelSelector, ParsedResource } from "./objects.ts"
import { type ValidationError, type ConfigurationKind, listInvalidNames } from "./validation-error.ts"
import { withKeptBgp } from "./kept-bgp.ts"
import { withKeptLayer2 } from "./kept-layer2.ts"
import { parseL2Advertisements } from "./l2-advertisements.ts"
import { toFrrPeer } from "./frr-mode.ts"
import { type BgpMode, validateMode } from "./modes.ts"
import { validateEchoMode, validatePeerReferences, type PeerReferenceTargets } from "./peer-references.ts"
import { parsePeers } from "./peers.ts"
import { listBlocks, parsePools } from "./pools.ts"
import { validateTypes } from "./resources/check.ts"
import type { TypedSchema } from "./resources/schema.ts"
import { specSchemas } from "./resources/specs.ts"
import { matchesAnySelector, validateSelector } from "./selector.ts"
import type { ConfigSnapshot, Peer } from "./snapshot.ts"
import { bindToNode } from "./peer-sources.ts"

export interface CompileOptions {
  /**
   * The node that the configuration is for. BGPPeers and BGPAdvertisements that do not select it are omitted and not validated.
   */
  readonly nodeName?: string
  /** The installation's namespace, for error messages only. */
  readonly namespace?: string
  /** The BGP backend whose restrictions apply. Default `native`. */
  readonly mode?: BgpMode
}

/** Validates the custom resources, and returns the configuration or all errors. Never throws. */
export function compileConfiguration(
  resources: ConfigResources,
  options: CompileOptions = {},
): Result<ConfigSnapshot, readonly ValidationError[]> {
  const { errors, build } = readConfiguration(resources, options)
  return errors.length > 0 ? err(errors) : ok(build())
}

/** Returns the errors of `compileConfiguration`, without the cost of building the configuration. */
export const validateConfiguration = (
  resources: ConfigResources,
  options: CompileOptions,
): readonly ValidationError[] => readConfiguration(resources, options).errors

/** What a speaker has to leave out if it starts while the configuration is invalid: everything, or these BGP resources. */
export type Omissions = "all" | { readonly peers: readonly string[]; readonly advertisements: readonly string[] }

/** What a speaker makes of the custom resources, valid or not. */
export interface UsableConfiguration {
  /** Absent if an IPAddressPool or an L2Advertisement is invalid. A running speaker then keeps what it has. */
  readonly snapshot?: ConfigSnapshot
  readonly errors: readonly ValidationError[]
  /** The errors that a speaker runs all the same. Absent if there are none, or if there are others. */
  readonly tolerated?: readonly ValidationError[]
  /** What a restart would cost, including the deleted peers that only `lastValid` keeps. Absent if there are no errors. */
  readonly omissions?: Omissions
}

/**
 * Returns what a speaker runs. Layer 2 follows the pools and the L2Advertisements, so that a running speaker and a new one elect
 * the same node. Only a pool that moves to BGP waits. If a BGP resource is invalid, BGP stays as in `lastValid`. Without that,
 * only what needs the invalid resource is left out. Never throws.
 *
 * @param lastValid The speaker's last snapshot that had no errors.
 * @param running The snapshot that the speaker runs.
 */
export function compileUsable(
  resources: ConfigResources,
  options: CompileOptions,
  lastValid?: ConfigSnapshot,
  running = lastValid,
): UsableConfiguration {
  const usable = compileParts(resources, options, lastValid)
  if (usable.snapshot === undefined || running === undefined) return usable
  // All speakers must decide alike, also those that an invalid resource does not select.
  const snapshot = withKeptLayer2(usable.snapshot, running, () => {
    const { errors, build } = readConfiguration(resources, omitUndefined({ ...options, nodeName: undefined }))
    return errors.every(({ isTolerated }) => isTolerated) ? undefined : build()
  })
  return { ...usable, snapshot }
}

function compileParts(
  resources: ConfigResources,
  options: CompileOptions,
  lastValid?: ConfigSnapshot,
): UsableConfiguration {
  const { errors: all, isLayer2Valid, peerNames, build } = readConfiguration(resources, options)
  const errors = all.filter(({ isTolerated }) => !isTolerated)
  const tolerated = all.filter(({ isTolerated }) => isTolerated)
  if (errors.length === 0) return { snapshot: build(), errors, ...(tolerated.length > 0 && { tolerated }) }
  if (!isLayer2Valid) return { errors, omissions: "all" }

  const current = build()
  const advertisements = [...current.pools.values()].flatMap(({ bgpAdvertisements }) => bgpAdvertisements)
  const kept = new Set(lastValid?.peers.map(({ name }) => name))
  const omissions = {
    peers: [...peerNames.union(kept).difference(new Set(current.peers.map(({ name }) => name)))],
    advertisements: [...new Set(advertisements.flatMap(({ name, isInvalid }) => (isInvalid ? name : [])))].sort(),
  }
  return { snapshot: lastValid === undefined ? current : withKeptBgp(current, lastValid), errors, omissions }
}

interface ReadResult {
  readonly errors: readonly ValidationError[]
  readonly isLayer2Valid: boolean
  /** The BGPPeers that apply, valid or not. */
  readonly peerNames: ReadonlySet<string>
  /** Builds the snapshot of all that can be used. */
  readonly build: () => ConfigSnapshot
}

function readConfiguration(
  resources: ConfigResources,
  { nodeName, namespace = "metallb-system", mode = "native" }: CompileOptions,
): ReadResult {
  const errors: ValidationError[] = []
  const node = resources.nodes.find(({ name }) => name === nodeName)
  const selectForNode = <S extends { readonly nodeSelectors?: readonly LabelSelector[] }>(
    all: readonly ParsedResource<S>[],
  ) => (nodeName === undefined ? all : all.filter(({ spec }) => appliesToNode(spec.nodeSelectors ?? [], node?.labels)))
  const ownPeers = selectForNode(filterWellTyped("BGPPeer", resources.peers, errors))
  const advertisements = selectForNode(filterWellTyped("BGPAdvertisement", resources.bgpAdvertisements, errors))
  // An invalid advertisement stays, so that the routes that need it are not sent.
  addViolations("BGPAdvertisement", advertisements, errors)
  const filterValid = <Spec>(kind: ConfigurationKind, all: readonly ParsedResource<Spec>[]) => {
    addViolations(kind, all, errors)
    return filterWellTyped(
      kind,
      all.filter(({ violations }) => violations === undefined),
      errors,
    )
  }
  const sorted: ConfigResources = {
    ...resources,
    pools: filterValid("IPAddressPool", resources.pools),
    l2Advertisements: filterValid("L2Advertisement", resources.l2Advertisements),
    bgpAdvertisements: advertisements,
    peers: filterValid("BGPPeer", ownPeers),
    communities: filterValid("Community", resources.communities),
    bfdProfiles: filterValid("BFDProfile", resources.bfdProfiles ?? []),
  }

  // Keep the following checks in MetalLB's order, so that the first error is the one that MetalLB would report.
  const modeErrors = new Set(validateMode(mode, sorted))
  errors.push(...modeErrors)
  const profiles = parseBfdProfiles(sorted.bfdProfiles ?? [], errors)
  const peers = readPeersAndReferences(resources, sorted, profiles, namespace, errors)
  const aliases = parseCommunityAliases(sorted.communities, errors)
  const pools = parsePools(sorted.pools, resources.namespaces, errors)
  const l2 = parseL2Advertisements(sorted.l2Advertisements, pools, resources.nodes, errors)
  errors.push(...findDuplicates(sorted.bgpAdvertisements))
  const bgp = parseBgpAdvertisements(sorted.bgpAdvertisements, pools, aliases, resources.nodes, errors)

  const finished = [...pools.values()].map((pool) => ({
    ...pool,
    l2Advertisements: l2.get(pool.name) ?? [],
    bgpAdvertisements: bgp.get(pool.name) ?? [],
  }))
  // Only MetalLB's rules forbid this combination, and nothing is missing from it. So it leaves out no peer and no route.
  errors.push(...validateEchoMode(finished, sorted.peers, profiles))
  // A BGP backend objects to a pool only because of its BGPAdvertisements.
  const isLayer2Valid = !errors.some((error) => layer2Kinds.includes(error.object.kind) && !modeErrors.has(error))

  const isFrr = mode === "frr" || mode === "frr-k8s"
  const specs = new Map(isFrr ? sorted.peers.map(({ name, spec }) => [name, spec]) : [])
  const build = (): ConfigSnapshot => ({
    pools: new Map(
      finished.map(({ labels: _labels, entries, ...pool }) => [
        pool.name,
        { ...pool, blocks: listBlocks({ entries }) },
      ]),
    ),
    peers: (modeErrors.size === 0 ? peers : selectSupported(peers, mode, sorted)).map((peer) => {
      const spec = specs.get(peer.name)
      return bindToNode(spec === undefined ? peer : { ...peer, frr: toFrrPeer(spec, profiles) }, node)
    }),
  })
  return { errors, isLayer2Valid, peerNames: new Set(ownPeers.map(({ name }) => name)), build }
}

const layer2Kinds: readonly ConfigurationKind[] = ["IPAddressPool", "L2Advertisement"]

/**
 * Applies the backend's rules to the otherwise valid peers, one by one, so that a peer that is left out displaces no other. The
 * webhook misses only conflicts that a node's new label brings about, so peers without node selectors go first.
 */
function selectSupported(peers: readonly Peer[], mode: BgpMode, resources: ConfigResources): readonly Peer[] {
  const accepted = new Set<string>()
  for (const peer of peers.toSorted((a, b) => a.nodeSelectors.length - b.nodeSelectors.length)) {
    const tried = resources.peers.filter(({ name }) => name === peer.name || accepted.has(name))
    const errors = validateMode(mode, { ...resources, peers: tried }).filter(({ isTolerated }) => !isTolerated)
    if (listInvalidNames(errors, "BGPPeer").size === 0) accepted.add(peer.name)
  }
  return peers.filter(({ name }) => accepted.has(name))
}

/** Removes the resources that address allocation does not need, so that errors in them do not block the controller. */
export const omitSpeakerConfig = (resources: ConfigResources): ConfigResources => {
  const { passwordSecrets: _, bfdProfiles: __, ...rest } = resources
  return { ...rest, l2Advertisements: [], bgpAdvertisements: [], peers: [], communities: [] }
}

/**
 * Returns true if the node selectors match a node's labels. An invalid selector counts as a match, so that the resource is
 * validated and the error is reported.
 */
const appliesToNode = (
  selectors: readonly LabelSelector[],
  labels: Readonly<Record<string, string>> | undefined,
): boolean =>
  selectors.length === 0 ||
  selectors.some((selector) => validateSelector(selector) !== undefined) ||
  (labels !== undefined && matchesAnySelector(selectors, labels))

/**
 * Returns the resources whose spec fields have the right types, sorted by name. Value ranges are checked later, so that their
 * errors have MetalLB's wording.
 */
function filterWellTyped<Spec>(
  kind: ConfigurationKind,
  all: readonly ParsedResource<Spec>[],
  errors: ValidationError[],
): readonly ParsedResource<Spec>[] {
  return sortByName(all).flatMap((resource) => {
    const typed = checkTypes(specSchemas[kind])(resource)
    if (typed.ok) return [typed.value as ParsedResource<Spec>]
    for (const { path, message } of typed.error) errors.push(toSchemaError(kind, resource.name, path, message))
    return []
  })
}

/** An unchanged resource gives the same object, so that later steps can keep their results too. */
const checkTypes = memoize((schema: TypedSchema) =>
  memoize((resource: ParsedResource<unknown>) => {
    const spec = validateTypes(schema, resource.spec ?? {}, "spec")
    return spec.ok ? ok({ ...resource, spec: spec.value }) : spec
  }),
)

/** Adds the `violations` of stored resources. Each text names its object, because a ConfigurationState shows only the text. */
function addViolations(
  kind: ConfigurationKind,
  all: readonly ParsedResource<unknown>[],
  errors: ValidationError[],
): void {
  for (const { name, violations = [] } of sortByName(all))
    for (const { path, message } of violations)
      errors.push(toSchemaError(kind, name, path, `${message} in ${kind} ${name}`))
}

const toSchemaError = (kind: ConfigurationKind, name: string, path: string, text: string): ValidationError => ({
  object: { kind, name },
  field: path.replace(/^spec\.?/, ""),
  text,
})

/**
 * Returns the valid BGPPeers whose Secret and BFD profile can be used. Errors are grouped by peer. Errors about references to other
 * objects come last.
 */
function readPeersAndReferences(
  { bfdProfiles, passwordSecrets }: ConfigResources,
  { peers }: ConfigResources,
  profiles: ReadonlyMap<string, BFDProfileSpec>,
  namespace: string,
  errors: ValidationError[],
) {
  const found: ValidationError[] = []
  const read = parsePeers(peers, namespace, found, profiles, passwordSecrets)
  const targets: PeerReferenceTargets = omitUndefined({
    namespace,
    secrets: passwordSecrets,
    profiles: bfdProfiles && new Set(bfdProfiles.map(({ name }) => name)),
  })
  const references = peers.flatMap((peer) => validatePeerReferences(peer, targets))
  errors.push(...[...found, ...references].toSorted((a, b) => compareText(a.object.name, b.object.name)))

  const dangling = listInvalidNames(references, "BGPPeer")
  // The error of an invalid profile names only the profile.
  const needsBfd = new Set(peers.flatMap(({ name, spec }) => (bfdProfiles && spec.bfdProfile ? name : [])))
  return read.filter(({ name, bfd }) => !dangling.has(name) && (bfd !== undefined || !needsBfd.has(name)))
}

function* findDuplicates(advertisements: ConfigResources["bgpAdvertisements"]): Iterable<ValidationError> {
  const names = advertisements.map(({ name }) => name)
  // They are sorted by name.
  for (const [j, later] of advertisements.entries())
    for (let i = lowerBound(names, later.name); i < j; i++) {
      if (!isDeepStrictEqual(later, advertisements[i])) continue
      const text = `duplicate definition of bgpadvertisements. advertisement ${i + 1} and ${j + 1} are equal`
      yield { object: { kind: "BGPAdvertisement", name: later.name }, text }
    }
}

const sortByName = <T extends { readonly name: string }>(all: readonly T[]): T[] =>
  all.toSorted((a, b) => compareText(a.name, b.name))
