import type { ServiceKey } from "../../config/facts.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The Services, addresses and prefixes that the announcer still has to decide or publish. Mutated in place. */
export interface AnnouncerWorkQueues {
  /** The Services whose announcement must be decided again. */
  readonly due: Set<ServiceKey>
  /** True while an `evaluate-due` message is in the mailbox. */
  isEvaluating: boolean
  /** The addresses whose Services changed. The joint election of the Services that share each address must be recomputed. */
  readonly sharing: Set<Ip>
  /** The addresses whose entry in the layer 2 table must be computed again. */
  readonly addresses: Set<Ip>
  /** The prefixes whose BGP routes must be computed again. */
  readonly prefixes: Set<string>
  /** The Services that must be sent to the `reports` actor again. */
  readonly reports: Set<ServiceKey>
  /**
   * The Services that have no decision yet. Nothing is published until this set is empty. Otherwise a restarted announcer would
   * withdraw their addresses.
   */
  readonly undecided: Set<ServiceKey>
  /** True if the layer 2 address table or the BGP routes may have changed since they were last published. */
  isDirty: boolean
  /** True while a `flush` message is in the mailbox. */
  isFlushScheduled: boolean
  /** The deadline for the next update to the `reports` actor. Undefined if none is due. */
  reportDeadlineMs: number | undefined
  /** The work queue metrics of announcement decisions. */
  readonly deciding: WorkQueueMeter
}

export const createAnnouncerWorkQueues = (getNowMs: () => number): AnnouncerWorkQueues => ({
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
