import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceEndpoints } from "../../config/objects.ts"
import {
  selectAdvertisements,
  type ElectionContext,
  buildElectionContext,
  computePreferenceScore,
  type SharedAddress,
  findLiveExclusion,
} from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { compareRanked, type RankedCandidate, toRankedCandidate } from "./election.ts"
import type { ServicePart } from "./parts.ts"
import { getElectionPrecedence } from "./policies.ts"
import { resolveServiceAddresses } from "./service.ts"
import { maxDeadSpeakersAhead, maxLiveSpeakersAhead } from "./failover-rank.ts"

/**
 * The few nodes that are first in line to announce a layer 2 address.
 * A speaker in a large cluster can ignore changes to the other nodes.
 */
export interface ElectionShortlist {
  /** The sorted names of the nodes that the layer 2 election must consider, including this speaker's own node. */
  readonly nodes: readonly string[]
  /** The last standby, which another node must outrank to enter the list. Absent while the list is not full. */
  readonly cutoff?: RankedCandidate
}

export interface ElectionInput {
  readonly service: ServicePart | undefined
  readonly endpoints: ServiceEndpoints | undefined
  readonly view: ClusterView
  readonly shared?: SharedAddress | undefined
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
export function buildShortlist(input: ElectionInput): ElectionShortlist | undefined {
  const { nodes, speakers, speakerNodes, nodeName, withoutDrainSupport } = input.view
  // The election may have to exclude the speakers that do not support a drain, so the leader can rank low.
  if (nodes.size <= maxUnabridgedNodes || withoutDrainSupport !== undefined || speakers === "unknown") return undefined
  const context = buildContext(input)
  if (context === undefined) return { nodes: [] }
  const candidates: RankedCandidate[] = []
  const dead: RankedCandidate[] = []
  const drained: RankedCandidate[] = []
  const considered = speakers === "off" ? nodes.keys() : (speakerNodes ?? speakers.union(nodes))
  for (const node of context.local?.isRequired === true ? context.local.byNode.keys() : considered) {
    const ranked = rankNode(context, node)
    const usual = toUsualRank(ranked)
    if (!isBefore(usual, candidates[maxLiveSpeakersAhead]) || !hasSpeaker(node, input.view)) continue
    const reason = findLiveExclusion(node, context)
    if (reason === "drain-command" || (reason === undefined && usual !== ranked))
      insert(drained, usual, maxDeadSpeakersAhead)
    if (reason !== undefined) continue
    if (speakers === "off" || speakers.has(node)) insert(candidates, ranked, maxLiveSpeakersAhead + 1)
    else insert(dead, ranked, maxDeadSpeakersAhead)
  }
  const cutoff = candidates[maxLiveSpeakersAhead]
  const listed = [...candidates, ...[...dead, ...drained].filter((ranked) => isBefore(ranked, cutoff))]
  // A node that `spread` prefers can win even if it would otherwise rank low.
  const { spread = [] } = getElectionPrecedence(context.ip, context.policies)
  const names = new Set([nodeName, ...listed.map(({ node }) => node), ...spread])
  return omitUndefined({ nodes: [...names].sort(), cutoff })
}

/** Returns true if `node` is eligible and ranks above the cutoff. */
export function entersShortlist(node: string, topRankedNodes: ElectionShortlist, input: ElectionInput): boolean {
  const context = buildContext(input)
  if (context === undefined || !isBefore(toUsualRank(rankNode(context, node)), topRankedNodes.cutoff)) return false
  const reason = findLiveExclusion(node, context)
  // A drained node still matters to the election: speakers that have not yet learned of the drain may elect it.
  return reason === undefined || reason === "drain-command"
}

/** Returns true if the node has a speaker, alive or not. Without gossip, every Node counts. */
export function hasSpeaker(node: string, { speakers, speakerNodes, nodes }: ClusterView): boolean {
  return (speakerNodes ?? nodes).has(node) || (typeof speakers !== "string" && speakers.has(node))
}

function buildContext({ service, endpoints, view, shared }: ElectionInput): ElectionContext | undefined {
  const found = service && resolveServiceAddresses(service, view)
  if (service === undefined || found === undefined) return undefined
  const advertisements = selectAdvertisements(service, found.pool.l2Advertisements)
  return advertisements.length === 0
    ? undefined
    : buildElectionContext(service, found.ips, advertisements, endpoints, view, shared)
}

const rankNode = ({ ip, advertisements, preferred }: ElectionContext, node: string): RankedCandidate =>
  toRankedCandidate(node, ip, computePreferenceScore(node, advertisements), preferred)

/** Returns a node's rank when it is not the last resort. The shortlist keeps such a node, to explain why it lost. */
function toUsualRank(ranked: RankedCandidate): RankedCandidate {
  if (ranked.lastResort === undefined) return ranked
  const { lastResort: _, ...usual } = ranked
  return usual
}

const isBefore = (ranked: RankedCandidate, cutoff: RankedCandidate | undefined): boolean =>
  cutoff === undefined || compareRanked(ranked, cutoff) < 0

function insert(best: RankedCandidate[], ranked: RankedCandidate, maxLength: number): void {
  const index = best.findIndex((other) => isBefore(ranked, other))
  best.splice(index < 0 ? best.length : index, 0, ranked)
  if (best.length > maxLength) best.pop()
}
