import { isDeepStrictEqual } from "node:util"
import type { WriteOutcome } from "../../config/cluster-api.ts"
import type { ParsedService } from "../../config/objects.ts"
import { barrierConditionType, hasBarrier } from "./barrier.ts"
import { type DesiredServiceStatus, getIngressIps, type PendingWrite } from "./pending-write.ts"

/** What the status writer knows about one Service, from its first write until the watch shows its last one. */
export interface WriteEntry extends PendingWrite {
  /**
   * The `resourceVersion` that the Service must still have for the write to succeed. It comes from the watch, or from the
   * writer's last write if that is newer.
   */
  readonly resourceVersion: string
  /** The addresses that the Service shows at `resourceVersion`, and whether it has the barrier condition there. */
  readonly shown: readonly string[]
  readonly showsBarrier: boolean
  /** The phase of the Service's status write. After a failure it is `delayed` until the back-off ends or the Service changes. */
  readonly phase: "ready" | "in-flight" | "delayed" | "written"
  /** The newest desired status that arrived while a write was running. It is written next. */
  readonly next?: { readonly service: ParsedService; readonly desired: DesiredServiceStatus }
  /** True if the Service needs no further status write after the one that is in flight. */
  readonly isSettled: boolean
  readonly failures: number
}

/** What the writer does for a Service when a write has ended. */
type AfterWrite =
  /** The Service is gone, or needs no further write. */
  | { readonly kind: "forget" }
  /** The watch will confirm the write. */
  | { readonly kind: "wait"; readonly entry: WriteEntry }
  /** Another status is due at once. */
  | { readonly kind: "write"; readonly entry: WriteEntry }
  /** The write is repeated after a back-off. */
  | { readonly kind: "retry"; readonly entry: WriteEntry }

/** Decides what follows the write that `entry` had in flight. */
export function decideAfterWrite(entry: WriteEntry, outcome: WriteOutcome): AfterWrite {
  const after = recordOutcome(entry, outcome)
  if (entry.next !== undefined) {
    const { service, desired } = entry.next
    const queued = service.uid === entry.uid ? updateEntry(after, service, desired) : createEntry(service, desired)
    // A write to the version of the Service that has just failed would probably fail too.
    const mustBackOff = outcome.kind !== "written" && queued.basedOn.includes(entry.resourceVersion)
    return mustBackOff ? { kind: "retry", entry: { ...queued, phase: "delayed" } } : { kind: "write", entry: queued }
  }
  if (outcome.kind === "gone" || entry.isSettled) return { kind: "forget" }
  if (outcome.kind !== "written") return { kind: "retry", entry: after }
  // Only the barrier has been written so far.
  if (isBarrierDue(entry)) return { kind: "write", entry: continueEntry(after, entry.desired) }
  return { kind: "wait", entry: after }
}

function recordOutcome(entry: WriteEntry, outcome: WriteOutcome): WriteEntry {
  if (outcome.kind !== "written") return { ...entry, phase: "delayed", failures: entry.failures + 1 }
  const showsBarrier = isBarrierWrite(entry)
  const shown = showsBarrier ? entry.shown : entry.desired.ingress
  const { resourceVersion } = outcome
  return { ...entry, phase: "written", isWritten: true, resourceVersion, shown, showsBarrier, failures: 0 }
}

export const createEntry = (service: ParsedService, desired: DesiredServiceStatus): WriteEntry => ({
  uid: service.uid,
  desired,
  resourceVersion: service.resourceVersion,
  basedOn: [service.resourceVersion],
  shown: getIngressIps(service),
  showsBarrier: hasBarrier(service),
  baseIngresses: [getIngressIps(service)],
  isWritten: false,
  phase: "ready",
  isSettled: false,
  failures: 0,
})

/** Returns the entry that writes `desired`, which was decided on `service`. */
export const updateEntry = (entry: WriteEntry, service: ParsedService, desired: DesiredServiceStatus): WriteEntry =>
  entry.basedOn.includes(service.resourceVersion) ? continueEntry(entry, desired) : createEntry(service, desired)

/** Returns the entry that writes `desired` on top of the writer's last write, which the watch may not show yet. */
function continueEntry(entry: WriteEntry, desired: DesiredServiceStatus): WriteEntry {
  const basedOn = [...new Set([...entry.basedOn, entry.resourceVersion])]
  const baseIngresses = listPossibleIngresses(entry)
  return { ...withoutNext(entry), desired, basedOn, baseIngresses, isWritten: false, phase: "ready", isSettled: false }
}

/** Returns a Service's newest pending status write. That write may still be queued behind an earlier one. */
export function getLatestPendingWrite(entry: WriteEntry | undefined): PendingWrite | undefined {
  if (entry?.next === undefined) return entry
  const { service, desired } = entry.next
  if (service.uid !== entry.uid) return createEntry(service, desired)
  const basedOn = [...new Set([...entry.basedOn, service.resourceVersion])]
  return { uid: entry.uid, desired, isWritten: false, basedOn, baseIngresses: listPossibleIngresses(entry) }
}

/**
 * Lists the possible current values of a Service's `status.loadBalancer.ingress`. Even a write that returned an error
 * may have been applied.
 */
export const listPossibleIngresses = ({ baseIngresses, desired }: WriteEntry) =>
  baseIngresses.some((base) => isDeepStrictEqual(base, desired.ingress))
    ? baseIngresses
    : [...baseIngresses, desired.ingress]

/**
 * Returns true if the barrier condition must be written first. That is so before a Service's addresses change. It is also so if a
 * change was taken back, because a write that changes nothing would not void the earlier one.
 */
export const isBarrierDue = ({ shown, showsBarrier, desired, baseIngresses }: WriteEntry): boolean =>
  !showsBarrier && (isDeepStrictEqual(shown, desired.ingress) ? baseIngresses.length > 1 : shown.length > 0)

/** Returns true if the entry's write sets the barrier condition, and leaves the addresses as they are. */
export const isBarrierWrite = (entry: WriteEntry): boolean =>
  isBarrierDue(entry) || entry.desired.conditions[barrierConditionType] !== undefined

export const withoutNext = ({ next: _next, ...entry }: WriteEntry): WriteEntry => entry
