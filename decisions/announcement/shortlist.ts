import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import {
  selectL2AdvertisementsForService,
  type Layer2LeaderElectionInputs,
  buildLayer2LeaderElectionInputs,
  computeNodePreferenceScore,
  type ServicesSharingOneIp,
  findReasonLiveNodeCannotBeLayer2Leader,
} from "./candidates.ts"
import type { ClusterStateSeenBySpeaker } from "./cluster-view.ts"
import { compareElectionCandidates, type RankedElectionCandidate, toRankedElectionCandidate } from "./election.ts"
import { getNodePreferencesForLayer2Election } from "./policies.ts"
import { findLayer2AddressesAndPool } from "./service.ts"
import { maxDeadSpeakersInFailoverOrder, maxStandbyNodesPerAddress } from "./failover-rank.ts"

/**
 * The few nodes that are first in line to announce a layer 2 address.
 * A speaker in a large cluster can ignore changes to the other nodes.
 */
export interface Layer2LeaderAndStandbyShortlist {
  /** The sorted names of the nodes that the layer 2 election must consider, including this speaker's own node. */
  readonly nodes: readonly string[]
  /**
   * The lowest-ranked of the standby nodes, which take over the address if the announcing node fails.
   * Another node must outrank this node to become a standby.
   * Absent if the address has fewer than the maximum number of standbys.
   */
  readonly cutoff?: RankedElectionCandidate
}

/** The Service, endpoints and cluster state from which a speaker elects the node that announces the Service. */
export interface AnnouncementDecisionInput {
  readonly service: ParsedService | undefined
  readonly endpoints: ServiceEndpoints | undefined
  readonly view: ClusterStateSeenBySpeaker
  readonly shared?: ServicesSharingOneIp | undefined
}

/**
 * Above this cluster size, a layer 2 election ranks only the best few nodes.
 * Smaller clusters rank every node, for more complete diagnostics.
 */
const maxUnabridgedNodes = 8

/**
 * Returns the shortlist of a Service's layer 2 election: the few nodes that can be the leader or a standby.
 * Returns undefined if the election must consider all nodes.
 */
export function buildLayer2LeaderAndStandbyShortlist(
  input: AnnouncementDecisionInput,
): Layer2LeaderAndStandbyShortlist | undefined {
  const { nodes, speakers, speakerNodes, nodeName, withoutDrainSupport } = input.view
  // Make the layer 2 election rank all nodes if a node is drained and some speakers do not support `troupe drain`.
  // The election may have to exclude those speakers' nodes, so the winner may not be among the few top-ranked nodes.
  if (nodes.size <= maxUnabridgedNodes || withoutDrainSupport !== undefined || speakers === "unknown") return undefined
  const context = buildContext(input)
  if (context === undefined) return { nodes: [] }
  const candidates: RankedElectionCandidate[] = []
  const dead: RankedElectionCandidate[] = []
  const drained: RankedElectionCandidate[] = []
  const considered = speakers === "off" ? nodes.keys() : (speakerNodes ?? speakers.union(nodes))
  for (const node of context.local?.isRequired === true ? context.local.byNode.keys() : considered) {
    const ranked = rankNode(context, node)
    if (!isBefore(ranked, candidates[maxStandbyNodesPerAddress]) || !doesNodeHaveSpeaker(node, input.view)) continue
    const reason = findReasonLiveNodeCannotBeLayer2Leader(node, context)
    if (reason === "drain-command") insert(drained, ranked, maxDeadSpeakersInFailoverOrder)
    else if (reason !== undefined) continue
    else if (speakers === "off" || speakers.has(node)) insert(candidates, ranked, maxStandbyNodesPerAddress + 1)
    else insert(dead, ranked, maxDeadSpeakersInFailoverOrder)
  }
  const cutoff = candidates[maxStandbyNodesPerAddress]
  const listed = [...candidates, ...[...dead, ...drained].filter((ranked) => isBefore(ranked, cutoff))]
  // Find the nodes that the election policies `sticky` (no failback) and `spread` (even distribution) prefer.
  // Such a node can win the address even if it would otherwise rank low, so the election must consider it.
  const { claims, spread = [] } = getNodePreferencesForLayer2Election(context.ips[0], context.policies)
  const names = new Set([nodeName, ...listed.map(({ node }) => node), ...(claims?.keys() ?? []), ...spread])
  return omitUndefined({ nodes: [...names].sort(), cutoff })
}

/**
 * Returns true if `node` belongs on the shortlist of a Service's layer 2 election.
 * The node must be eligible, and must rank above the last standby (`topRankedNodes.cutoff`).
 */
export function isOnLayer2ElectionShortlist(
  node: string,
  topRankedNodes: Layer2LeaderAndStandbyShortlist,
  input: AnnouncementDecisionInput,
): boolean {
  const context = buildContext(input)
  if (context === undefined || !isBefore(rankNode(context, node), topRankedNodes.cutoff)) return false
  const reason = findReasonLiveNodeCannotBeLayer2Leader(node, context)
  // A drained node still matters to the election: speakers that have not yet learned of the drain may elect it.
  return reason === undefined || reason === "drain-command"
}

/** Returns true if the node has a speaker, alive or not. Without gossip, every Node counts. */
export function doesNodeHaveSpeaker(
  node: string,
  { speakers, speakerNodes, nodes }: ClusterStateSeenBySpeaker,
): boolean {
  return (speakerNodes ?? nodes).has(node) || (typeof speakers !== "string" && speakers.has(node))
}

function buildContext({
  service,
  endpoints,
  view,
  shared,
}: AnnouncementDecisionInput): Layer2LeaderElectionInputs | undefined {
  const found = service && findLayer2AddressesAndPool(service, view)
  if (service === undefined || found === undefined) return undefined
  const advertisements = selectL2AdvertisementsForService(service, found.pool.l2Advertisements)
  return advertisements.length === 0
    ? undefined
    : buildLayer2LeaderElectionInputs(service, found.ips, advertisements, endpoints, view, shared)
}

/** Computes the values that rank a node in a layer 2 election: its local endpoints, preference score and hash. */
const rankNode = (
  { ips, advertisements, preferred }: Layer2LeaderElectionInputs,
  node: string,
): RankedElectionCandidate =>
  toRankedElectionCandidate(node, ips[0], computeNodePreferenceScore(node, advertisements), preferred)

const isBefore = (ranked: RankedElectionCandidate, cutoff: RankedElectionCandidate | undefined): boolean =>
  cutoff === undefined || compareElectionCandidates(ranked, cutoff) < 0

function insert(best: RankedElectionCandidate[], ranked: RankedElectionCandidate, maxLength: number): void {
  const index = best.findIndex((other) => isBefore(ranked, other))
  best.splice(index < 0 ? best.length : index, 0, ranked)
  if (best.length > maxLength) best.pop()
}
