import type { ServiceKey } from "../../config/facts.ts"
import type { Context } from "../../supervision/actor.ts"
import { DesiredState } from "../../supervision/desired-state.ts"
import type { BgpPeerSelectionInputs } from "../peers/messages.ts"
import type { AnnounceableService, Layer2NetworkState, AnnounceableServicesUpdateHeader } from "../reports/messages.ts"
import type { AdvertisedRoutesForPrefix } from "../session/messages.ts"
import { type SpeakerConfigurationState, createSpeakerConfigurationState } from "./configuration.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type DrainState, createDrainState } from "./drain.ts"
import { initialSpreadElectionState, type SpreadElectionState } from "./election-facts.ts"
import { type AnnouncerResourceCache, createAnnouncerResourceCache } from "./facts.ts"
import { type Layer2TableState, createLayer2TableState } from "./layer2-table.ts"
import { type KnownGossipMembers, initialKnownGossipMembers } from "./members.ts"
import { createAnnouncerWorkQueues, type AnnouncerWorkQueues } from "./pending.ts"
import { initialStickyElectionState, type StickyElectionState } from "./sticky-claims.ts"
import type { AnnouncerConfig, AnnouncerMessage } from "./wiring.ts"
import { initialWitnessClientState, type SplitBrainWitnessClientState } from "./witness.ts"

/**
 * The announcer's state. To change a field, assign a new object, because changes are detected by reference. The exceptions are
 * documented as mutated in place.
 */
export interface AnnouncerState {
  readonly config: AnnouncerConfig
  facts: AnnouncerResourceCache
  configuration: SpeakerConfigurationState
  members: KnownGossipMembers
  layer2: Layer2TableState
  sticky: StickyElectionState
  witness: SplitBrainWitnessClientState
  drain: DrainState
  /** The snapshot of nodes, speakers and configuration for evaluating Services. Undefined without a valid configuration. */
  view: ClusterView | undefined
  spreadPolicy: SpreadElectionState
  readonly pending: AnnouncerWorkQueues
  /** The BGP routes by prefix, as published to the `peers` actor. */
  readonly routes: DesiredState<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
  /** The Services and their announcements, as published to the `reports` actor. */
  readonly services: DesiredState<AnnounceableServicesUpdateHeader, ServiceKey, AnnounceableService>
  /** The state of gossip and layer 2 that was last sent to the `reports` actor. */
  networkState: Layer2NetworkState | undefined
}

export function createAnnouncerState(
  config: AnnouncerConfig,
  { self, environment: { clock } }: Context<AnnouncerMessage>,
): AnnouncerState {
  const getNowMs = () => clock.monotonicMs()
  return {
    config,
    facts: createAnnouncerResourceCache(),
    configuration: createSpeakerConfigurationState(getNowMs),
    members: initialKnownGossipMembers,
    layer2: createLayer2TableState(new DesiredState(self, "table")),
    sticky: initialStickyElectionState,
    witness: initialWitnessClientState,
    drain: createDrainState(),
    view: undefined,
    spreadPolicy: initialSpreadElectionState,
    pending: createAnnouncerWorkQueues(getNowMs),
    routes: new DesiredState(self, "routes"),
    services: new DesiredState(self, "services"),
    networkState: undefined,
  }
}
