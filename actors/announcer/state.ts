import type { Environment } from "../../supervision/environment.ts"
import type { Advertise } from "../peers/messages.ts"
import type { Neighbours } from "../reports/messages.ts"
import { type Configuration, noConfiguration } from "./configuration.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type Drain, notDraining } from "./drain.ts"
import { nothingSpread, type Spreading } from "./election-facts.ts"
import { type Facts, noFacts } from "./facts.ts"
import { type Layer2, nothingTold } from "./layer2-table.ts"
import { type KnownMembers, nobodyKnown } from "./members.ts"
import { nothingPending, type Pending } from "./pending.ts"
import { nothingClaimed, type StickyClaims } from "./sticky-claims.ts"
import type { AnnouncerConfig } from "./wiring.ts"
import { nothingWitnessed, type Witness } from "./witness.ts"

/**
 * The parts of the announcer's state, each in a file of its own. A part in which something changes is replaced by another
 * object; what is changed in place instead says so. Only `announcer.ts`, `evaluate.ts`, `tell.ts`, `status.ts` and
 * `drain-status.ts` know the whole: every other function is given the parts that it needs.
 */
export interface AnnouncerState {
  readonly config: AnnouncerConfig
  facts: Facts
  configuration: Configuration
  members: KnownMembers
  layer2: Layer2
  sticky: StickyClaims
  witness: Witness
  drain: Drain
  /** What Services are decided from. Undefined: there is no configuration, so nothing can be decided. */
  view: ClusterView | undefined
  spreading: Spreading
  readonly pending: Pending
  /** What `../peers` was told last. */
  advertised: Advertise | undefined
  /** What `../reports` was told last of other nodes. */
  neighbours: Neighbours | undefined
}

export function beginning(config: AnnouncerConfig, { clock }: Pick<Environment, "clock">): AnnouncerState {
  const nowMs = () => clock.monotonicMs()
  return {
    config,
    facts: noFacts(),
    configuration: noConfiguration(nowMs),
    members: nobodyKnown,
    layer2: nothingTold(),
    sticky: nothingClaimed,
    witness: nothingWitnessed,
    drain: notDraining(),
    view: undefined,
    spreading: nothingSpread,
    pending: nothingPending(nowMs),
    advertised: undefined,
    neighbours: undefined,
  }
}
