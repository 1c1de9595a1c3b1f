import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { ServiceAnnouncementSummary, SpeakerLayer2HealthSnapshot } from "../reports/messages.ts"
import { createAdvertisingNodeCounter, type CountNodesAdvertisingService } from "./bgp-nodes.ts"
import type { ClusterStateSeenBySpeaker } from "../../decisions/announcement/cluster-view.ts"
import {
  describeNodeIneligibleReason,
  findNodeIneligibleReason,
} from "../../decisions/announcement/node-eligibility.ts"
import type { CacheOfServicesAndNodes } from "./cache.ts"
import type { ArpNdpResponderState } from "./layer2-table.ts"
import type { KnownGossipMembers } from "./members.ts"
import type { SplitBrainDetectionState } from "./witness.ts"

/**
 * Yields each Service's key with this node's layer 2 and BGP status for it.
 * The status is undefined if the Service is deleted or has no announcement decision yet.
 */
export function* listAnnounceableServices(
  keys: readonly ServiceKey[],
  { records, endpoints }: CacheOfServicesAndNodes,
  view: ClusterStateSeenBySpeaker,
): Iterable<readonly [ServiceKey, ServiceAnnouncementSummary | undefined]> {
  let countNodes: CountNodesAdvertisingService | undefined
  for (const key of keys) {
    const { service, decided } = records.get(key) ?? {}
    if (service === undefined || decided === undefined) {
      yield [key, undefined]
      continue
    }
    const { uid, conditions } = service
    const { layer2, bgp, pool = "" } = decided.announcement ?? {}
    const isBgpOnly = bgp !== undefined && decided.leader === undefined
    const counted = isBgpOnly
      ? {
          ...bgp,
          bgpOnlyNodeCount: (countNodes ??= createAdvertisingNodeCounter(view))(service, endpoints.get(key), pool),
        }
      : bgp
    yield [key, omitUndefined<ServiceAnnouncementSummary>({ uid, ips: decided.ips, conditions, layer2, bgp: counted })]
  }
}

/** Collects the live gossip members, the ARP and NDP state and any split-brain conflicts, for the speaker's problem detection. */
export function collectLayer2HealthSnapshot(
  members: KnownGossipMembers,
  layer2: ArpNdpResponderState,
  splitBrain: SplitBrainDetectionState,
  view: ClusterStateSeenBySpeaker | undefined,
): SpeakerLayer2HealthSnapshot {
  const { byName } = members
  const { report } = layer2
  const ineligibleReason = view && findNodeIneligibleReason(view, view.nodeName)
  return omitUndefined({
    kind: "network-state",
    liveMembers: new Set([...byName.values()].flatMap(({ name, state }) => (state === "dead" ? [] : [name]))),
    yielded: report?.liveness?.yielded ?? [],
    silentLeaders: new Map(Object.entries(report?.liveness?.silentLeaders ?? {})),
    counters: { requests: report?.requestsReceived ?? {}, replies: report?.responsesSent ?? {} },
    macs: report?.macs ?? [],
    conflicts: splitBrain.report?.conflicts ?? [],
    handOverReason:
      ineligibleReason !== undefined && ineligibleReason !== "leaving"
        ? describeNodeIneligibleReason(ineligibleReason)
        : undefined,
  })
}
