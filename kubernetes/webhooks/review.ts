import { validateConfiguration } from "../../config/compile.ts"
import type { BGPAdvertisementSpec, BGPPeerSpec, ConfigResources, ParsedResource } from "../../config/objects.ts"
import type { ConfigurationKind, ValidationError } from "../../config/validation-error.ts"
import { type BgpMode, findModeWarnings } from "../../config/modes.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type AddressHolder,
  affectsServices,
  checkReservations,
  type PoolEdit,
  warnOfEdit,
  warnOfEnded,
} from "./pool-edit.ts"
import type { Operation } from "./rules.ts"

/** A create, update or delete that the admission webhook must validate. The object has already passed schema validation. */
export interface ReviewRequest {
  readonly kind: ConfigurationKind
  readonly operation: Operation
  readonly namespace: string
  /** The object to write or, for DELETE, the existing object. */
  readonly object: ParsedResource
  /** The object that an UPDATE replaces. */
  readonly previous?: ParsedResource
}

/** What the webhook can list. The Services only add warnings, so they are absent if they cannot be listed in time. */
export type ListedKind = NeededKind | "services"
export type ExistingObjects = Partial<ConfigResources> & { readonly services?: readonly AddressHolder[] }

export type ReviewResult =
  | { readonly decision: "allowed"; readonly warnings: readonly string[] }
  /** The request is denied. `text` has one error message per line. The first line is the error that MetalLB would report. */
  | { readonly decision: "denied"; readonly text: string }

/** A kind of resource, such as `pools`, whose existing objects the admission webhook may have to list to validate a request. */
export type NeededKind = Exclude<
  keyof ConfigResources,
  "bfdProfiles" | "passwordSecrets" | "namespaces" | "gateways" | "apiAddresses" | "ownApiAddress"
>

const allowed: ReviewResult = { decision: "allowed", warnings: [] }
const deny = (text: string): ReviewResult => ({ decision: "denied", text })
const maxErrorsShown = 10
const deprecated = "disable mp is deprecated and has no effect since it's the default behavior now"

type ListNames = readonly [NeededKind, ...NeededKind[]]

/** The resources that the webhook must fetch to validate an object of each kind. The object's own resource comes first. */
const listsByKind: Readonly<Record<Exclude<ConfigurationKind, "BFDProfile">, ListNames>> = {
  IPAddressPool: ["pools"],
  L2Advertisement: ["l2Advertisements", "pools"],
  BGPAdvertisement: ["bgpAdvertisements", "pools", "nodes"],
  Community: ["communities"],
  BGPPeer: ["peers", "nodes"],
}

/**
 * Allows or denies an admission request at once if the answer does not depend on other objects. Otherwise returns which resources
 * the caller must list and pass to `reviewAdmission`.
 */
export function prepareReview(
  { kind, operation, namespace }: Omit<ReviewRequest, "object">,
  installNamespace: string,
): { readonly review: ReviewResult } | { readonly needed: readonly NeededKind[] } {
  // Troupe ignores objects in other namespaces. Deny their creation, but still allow updating and deleting them.
  if (operation === "CREATE" && namespace !== installNamespace)
    return { review: deny(`resource must be created in ${installNamespace} namespace`) }
  if (kind === "BFDProfile") return operation === "DELETE" ? { needed: ["peers"] } : { review: allowed }
  return operation === "DELETE" ? { review: allowed } : { needed: listsByKind[kind] }
}

/** Returns true if the request changes a pool in a way that `reviewAdmission` warns of, given the Services. */
export const needsServices = (request: ReviewRequest, installNamespace: string): boolean =>
  request.kind === "IPAddressPool" && request.namespace === installNamespace && affectsServices(toPoolEdit(request))

/** The casts are safe, because the objects are IPAddressPools, and a spec lacks the fields of a wrong type. */
function toPoolEdit({ operation, object, previous }: ReviewRequest): PoolEdit {
  const [before, after] = operation === "DELETE" ? [object, undefined] : [previous, object]
  return { before: before?.violations ? undefined : before, after } as PoolEdit
}

