import type { ServiceKey } from "../../config/facts.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { VersionedDesiredState } from "../../supervision/desired-state.ts"
import type { BgpPeerSelectionInputs } from "../peers/messages.ts"
import type { AnnounceableService, Layer2NetworkState, AnnounceableServicesUpdateHeader } from "../reports/messages.ts"
import type { AdvertisedRoutesForPrefix } from "../session/messages.ts"
import { type SpeakerConfigurationState, createSpeakerConfigurationState } from "./configuration.ts"
import type { SpeakerClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type DrainState, createDrainState } from "./drain.ts"
import { initialAddressSpreadPolicyState, type AddressSpreadPolicyState } from "./election-facts.ts"
import { type AnnouncerResourceCache, createAnnouncerResourceCache } from "./facts.ts"
import { type Layer2AddressTableState, createLayer2AddressTableState } from "./layer2-table.ts"
import { type KnownGossipMembers, initialKnownGossipMembers } from "./members.ts"
import { createAnnouncerWorkQueues, type AnnouncerWorkQueues } from "./pending.ts"
import { initialStickyLayer2ElectionState, type StickyLayer2ElectionState } from "./sticky-claims.ts"
import type { AnnouncerConfig, AnnouncerMessage } from "./wiring.ts"
import { initialSplitBrainWitnessClientState, type SplitBrainWitnessClientState } from "./witness.ts"

/**
 * The announcer's state. To change a field, assign a new object, because changes are detected by reference. The exceptions are
 * documented as mutated in place.
 */
export interface AnnouncerState {
  readonly config: AnnouncerConfig
  facts: AnnouncerResourceCache
  configuration: SpeakerConfigurationState
  members: KnownGossipMembers
  layer2: Layer2AddressTableState
  sticky: StickyLayer2ElectionState
  witness: SplitBrainWitnessClientState
  drain: DrainState
  /** The snapshot of nodes, speakers and configuration for evaluating Services. Undefined without a valid configuration. */
  view: SpeakerClusterView | undefined
  spreadPolicy: AddressSpreadPolicyState
  readonly pending: AnnouncerWorkQueues
  /** The routes to advertise, by prefix. Changes are sent to the `peers` actor, which manages the BGP peers. */
  readonly routes: VersionedDesiredState<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
  /** The Services and their announcements, as sent to the actor that writes status objects and Events. */
  readonly services: VersionedDesiredState<AnnounceableServicesUpdateHeader, ServiceKey, AnnounceableService>
  /** The live gossip members, ARP and NDP counters and address conflicts that were last sent to the `reports` actor. */
  networkState: Layer2NetworkState | undefined
}

export function createAnnouncerState(
  config: AnnouncerConfig,
  { self, environment: { clock } }: ActorContext<AnnouncerMessage>,
): AnnouncerState {
  const getNowMs = () => clock.monotonicMs()
  return {
    config,
    facts: createAnnouncerResourceCache(),
    configuration: createSpeakerConfigurationState(getNowMs),
    members: initialKnownGossipMembers,
    layer2: createLayer2AddressTableState(new VersionedDesiredState(self, "table")),
    sticky: initialStickyLayer2ElectionState,
    witness: initialSplitBrainWitnessClientState,
    drain: createDrainState(),
    view: undefined,
    spreadPolicy: initialAddressSpreadPolicyState,
    pending: createAnnouncerWorkQueues(getNowMs),
    routes: new VersionedDesiredState(self, "routes"),
    services: new VersionedDesiredState(self, "services"),
    networkState: undefined,
  }
}
