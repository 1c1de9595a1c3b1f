import type { ServiceKey } from "../../config/facts.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { VersionedDesiredState } from "../../supervision/desired-state.ts"
import type { BgpPeerSelectionInputs } from "../peers/messages.ts"
import type {
  AnnounceableService,
  GossipAndArpNdpState,
  AnnounceableServicesUpdateHeader,
} from "../reports/messages.ts"
import type { AdvertisedRoutesForPrefix } from "../session/messages.ts"
import { type SpeakerConfigurationState, createSpeakerConfigurationState } from "./configuration.ts"
import type { SpeakerClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type NodeDrainState, createNodeDrainState } from "./drain.ts"
import { initialSpreadElectionPolicyState, type SpreadElectionPolicyState } from "./election-facts.ts"
import { type SpeakerServiceAndNodeCache, createSpeakerServiceAndNodeCache } from "./facts.ts"
import { type Layer2AddressTableState, createLayer2AddressTableState } from "./layer2-table.ts"
import { type KnownGossipMembers, initialKnownGossipMembers } from "./members.ts"
import { createAnnouncerWorkQueues, type AnnouncerWorkQueues } from "./pending.ts"
import { initialStickyElectionPolicyState, type StickyElectionPolicyState } from "./sticky-claims.ts"
import type { AnnouncerConfig, AnnouncerMessage } from "./wiring.ts"
import { initialSplitBrainWitnessClientState, type SplitBrainWitnessClientState } from "./witness.ts"

/**
 * The state of the actor that decides what this node announces. Changes are detected by reference, so replace a field's value
 * instead of mutating it, unless the field's comment says "mutated in place".
 */
export interface AnnouncerActorState {
  readonly config: AnnouncerConfig
  facts: SpeakerServiceAndNodeCache
  configuration: SpeakerConfigurationState
  members: KnownGossipMembers
  layer2: Layer2AddressTableState
  sticky: StickyElectionPolicyState
  witness: SplitBrainWitnessClientState
  drain: NodeDrainState
  /** The snapshot of nodes, speakers and configuration for evaluating Services. Undefined without a valid configuration. */
  view: SpeakerClusterView | undefined
  spreadPolicy: SpreadElectionPolicyState
  readonly pending: AnnouncerWorkQueues
  /** The routes to advertise, by prefix. Changes are sent to the `peers` actor, which manages the BGP peers. */
  readonly routes: VersionedDesiredState<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
  /** The Services and their announcements, as sent to the actor that writes status objects and Events. */
  readonly services: VersionedDesiredState<AnnounceableServicesUpdateHeader, ServiceKey, AnnounceableService>
  /** The live gossip members, ARP and NDP counters and address conflicts that were last sent to the status reporter actor. */
  networkState: GossipAndArpNdpState | undefined
}

export function createAnnouncerActorState(
  config: AnnouncerConfig,
  { self, environment: { clock } }: ActorContext<AnnouncerMessage>,
): AnnouncerActorState {
  const getNowMs = () => clock.monotonicMs()
  return {
    config,
    facts: createSpeakerServiceAndNodeCache(),
    configuration: createSpeakerConfigurationState(getNowMs),
    members: initialKnownGossipMembers,
    layer2: createLayer2AddressTableState(new VersionedDesiredState(self, "table")),
    sticky: initialStickyElectionPolicyState,
    witness: initialSplitBrainWitnessClientState,
    drain: createNodeDrainState(),
    view: undefined,
    spreadPolicy: initialSpreadElectionPolicyState,
    pending: createAnnouncerWorkQueues(getNowMs),
    routes: new VersionedDesiredState(self, "routes"),
    services: new VersionedDesiredState(self, "services"),
    networkState: undefined,
  }
}
