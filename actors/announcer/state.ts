import type { ServiceKey } from "../../config/facts.ts"
import type { Context } from "../../supervision/actor.ts"
import { DesiredState } from "../../supervision/desired-state.ts"
import type { BgpSettings } from "../peers/messages.ts"
import type { KnownService, Neighbours, ServicesHeader } from "../reports/messages.ts"
import type { PrefixRoutes } from "../session/messages.ts"
import { type Configuration, noConfiguration } from "./configuration.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type Drain, notDraining } from "./drain.ts"
import { nothingSpread, type Spreading } from "./election-facts.ts"
import { type Facts, noFacts } from "./facts.ts"
import { type Layer2, nothingTold } from "./layer2-table.ts"
import { type KnownMembers, nobodyKnown } from "./members.ts"
import { nothingPending, type Pending } from "./pending.ts"
import { nothingClaimed, type StickyClaims } from "./sticky-claims.ts"
import type { AnnouncerConfig, Message } from "./wiring.ts"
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
  /** The desired state of `../peers`. */
  readonly routes: DesiredState<BgpSettings, string, PrefixRoutes>
  /** The desired state of `../reports`. */
  readonly services: DesiredState<ServicesHeader, ServiceKey, KnownService>
  /** What `../reports` was told last of other nodes. */
  neighbours: Neighbours | undefined
}

export function beginning(config: AnnouncerConfig, { self, environment: { clock } }: Context<Message>): AnnouncerState {
  const nowMs = () => clock.monotonicMs()
  return {
    config,
    facts: noFacts(),
    configuration: noConfiguration(nowMs),
    members: nobodyKnown,
    layer2: nothingTold(new DesiredState(self, "table")),
    sticky: nothingClaimed,
    witness: nothingWitnessed,
    drain: notDraining(),
    view: undefined,
    spreading: nothingSpread,
    pending: nothingPending(nowMs),
    routes: new DesiredState(self, "routes"),
    services: new DesiredState(self, "services"),
    neighbours: undefined,
  }
}