/** Allows or denies an admission request by validating the whole configuration as it would be after the change. */
export function reviewAdmission(
  request: ReviewRequest,
  { services, ...existing }: ExistingObjects,
  installNamespace: string,
  mode: BgpMode = "native",
): ReviewResult {
  const { kind, operation, object } = request
  if (kind === "BFDProfile") {
    const user = existing.peers?.find(({ spec }) => operation === "DELETE" && spec.bfdProfile === object.name)
    return user ? deny(`failed to delete BFDProfile ${object.name}, used by BGPPeer ${user.name}`) : allowed
  }
  const edit = kind === "IPAddressPool" ? toPoolEdit(request) : undefined
  const moves = edit ? [...warnOfEdit(edit, services ?? []), ...warnOfEnded(edit)] : []
  if (operation === "DELETE") return { decision: "allowed", warnings: moves }

  const [own] = listsByKind[kind]
  const others = (existing[own] ?? []).filter(({ name }) => name !== object.name)
  const resources: ConfigResources = { ...emptyResources, ...existing, [own]: [...others, object] }
  const reservations = edit?.after && checkReservations({ ...edit, after: edit.after }, resources.pools.slice(0, -1))
  const errors = [
    ...findAdmissionErrors({ kind, name: object.name }, resources, installNamespace, mode).map(({ text }) => text),
    ...(reservations?.errors ?? []),
  ]
  if (errors.length > 0) {
    const texts = errors.slice(0, maxErrorsShown)
    const more = errors.length - texts.length
    return deny([...texts, ...(more > 0 ? [`… and ${more} more`] : [])].join("\n"))
  }
  const isDeprecated = kind === "BGPPeer" && operation === "CREATE" && object.spec["disableMP"] === true
  const notes = findModeWarnings(mode, resources).filter(
    (note) => note.object.kind === kind && [note.object.name, note.other].includes(object.name),
  )
  return {
    decision: "allowed",
    warnings: [
      ...(isDeprecated ? [deprecated] : []),
      ...notes.map(({ text }) => text),
      ...moves,
      ...(reservations?.warnings ?? []),
    ],
  }
}

/**
 * Returns the errors that deny the write of the object `written`. `resources` has the kinds that `prepareReview` names, as they would
 * be after the write. Another object whose error is tolerated keeps working, so it must not block this one.
 */
export const findAdmissionErrors = (
  written: ValidationError["object"],
  resources: Partial<ConfigResources>,
  namespace: string,
  mode: BgpMode,
): readonly ValidationError[] =>
  validateConfiguration(withoutForwardReferences({ ...emptyResources, ...resources }), { namespace, mode }).filter(
    ({ isTolerated, object }) => !isTolerated || (object.kind === written.kind && object.name === written.name),
  )

const emptyResources: ConfigResources = {
  pools: [],
  l2Advertisements: [],
  bgpAdvertisements: [],
  peers: [],
  communities: [],
  nodes: [],
  namespaces: [],
}

/**
 * Returns the configuration without its references to BFD profiles, Secrets and community aliases. The webhook does not check
 * these references, because the user may create the referenced objects later.
 */
function withoutForwardReferences(resources: ConfigResources): ConfigResources {
  return {
    ...resources,
    peers: resources.peers.map((peer): ParsedResource<BGPPeerSpec> => {
      const { bfdProfile: _, passwordSecret: __, ...spec } = peer.spec
      return { ...peer, spec }
    }),
    bgpAdvertisements: resources.bgpAdvertisements.map((advertisement): ParsedResource<BGPAdvertisementSpec> => {
      const communities = advertisement.spec.communities?.filter((text) => text.includes(":"))
      return { ...advertisement, spec: omitUndefined({ ...advertisement.spec, communities }) }
    }),
  }
}
