import type { ServiceCondition, ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { parseIp, type Ip } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import { addressConditionType, needsConditionWrite, buildAddressCondition } from "./condition.ts"
import { formatNote, noteAnnotation } from "./note.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import { type AllocationReason, describeAllocationReason } from "./reasons.ts"
import {
  getRequestedPool,
  getRequestedPools,
  isPoolRequestMet,
  legacyAnnotationPrefix,
  poolAnnotation,
} from "./request.ts"
import type { AddressesInUse } from "./addresses-in-use.ts"
import type { OwnClaim } from "./claim.ts"

/** The result of an allocation decision for one Service. */
export interface AllocationOutcome extends AllocationResult {
  /** Annotations to set, or to remove if undefined. */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** The desired `AddressAssigned` condition. Undefined removes it. */
  readonly condition: ServiceCondition | undefined
  readonly events: readonly PendingEvent[]
  /** True if the Service must be updated. Events are sent only in this case. */
  readonly hasChanged: boolean
}

/** The addresses that a Service should have. */
export interface AllocationResult {
  /**
   * The allocation state of the Service. `assigned`: the Service has its addresses. `waiting`: its request is not met.
   * `not-wanted`: it is not a LoadBalancer.
   */
  readonly state: "assigned" | "waiting" | "not-wanted"
  /** The desired `status.loadBalancer.ingress`. */
  readonly ingress: readonly string[]
  /**
   * The name of the main addresses' pool, or `a,b` if a dual-stack Service uses two pools. Absent if the Service gets no
   * address, or if the IP families of its cluster IPs are unknown.
   */
  readonly pool?: string
  /** True if the Service must be requeued when another Service releases an address or port. */
  readonly isWaitingForRelease: boolean
}

/** A Kubernetes Event that is yet to be sent for a Service. */
export interface PendingEvent {
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

/** The result of allocating addresses to a Service, together with the reasons for it. */
export type AllocationVerdict = Verdict<AllocationOutcome, AllocationReason>

/** Extra inputs for choosing a Service's addresses, such as its former addresses and known address conflicts. */
export interface AllocationHints {
  /** The claims of the Service with this namespace and name, strongest first. The pools know the reserved ones. */
  readonly claims?: readonly OwnClaim[]
  /** Set for a restored Service while a restore is running that has no records: until when, in Unix milliseconds. */
  readonly restoreEndMs?: number
  /** An address that Troupe has just chosen for the Service, and that a speaker holds back because another host has it. */
  readonly takenChoice?: Ip
  /** Set if the Service has an address that is reserved for another, which the records show does not share it. */
  readonly isUnshared?: true
  /** Set if the Service's addresses are to be noted in its annotation (`note.ts`). */
  readonly isNoted?: true
  /** The pool that is no longer written into the Service's annotation (`removals.ts`). */
  readonly abandonedPool?: string
  /** The Service's previous, current or requested addresses that are also used by something else, such as a node. */
  readonly knownUses?: AddressesInUse
}

/** The inputs for allocating addresses to one Service, with the explanations and Kubernetes Events collected so far. */
export interface DecisionContext {
  readonly service: ParsedService
  readonly terms: SharingConstraints
  readonly pools: ReadonlyMap<string, Pool>
  readonly hints: AllocationHints
  readonly reasons: AllocationReason[]
  readonly events: PendingEvent[]
}

/**
 * Queues a Warning Event for the Service.
 * To avoid repeats, Events are sent only if the reconcile updates the Service object.
 */
export function addWarningEvent(context: DecisionContext, reason: string, message: string): void {
  context.events.push({ type: "Warning", reason, message })
}

/**
 * Queues a Normal Event for the Service.
 * To avoid repeats, Events are sent only if the reconcile updates the Service object.
 */
export function addNormalEvent(context: DecisionContext, reason: string, message: string): void {
  context.events.push({ type: "Normal", reason, message })
}

/** Adds a warning to the allocation's `reasons` for each address that has another use, for example as a node's IP. */
export function addConflictWarnings({ hints, reasons }: DecisionContext, addresses: readonly Ip[]): void {
  for (const address of addresses) {
    const use = hints.knownUses?.get(address)
    if (use !== undefined) reasons.push({ kind: "address-in-use", address, use })
  }
}

/** Returns the addresses in the status in canonical form. An invalid one becomes `<nil>`, as in MetalLB's messages. */
export const getStatusAddresses = ({ ingress }: ParsedService): readonly string[] =>
  ingress.filter(({ ip }) => ip !== "").map(({ ip }) => parseIp(ip) ?? "<nil>")

/** Builds the final allocation decision for a Service: its addresses, annotations, status condition and Events. */
export function buildVerdict(context: DecisionContext, result: AllocationResult): AllocationVerdict {
  const { service, pools, reasons, events } = context
  const { ingress, pool } = result
  const isUntouched = pool === undefined && ingress.length > 0
  const present = getStatusAddresses(service)
  // Compare only the IPs in `status.loadBalancer.ingress`, because the API server adds other fields there.
  const hasMoved = !isUntouched && (present.length !== ingress.length || present.some((ip, i) => ip !== ingress[i]))
  const annotations: Record<string, string | undefined> = {}
  // The annotation is the proof that a request for a pool was met before that pool was renamed or split.
  const isRenamed =
    isPoolRequestMet(service) && pool?.split(",").some((name) => !getRequestedPools(service).includes(name))
  if (isRenamed && pool !== undefined && result.state === "assigned")
    reasons.push({ kind: "pool-renamed", requested: getRequestedPool(service), pool })
  const isRestoring = result.state === "waiting" && context.hints.claims?.[0]?.waitsUntilMs !== undefined
  const isProof = isRenamed || (isRestoring && isPoolRequestMet(service))
  const isAbandoned = pool !== undefined && pool === context.hints.abandonedPool
  if (!isUntouched && !isProof && !isAbandoned && service.annotations[poolAnnotation] !== pool)
    annotations[poolAnnotation] = pool
  const condition = buildAddressCondition(service, pools, reasons, result)
  const hasChanged =
    hasMoved ||
    Object.keys(annotations).length > 0 ||
    needsConditionWrite(service, condition, result.isWaitingForRelease)
  // The Service's owner may remove the note, and would then do so without end.
  const isNewlyPending = ingress.length === 0 && service.conditions?.[addressConditionType] === undefined
  const note = chooseNote(context, result)
  if (hasChanged && (hasMoved || isNewlyPending) && note !== service.annotations[noteAnnotation])
    annotations[noteAnnotation] = note
  // Warn about deprecated annotations only when the Service is updated. Otherwise every reconcile would repeat the warnings.
  const deprecations = hasChanged ? buildDeprecationEvents(service) : []
  return {
    decision: {
      ...result,
      annotations,
      condition,
      hasChanged,
      events: [...events, ...reasons.flatMap(toWarningEvents), ...deprecations],
    },
    reasons,
  }
}

function chooseNote({ service, hints }: DecisionContext, { state, ingress }: AllocationResult): string | undefined {
  if (state === "not-wanted") return undefined
  const isRestored = ingress.length === 0 && hints.claims?.[0]?.kind === "noted"
  return !hints.isNoted || isRestored ? service.annotations[noteAnnotation] : formatNote(service, ingress)
}

function toWarningEvents(reason: AllocationReason): readonly PendingEvent[] {
  if (reason.kind === "reserved-for-other")
    return [{ type: "Warning", reason: "AddressReserved", message: describeAllocationReason(reason) }]
  if (reason.kind === "additional-refused")
    return [{ type: "Warning", reason: "AdditionalIPRefused", message: describeAllocationReason(reason) }]
  if (reason.kind === "pool-renamed")
    return [{ type: "Warning", reason: "PoolRenamed", message: describeAllocationReason(reason) }]
  if (reason.kind === "address-in-use")
    return [{ type: "Warning", reason: "AddressInUse", message: describeAllocationReason(reason) }]
  if (reason.kind === "renumbered" && !reason.isKept)
    return [{ type: "Warning", reason: "HostPartChanged", message: describeAllocationReason(reason) }]
  return []
}

/** MetalLB had four annotations with the old prefix, but a tenant can invent thousands. */
const maxDeprecations = 8

const buildDeprecationEvents = ({ annotations }: ParsedService): readonly PendingEvent[] =>
  Object.keys(annotations)
    .filter((key) => key.startsWith(legacyAnnotationPrefix))
    .slice(0, maxDeprecations)
    .map((key) => ({
      type: "Warning",
      reason: "deprecatedAnnotation",
      message: `Service uses deprecated annotation ${key}`,
    }))
