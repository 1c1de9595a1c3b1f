import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceCondition, ServiceFacts } from "../../config/facts.ts"
import { addressAssignedConditionType, needsConditionWrite } from "./condition.ts"
import type { AllocationOutcome } from "./outcome.ts"
import { poolAnnotation } from "./request.ts"

/** A status write that the watch does not show yet. Decisions treat the Service as if the write had been applied. */
export interface PendingWrite {
  readonly uid: string
  readonly desired: DesiredServiceStatus
  /** True once the API server has accepted the write. */
  readonly isWritten: boolean
  /** Resource versions known to precede the write. */
  readonly basedOn: readonly string[]
  /** Statuses that the watch may still show: the one before the decision, and those of earlier writes. */
  readonly baseIngresses: readonly (readonly string[])[]
}

/** Returns the unvalidated addresses in the status, without hostname entries. */
export const getIngressIps = ({ ingress }: ServiceFacts): readonly string[] =>
  ingress.map(({ ip }) => ip).filter((ip) => ip !== "")

/**
 * Returns true if `facts` precede the write. After a successful write, any unknown resource version is newer. Before
 * that, a new version with the old status means that another field was changed.
 */
export function isWritePending(pendingWrite: PendingWrite, facts: ServiceFacts): boolean {
  if (pendingWrite.uid !== facts.uid) return false
  if (pendingWrite.basedOn.includes(facts.resourceVersion)) return true
  return (
    !pendingWrite.isWritten && pendingWrite.baseIngresses.some((base) => isDeepStrictEqual(getIngressIps(facts), base))
  )
}

/** Returns the Service as it will be after the write. */
export function applyPendingWrite(facts: ServiceFacts, { desired }: Pick<PendingWrite, "desired">): ServiceFacts {
  const conditions = omitUndefined<Record<string, ServiceCondition>>({ ...facts.conditions, ...desired.conditions })
  return omitUndefined({
    ...facts,
    conditions: Object.keys(conditions).length > 0 ? conditions : undefined,
    ingress: desired.ingress.map((ip) => ({ ip })),
    annotations: omitUndefined<Record<string, string>>({ ...facts.annotations, ...desired.annotations }),
  })
}

/** Returns true if the resource version of `facts` is known to precede the write. */
export const predatesWrite = (pendingWrite: PendingWrite | undefined, facts: ServiceFacts): boolean =>
  pendingWrite?.basedOn.includes(facts.resourceVersion) === true

/**
 * Returns the status to write for an outcome, or undefined if the Service already has it. `effective` is the Service
 * after its pending write, and `isStale` is true if `facts` precede that write.
 */
export function buildDesiredStatus(
  facts: ServiceFacts,
  effective: ServiceFacts,
  outcome: AllocationOutcome,
  isStale: boolean,
): DesiredServiceStatus | undefined {
  const hasDecidedPool = Object.hasOwn(outcome.annotations, poolAnnotation)
  const pool = hasDecidedPool ? outcome.annotations[poolAnnotation] : effective.annotations[poolAnnotation]
  const { ingress, condition, isWaitingForRelease } = outcome
  const isUnchanged =
    pool === facts.annotations[poolAnnotation] &&
    isDeepStrictEqual(getIngressIps(facts), ingress) &&
    !needsConditionWrite(facts, condition, isWaitingForRelease)
  if (isUnchanged && !isStale) return undefined
  return { ingress, annotations: { [poolAnnotation]: pool }, conditions: { [addressAssignedConditionType]: condition } }
}

/** The desired status and annotations of a Service. See `ServiceStatusWrite` for the fields. */
export interface DesiredServiceStatus {
  readonly ingress: readonly string[]
  readonly annotations: Readonly<Record<string, string | undefined>>
  readonly conditions: Readonly<Record<string, ServiceCondition | undefined>>
}
