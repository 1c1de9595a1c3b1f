import type { ServiceKey } from "../../config/facts.ts"
import { type WorkMeter, workMeter } from "../../common/work-meter.ts"

/** What is still to be done: Services to decide, and threads to tell. Changed in place. */
export interface Pending {
  /** Services to decide anew in the next `evaluate-due`; undefined: no such message is on its way. */
  due: "all" | Set<ServiceKey> | undefined
  /**
   * Services without a decision so far. While there is one, no thread is told anything: a table without it would take
   * away what the thread still answers for from the announcer before this one.
   */
  readonly undecided: Set<ServiceKey>
  /** Something that the threads' desired state is made of has changed since they were told. */
  untold: boolean
  /** A `flush` is on its way. */
  flushing: boolean
  /** People are told by then at the latest. Undefined: there is nothing to tell them. */
  tellPeopleByMs: number | undefined
  /** How long Services wait for their decisions, and how long those take. */
  readonly deciding: WorkMeter
}

export const nothingPending = (nowMs: () => number): Pending => ({
  due: undefined,
  undecided: new Set(),
  untold: false,
  flushing: false,
  tellPeopleByMs: undefined,
  deciding: workMeter(nowMs),
})
