import type { ServiceKey } from "../../config/facts.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The announcer's work queues. Changed in place. */
export interface PendingDecisions {
  /** The Services whose announcement must be decided again. */
  readonly due: Set<ServiceKey>
  /** True while an `evaluate-due` message is in the mailbox. */
  isEvaluating: boolean
  /** Addresses whose Services changed, so that their `SharedAddress` may be out of date. */
  readonly sharing: Set<Ip>
  /**
   * The addresses whose entry in the layer 2 table must be computed again. The next two sets do the same for the
   * prefixes of the `peers` actor and the Services of the `reports` actor.
   */
  readonly addresses: Set<Ip>
  readonly prefixes: Set<string>
  readonly reports: Set<ServiceKey>
  /**
   * Services without a first decision. They block publishing: a table without them would remove addresses that the
   * previous announcer had published.
   */
  readonly undecided: Set<ServiceKey>
  /** True if an input of the published state has changed since the last `flushPublications`. */
  isDirty: boolean
  /** True while a `flush` message is in the mailbox. */
  isFlushScheduled: boolean
  /** The deadline for the next update to the `reports` actor. Undefined if none is due. */
  reportDeadlineMs: number | undefined
  /** Queue and processing times of decisions. */
  readonly deciding: WorkQueueMeter
}

export const createPendingDecisions = (getNowMs: () => number): PendingDecisions => ({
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
  deciding: createWorkQueueMeter(getNowMs),
})
