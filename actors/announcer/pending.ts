import type { ServiceKey } from "../../config/objects.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The announcer's pending work. Mutated in place. */
export interface PendingDecisions {
  /** The Services that need a new decision. */
  readonly due: Set<ServiceKey>
  /** True if processing of the Service queue is scheduled but has not started yet. */
  isEvaluating: boolean
  /** The addresses of changed Services. The layer 2 election must be repeated for all Services that share such an address. */
  readonly sharing: Set<Ip>
  /** The addresses whose ARP and NDP settings on this node must be computed again. */
  readonly addresses: Set<Ip>
  /** The prefixes whose BGP routes must be computed again. */
  readonly prefixes: Set<string>
  /** The Services whose announcement may have changed since this node last reported their status. */
  readonly reports: Set<ServiceKey>
  /**
   * The Services for which this node has not yet decided whether to announce them. Announcement updates wait until this
   * set is empty, so that a restart withdraws no address.
   */
  readonly undecided: Set<ServiceKey>
  /** True if the layer 2 address table or the BGP routes may have changed since they were last published. */
  isDirty: boolean
  /** True while a `flush` message is in the mailbox. */
  isFlushScheduled: boolean
  /** True while a `members-due` message is in the mailbox. */
  areMembersDue: boolean
  /** Counts and times the queued and running decisions, for the metrics. */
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
  areMembersDue: false,
  deciding: createWorkQueueMeter(getNowMs),
})
