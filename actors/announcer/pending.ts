import type { ServiceKey } from "../../config/facts.ts"
import { type WorkMeter, workMeter } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"

/** What is still to be done: Services to decide, and threads to tell. Changed in place. */
export interface Pending {
  /** Services to decide again. */
  readonly due: Set<ServiceKey>
  /** An `evaluate-due` is on its way. */
  isEvaluating: boolean
  /** Addresses whose Services changed, so that their `SharedAddress` may be out of date. */
  readonly sharing: Set<Ip>
  /** The keys to compute again for the layer 2 thread, for `../peers` and for `../reports`. */
  readonly addresses: Set<Ip>
  readonly prefixes: Set<string>
  readonly reports: Set<ServiceKey>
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
  due: new Set(),
  isEvaluating: false,
  sharing: new Set(),
  addresses: new Set(),
  prefixes: new Set(),
  reports: new Set(),
  undecided: new Set(),
  untold: false,
  flushing: false,
  tellPeopleByMs: undefined,
  deciding: workMeter(nowMs),
})
