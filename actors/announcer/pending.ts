import type { ServiceKey } from "../../config/facts.ts"
import { type WorkMeter, createWorkMeter } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The announcer's work queues. Changed in place. */
export interface PendingDecisions {
  /** Services to decide again. */
  readonly due: Set<ServiceKey>
  /** True while an `evaluate-due` message is in the mailbox. */
  isEvaluating: boolean
  /** Addresses whose Services changed, so that their `SharedAddress` may be out of date. */
  readonly sharing: Set<Ip>
  /** The keys to compute again for the layer 2 thread, for `../peers` and for `../reports`. */
  readonly addresses: Set<Ip>
  readonly prefixes: Set<string>
  readonly reports: Set<ServiceKey>
  /**
   * Services without a first decision. They block publishing: a table without them would remove addresses that the
   * previous announcer had published.
   */
  readonly undecided: Set<ServiceKey>
  /** True if an input of the desired states changed since the last flush. */
  isDirty: boolean
  /** True while a `flushPublications` message is in the mailbox. */
  isFlushScheduled: boolean
  /** The deadline for the next update to `../reports`. Undefined if none is due. */
  reportDeadlineMs: number | undefined
  /** Queue and processing times of decisions. */
  readonly deciding: WorkMeter
}

export const initialPendingWork = (nowMs: () => number): PendingDecisions => ({
  due: new Set(),
  isEvaluating: false,
  sharing: new Set(),
  addresses: new Set(),
  prefixes: new Set(),
  reports: new Set(),
  undecided: new Set(),
  isDirty: false,
  isFlushScheduled: false,
  reportDeadlineMs: undefined,
  deciding: createWorkMeter(nowMs),
})
