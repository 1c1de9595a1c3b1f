import { poolAnnotation } from "./request.ts"

/*
 * An operator that owns a Service may remove the annotation that names its pool at every change. Restoring it would never end. So the
 * controller gives up after three removals in ten minutes, unless the Service requests a pool.
 */

const maxRemovals = 3
const windowMs = 600_000

/** What the controller last put into a Service's annotation `poolAnnotation`, and when somebody removed or overwrote that. */
export interface Removals {
  readonly uid: string
  readonly pool: string
  readonly timesMs: readonly number[]
}

/** Returns true if the controller leaves the annotation alone until the Service's pool changes. */
export const isAbandoned = ({ timesMs }: Removals): boolean => timesMs.length >= maxRemovals

export const addRemoval = (removals: Removals, nowMs: number): Removals =>
  isAbandoned(removals)
    ? removals
    : { ...removals, timesMs: [...removals.timesMs.filter((atMs) => nowMs - atMs < windowMs), nowMs] }

export const abandonedEvent = {
  type: "Normal",
  reason: "AnnotationNotRestored",
  message: `Another program has removed the annotation ${poolAnnotation} ${maxRemovals} times in ${windowMs / 60_000} minutes, so the controller no longer restores it until the Service's pool changes. The Service keeps its address.`,
} as const
