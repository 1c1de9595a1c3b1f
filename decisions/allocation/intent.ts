import type { ServiceCondition, ServiceFacts } from "../../config/facts.ts"
import { addressAssigned, conditionDiffers } from "./condition.ts"
import type { ServiceOutcome } from "./outcome.ts"
import { poolAnnotation } from "./request.ts"

/**
 * A write that was decided, but that the watch does not show yet. Until then the Service is treated as if it had been
 * written.
 */
export interface Intent {
  readonly uid: string
  readonly want: Want
  /** The API server has accepted the write. Only the watch is late. */
  readonly written: boolean
  /** Resource versions of facts older than the intent. */
  readonly basedOn: readonly string[]
  /**
   * The statuses that the Service may still show: the one that the decision was based on, and those of earlier writes.
   */
  readonly baseIngresses: readonly (readonly string[])[]
}

export const ingressOf = ({ ingress }: ServiceFacts): readonly string[] =>
  ingress.map(({ ip }) => ip).filter((ip) => ip !== "")

const same = (a: readonly string[], b: readonly string[]) => a.length === b.length && a.every((ip, i) => ip === b[i])

/**
 * Whether the facts are older than the write. After a successful write, facts with an unknown resource version are
 * younger. Before that, the write may still be on its way as long as the status is one from before it: then somebody
 * changed another field.
 */
export function isOutstanding(intent: Intent, facts: ServiceFacts): boolean {
  if (intent.uid !== facts.uid) return false
  if (intent.basedOn.includes(facts.resourceVersion)) return true
  return !intent.written && intent.baseIngresses.some((base) => same(ingressOf(facts), base))
}

/** The Service as it will be after the write. */
export function withIntent(facts: ServiceFacts, { want }: Pick<Intent, "want">): ServiceFacts {
  const { conditions: present, ...others } = facts
  const annotations = Object.entries({ ...facts.annotations, ...want.annotations })
  const conditions = Object.entries({ ...present, ...want.conditions })
  const kept = conditions.flatMap(([k, v]) => (v === undefined ? [] : [[k, v] as const]))
  return {
    ...others,
    ...(kept.length > 0 && { conditions: Object.fromEntries(kept) }),
    ingress: want.ingress.map((ip) => ({ ip })),
    annotations: Object.fromEntries(annotations.flatMap(([k, v]) => (v === undefined ? [] : [[k, v]]))),
  }
}

/** The facts were read before the write reached the API server, so they do not show what is there now. */
export const isStale = (intent: Intent | undefined, facts: ServiceFacts): boolean =>
  intent?.basedOn.includes(facts.resourceVersion) === true

/** The write that brings the Service to the decided state. Undefined: the Service has that state already. */
export function wantFrom(
  facts: ServiceFacts,
  seen: ServiceFacts,
  outcome: ServiceOutcome,
  stale: boolean,
): Want | undefined {
  const decided = Object.hasOwn(outcome.annotations, poolAnnotation)
  const pool = decided ? outcome.annotations[poolAnnotation] : seen.annotations[poolAnnotation]
  const { ingress, condition, waitingForRelease } = outcome
  const unchanged =
    pool === facts.annotations[poolAnnotation] &&
    same(ingressOf(facts), ingress) &&
    !conditionDiffers(facts, condition, waitingForRelease)
  if (unchanged && !stale) return undefined
  return { ingress, annotations: { [poolAnnotation]: pool }, conditions: { [addressAssigned]: condition } }
}

/** As in `ServiceStatusWrite`. */
export interface Want {
  readonly ingress: readonly string[]
  readonly annotations: Readonly<Record<string, string | undefined>>
  readonly conditions: Readonly<Record<string, ServiceCondition | undefined>>
}
