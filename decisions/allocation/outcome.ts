import type { ServiceCondition, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { parseIp, type Ip } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import { addressConditionType, needsConditionWrite, buildAddressCondition } from "./condition.ts"
import { buildEvents, type PendingEvent } from "./events.ts"
import { formatNote, noteAnnotation } from "./note.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import { type AllocationReason } from "./reasons.ts"
import { getRequestedPool, getRequestedPools, isPoolRequestMet, poolAnnotation } from "./request.ts"
import type { AddressesInUse } from "./addresses-in-use.ts"
import type { OwnClaim } from "./claim.ts"

/** The result of an allocation decision for one Service. */
export interface AllocationOutcome extends AllocationResult {
  /** Annotations to set, or to remove if undefined. */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** The desired `AddressAssigned` condition. Undefined removes it. */
  readonly condition: ServiceCondition | undefined
  readonly events: readonly PendingEvent[]
  /** True if the Service must be requeued when another Service releases an address or port, or a claim begins or ends. */
  readonly isWaitingForRelease: boolean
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
}

/** The result of allocating addresses to a Service, together with the reasons for it. */
export type AllocationVerdict = Verdict<AllocationOutcome, AllocationReason>

/** Extra inputs for choosing a Service's addresses, such as its former addresses and known address conflicts. */
export interface AllocationHints {
  /** The claims of the Service with this namespace and name, newest first. The pools know the reserved ones. */
  readonly claims?: readonly OwnClaim[]
  /** Set for a restored Service while a restore is running that has no records: until when, in Unix milliseconds. */
  readonly restoreEndMs?: number
  /** An address that Troupe has just chosen for the Service, and that a speaker holds back because another host has it. */
  readonly takenChoice?: Ip
  /** The Services that keep their addresses while they wait for this one's. */
  readonly waiters?: ReadonlySet<ServiceKey>
  /** The Services that have given up an address that this one has a claim on, but still show it. */
  readonly leaving?: readonly ServiceKey[]
  /** Set while the Service may keep addresses that it can no longer share. */
  readonly mayAwaitSharers?: true
  /** Set if the Service has an address that is reserved for another, which the records show does not share it. */
  readonly isUnshared?: true
  /** Set if the Service's addresses are to be noted in its annotation (`note.ts`). */
  readonly isNoted?: true
  /** The pool that is no longer written into the Service's annotation (`removals.ts`). */
  readonly abandonedPool?: string
  /** The Service's previous, current or requested addresses that are also used by something else, such as a node. */
  readonly knownUses?: AddressesInUse
}

/** The inputs for allocating addresses to one Service, with the reasons collected so far. */
export interface DecisionContext {
  readonly service: ParsedService
  readonly terms: SharingConstraints
  readonly pools: ReadonlyMap<string, Pool>
  readonly hints: AllocationHints
  readonly reasons: AllocationReason[]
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
  const { service, pools, reasons } = context
  const isWaitingForRelease = reasons.some(isTransient)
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
  // For a restored Service, it also names the pool to wait for.
  const claim = result.state === "waiting" && ingress.length === 0 ? context.hints.claims?.[0]?.kind : undefined
  const isProof = isRenamed || claim === "noted" || (claim === "awaited" && isPoolRequestMet(service))
  const isAbandoned = pool !== undefined && pool === context.hints.abandonedPool
  if (!isUntouched && !isProof && !isAbandoned && service.annotations[poolAnnotation] !== pool)
    annotations[poolAnnotation] = pool
  const condition = buildAddressCondition(service, pools, reasons, result)
  const hasChanged =
    hasMoved || Object.keys(annotations).length > 0 || needsConditionWrite(service, condition, isWaitingForRelease)
  // The Service's owner may remove the note, and would then do so without end.
  const isNewlyPending = ingress.length === 0 && service.conditions?.[addressConditionType] === undefined
  const note = chooseNote(context, result)
  if (hasChanged && (hasMoved || isNewlyPending) && note !== service.annotations[noteAnnotation])
    annotations[noteAnnotation] = note
  const events = buildEvents(service, reasons, hasChanged)
  return { decision: { ...result, isWaitingForRelease, annotations, condition, hasChanged, events }, reasons }
}

const transientRefusals: readonly string[] = [
  "sharing-conflict",
  "port-in-use",
  "pool-exhausted",
  "none-available",
  "address-of-router",
  "address-excluded",
  "address-claimed",
  "pool-awaited",
  "restore-running",
]

export const isTransient = (reason: AllocationReason): boolean =>
  reason.kind === "not-assigned"
    ? transientRefusals.includes(reason.refusal.kind)
    : ["claim-unmet", "sharers-awaited", "reserved-for-other", "additional-refused", "family-not-added"].includes(
        reason.kind,
      )

export const awaitsSharers = ({ reasons }: AllocationVerdict): boolean =>
  reasons.some(({ kind }) => kind === "sharers-awaited")

function chooseNote({ service, hints }: DecisionContext, { state, ingress }: AllocationResult): string | undefined {
  if (state === "not-wanted") return undefined
  const isRestored = ingress.length === 0 && hints.claims?.[0]?.kind === "noted"
  return !hints.isNoted || isRestored ? service.annotations[noteAnnotation] : formatNote(service, ingress)
}
