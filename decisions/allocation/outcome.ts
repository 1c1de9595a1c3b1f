import type { ServiceCondition, ServiceFacts } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { parseIp, type Ip } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import { conditionDiffers, conditionFor } from "./condition.ts"
import type { SharingTerms } from "./pool-allocator.ts"
import { type AllocationReason, describe } from "./reasons.ts"
import { deprecatedPrefix, poolAnnotation, sharingTermsOf } from "./request.ts"
import type { AllocationHints } from "./reservations.ts"

/** What should become of one Service. */
export interface ServiceOutcome extends Conclusion {
  /** Annotations that must change; undefined removes. */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** `troupe.dev/AddressAssigned` as it should be; undefined: there should be none. */
  readonly condition: ServiceCondition | undefined
  readonly events: readonly EventDraft[]
  /** Status, annotations or condition differ from the facts: worth a write, and worth its events. */
  readonly changed: boolean
}

export interface Conclusion {
  /**
   * assigned: the Service has its addresses. waiting: it should have some, and has none. not-wanted: it is no
   * LoadBalancer.
   */
  readonly state: "assigned" | "waiting" | "not-wanted"
  /** `status.loadBalancer.ingress` as it should be. */
  readonly ingress: readonly string[]
  /**
   * The pool of these addresses. Absent although there are addresses: nothing could be judged, and all stays as it is.
   */
  readonly pool?: string
  /** The Service may get more when another one releases an address or a port. */
  readonly waitingForRelease: boolean
}

export interface EventDraft {
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
}

export type AllocationVerdict = Verdict<ServiceOutcome, AllocationReason>

/** What one decision works with, and what it has found so far. */
export interface Course {
  readonly service: ServiceFacts
  readonly terms: SharingTerms
  readonly pools: ReadonlyMap<string, Pool>
  readonly hints: AllocationHints
  readonly because: AllocationReason[]
  readonly events: EventDraft[]
}

export const begin = (service: ServiceFacts, pools: ReadonlyMap<string, Pool>, hints: AllocationHints): Course => ({
  hints,
  service,
  terms: sharingTermsOf(service),
  pools,
  because: [],
  events: [],
})

export function warn(course: Course, reason: string, message: string): void {
  course.events.push({ type: "Warning", reason, message })
}

export function note(course: Course, reason: string, message: string): void {
  course.events.push({ type: "Normal", reason, message })
}

/** Adds a reason for each of these addresses that is also in use elsewhere. */
export function addKnownUses({ hints, because }: Course, addresses: readonly Ip[]): void {
  for (const address of addresses) {
    const use = hints.knownUses?.get(address)
    if (use !== undefined) because.push({ kind: "address-in-use", address, use })
  }
}

/** The addresses in the status, canonical; what is no address prints as Go prints a missing one. */
export const presentAddresses = ({ ingress }: ServiceFacts): readonly string[] =>
  ingress.filter(({ ip }) => ip !== "").map(({ ip }) => parseIp(ip) ?? "<nil>")

/** Compares addresses only, because the API server adds fields of its own to each entry. */
export function conclude({ service, pools, because, events }: Course, conclusion: Conclusion): AllocationVerdict {
  const { ingress, pool } = conclusion
  const untouched = pool === undefined && ingress.length > 0
  const present = presentAddresses(service)
  const moved = !untouched && (present.length !== ingress.length || present.some((ip, i) => ip !== ingress[i]))
  const annotations: Record<string, string | undefined> = {}
  if (!untouched && service.annotations[poolAnnotation] !== pool) annotations[poolAnnotation] = pool
  const condition = conditionFor(service, pools, because, conclusion)
  const changed =
    moved || Object.keys(annotations).length > 0 || conditionDiffers(service, condition, conclusion.waitingForRelease)
  return {
    decision: {
      ...conclusion,
      annotations,
      condition,
      changed,
      events: [...events, ...because.flatMap(warningFor), ...deprecations(service, changed)],
    },
    because,
  }
}

function warningFor(reason: AllocationReason): readonly EventDraft[] {
  if (reason.kind === "address-in-use") return [{ type: "Warning", reason: "AddressInUse", message: describe(reason) }]
  if (reason.kind !== "not-probed" || reason.cause !== "timed-out") return []
  return [{ type: "Warning", reason: "AddressNotProbed", message: describe(reason) }]
}

/**
 * Warns of old annotations, but only when something is written: otherwise each look at the Service would repeat the
 * warning.
 */
const deprecations = ({ annotations }: ServiceFacts, changed: boolean): readonly EventDraft[] =>
  Object.keys(changed ? annotations : {})
    .filter((key) => key.startsWith(deprecatedPrefix))
    .map((key) => ({
      type: "Warning",
      reason: "deprecatedAnnotation",
      message: `Service uses deprecated annotation ${key}`,
    }))
