import type { ServiceKey } from "../../config/objects.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { VersionedMapPublisher } from "../../supervision/desired-state.ts"
import type { BgpPeerSelectionInputs } from "../peers/messages.ts"
import type {
  ServiceAnnouncementSummary,
  SpeakerLayer2HealthSnapshot,
  Layer2ResponderStartupStatus,
} from "../reports/messages.ts"
import type { AdvertisedRoutesForPrefix } from "../session/messages.ts"
import { type SpeakerConfigurationState, createSpeakerConfigurationState } from "./configuration.ts"
import type { ClusterStateSeenBySpeaker } from "../../decisions/announcement/cluster-view.ts"
import { type NodeDrainState, createNodeDrainState } from "./drain.ts"
import { emptyCachedIpToNodeAssignment, type CachedIpToNodeAssignment } from "./election-inputs.ts"
import { type CacheOfServicesAndNodes, createSpeakerServiceAndNodeCache } from "./cache.ts"
import { type ArpNdpResponderState, createArpNdpResponderState } from "./layer2-table.ts"
import { type KnownGossipMembers, initialKnownGossipMembers } from "./members.ts"
import { createServiceAnnouncementWorkQueues, type ServiceAnnouncementWorkQueues } from "./pending.ts"
import { initialFailbackProtectionState, type FailbackProtectionState } from "./sticky-claims.ts"
import type { AnnouncerActorConfig, AnnouncerMessage } from "./wiring.ts"
import { initialSplitBrainDetectionState, type SplitBrainDetectionState } from "./witness.ts"

/**
 * The state of the actor that decides what this node announces. Changes are detected by reference, so replace a field's value
 * instead of mutating it, unless the field's comment says "mutated in place".
 */
export interface AnnouncerActorState {
  readonly config: AnnouncerActorConfig
  cache: CacheOfServicesAndNodes
  configuration: SpeakerConfigurationState
  members: KnownGossipMembers
  layer2: ArpNdpResponderState
  sticky: FailbackProtectionState
  splitBrain: SplitBrainDetectionState
  drain: NodeDrainState
  /**
   * The nodes, speakers and configuration from which this node decides what to announce. Undefined without a valid
   * configuration.
   */
  view: ClusterStateSeenBySpeaker | undefined
  spreadPolicy: CachedIpToNodeAssignment
  readonly pending: ServiceAnnouncementWorkQueues
  /** The routes to advertise, by prefix. Changes are sent to the `peers` actor, which manages the BGP peers. */
  readonly routes: VersionedMapPublisher<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
  /** The Services and their announcements, as sent to the actor that writes status objects and Events. */
  readonly services: VersionedMapPublisher<Layer2ResponderStartupStatus, ServiceKey, ServiceAnnouncementSummary>
  /** The gossip members, ARP and NDP state and address conflicts that were last sent to the status reporter actor. */
  networkState: SpeakerLayer2HealthSnapshot | undefined
}

export function createAnnouncerActorState(
  config: AnnouncerActorConfig,
  { self, environment: { clock } }: ActorContext<AnnouncerMessage>,
): AnnouncerActorState {
  const getNowMs = () => clock.monotonicMs()
  return {
    config,
    cache: createSpeakerServiceAndNodeCache(),
    configuration: createSpeakerConfigurationState(getNowMs),
    members: initialKnownGossipMembers,
    layer2: createArpNdpResponderState(new VersionedMapPublisher(self, "layer2-addresses")),
    sticky: initialFailbackProtectionState,
    splitBrain: initialSplitBrainDetectionState,
    drain: createNodeDrainState(),
    view: undefined,
    spreadPolicy: emptyCachedIpToNodeAssignment,
    pending: createServiceAnnouncementWorkQueues(getNowMs),
    routes: new VersionedMapPublisher(self, "bgp-routes"),
    services: new VersionedMapPublisher(self, "service-statuses"),
    networkState: undefined,
  }
}
