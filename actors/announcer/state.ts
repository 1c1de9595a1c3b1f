import type { ServiceKey } from "../../config/objects.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { ReplicatedMapSource } from "../../supervision/desired-state.ts"
import type { BgpPeerSelectionInputs } from "../peers/messages.ts"
import type { AnnounceableService, NetworkHealthObservations, NodeWideAnnouncementState } from "../reports/messages.ts"
import type { AdvertisedRoutesForPrefix } from "../session/messages.ts"
import { type SpeakerConfigurationState, createSpeakerConfigurationState } from "./configuration.ts"
import type { SpeakerClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type NodeDrainState, createNodeDrainState } from "./drain.ts"
import { emptyEvenIpDistributionCache, type EvenIpDistributionCache } from "./election-inputs.ts"
import { type CacheOfServicesAndNodes, createSpeakerServiceAndNodeCache } from "./cache.ts"
import { type Layer2AddressTableState, createLayer2AddressTableState } from "./layer2-table.ts"
import { type KnownGossipMembers, initialKnownGossipMembers } from "./members.ts"
import { createAnnouncementReconcileQueues, type AnnouncementReconcileQueues } from "./pending.ts"
import { initialStateForKeepingIpsOnThisNode, type StateForKeepingIpsOnThisNode } from "./sticky-claims.ts"
import type { AnnouncerConfig, AnnouncerMessage } from "./wiring.ts"
import { initialSplitBrainTrackingState, type SplitBrainTrackingState } from "./witness.ts"

/**
 * The state of the actor that decides what this node announces. Changes are detected by reference, so replace a field's value
 * instead of mutating it, unless the field's comment says "mutated in place".
 */
export interface AnnouncerActorState {
  readonly config: AnnouncerConfig
  cache: CacheOfServicesAndNodes
  configuration: SpeakerConfigurationState
  members: KnownGossipMembers
  layer2: Layer2AddressTableState
  sticky: StateForKeepingIpsOnThisNode
  splitBrain: SplitBrainTrackingState
  drain: NodeDrainState
  /** The snapshot of nodes, speakers and configuration for evaluating Services. Undefined without a valid configuration. */
  view: SpeakerClusterView | undefined
  spreadPolicy: EvenIpDistributionCache
  readonly pending: AnnouncementReconcileQueues
  /** The routes to advertise, by prefix. Changes are sent to the `peers` actor, which manages the BGP peers. */
  readonly routes: ReplicatedMapSource<BgpPeerSelectionInputs, string, AdvertisedRoutesForPrefix>
  /** The Services and their announcements, as sent to the actor that writes status objects and Events. */
  readonly services: ReplicatedMapSource<NodeWideAnnouncementState, ServiceKey, AnnounceableService>
  /** The network health data that was last sent to the status reporter actor. */
  networkState: NetworkHealthObservations | undefined
}

export function createAnnouncerActorState(
  config: AnnouncerConfig,
  { self, environment: { clock } }: ActorContext<AnnouncerMessage>,
): AnnouncerActorState {
  const getNowMs = () => clock.monotonicMs()
  return {
    config,
    cache: createSpeakerServiceAndNodeCache(),
    configuration: createSpeakerConfigurationState(getNowMs),
    members: initialKnownGossipMembers,
    layer2: createLayer2AddressTableState(new ReplicatedMapSource(self, "layer2-addresses")),
    sticky: initialStateForKeepingIpsOnThisNode,
    splitBrain: initialSplitBrainTrackingState,
    drain: createNodeDrainState(),
    view: undefined,
    spreadPolicy: emptyEvenIpDistributionCache,
    pending: createAnnouncementReconcileQueues(getNowMs),
    routes: new ReplicatedMapSource(self, "bgp-routes"),
    services: new ReplicatedMapSource(self, "service-statuses"),
    networkState: undefined,
  }
}
