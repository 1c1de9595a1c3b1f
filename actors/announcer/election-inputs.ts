import { isDeepStrictEqual } from "node:util"
import { minGossipVersionForL2ElectionPolicy, type GossipNodeMeta } from "../../cluster/node-meta.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { ValidatedLoadBalancerConfig } from "../../config/snapshot.ts"
import {
  selectL2AdvertisementsForService,
  listNodesInLayer2Election,
  buildLayer2LeaderElectionInputs,
  type ServicesSharingOneIp,
  computeNodePreferenceScore,
  findReasonNodeCannotBeLayer2Leader,
  findReasonMetallbWouldNotElectNode,
} from "../../decisions/announcement/candidates.ts"
import type { ClusterStateSeenBySpeaker } from "../../decisions/announcement/cluster-view.ts"
import {
  type GossipDataForLayer2Election,
  buildGossipDataForLayer2Election,
} from "../../decisions/announcement/policies.ts"
import { findLayer2AddressesAndPool } from "../../decisions/announcement/service.ts"
import {
  emptyIpToNodeAssignment,
  type IpToNodeAssignment,
  type IpAndNodesThatMayAnnounceIt,
  spreadAddressesOverNodes,
} from "../../decisions/announcement/spread.ts"
import type { CacheOfServicesAndNodes } from "./cache.ts"
import { type KnownGossipMembers, checkIfAllSpeakersSupportFastFailover, isLiveGossipMember } from "./members.ts"
import type { AnnouncerActorConfig } from "./wiring.ts"

/** The last input and result of the election policy `spread`, which distributes addresses evenly over the nodes. */
export interface CachedIpToNodeAssignment {
  readonly candidateNodesPerIp: readonly IpAndNodesThatMayAnnounceIt[]
  readonly assignment: IpToNodeAssignment
}

export const emptyCachedIpToNodeAssignment: CachedIpToNodeAssignment = {
  candidateNodesPerIp: [],
  assignment: emptyIpToNodeAssignment,
}

/**
 * Collects the gossip data for the optional rules that choose which node announces an address. Returns undefined if no
 * L2Advertisement sets such a rule.
 */
export function collectGossipDataForLayer2Election(
  config: AnnouncerActorConfig,
  snapshot: ValidatedLoadBalancerConfig,
  members: KnownGossipMembers,
  ipDistribution: CachedIpToNodeAssignment,
): GossipDataForLayer2Election | undefined {
  if (!usesPolicy(snapshot, () => true)) return undefined
  // Election policies apply only if all live speakers support them. Otherwise the speakers would elect different nodes.
  const metas = new Map<string, GossipNodeMeta>()
  for (const member of members.byName.values()) {
    const { name, nodeMeta } = member
    if (nodeMeta !== undefined) metas.set(name, nodeMeta)
    if (
      !isLiveGossipMember(member) ||
      (nodeMeta !== undefined && nodeMeta.version >= minGossipVersionForL2ElectionPolicy)
    )
      continue
    if (nodeMeta === undefined) return { kind: "off", reason: `node ${name} does not run a Troupe speaker` }
    return {
      kind: "off",
      reason: `the speaker on node ${name} is too old to support the election-policy annotation`,
    }
  }
  const liveness = checkIfAllSpeakersSupportFastFailover(config, members)
  if (liveness === "on") return buildGossipDataForLayer2Election(metas, ipDistribution.assignment)
  if (liveness === undefined) return { kind: "off", reason: "fast failover is not configured" }
  return { kind: "off", reason: `fast failover is off (${liveness.off})` }
}

const usesPolicy = ({ pools }: ValidatedLoadBalancerConfig, matches: (policy: string) => boolean): boolean =>
  pools
    .values()
    .some(({ l2Advertisements }) => l2Advertisements.some(({ election }) => election?.some(matches) === true))

/** Distributes Service addresses evenly over the nodes that may announce them, if an L2Advertisement asks for that. */
export function rebalanceServiceIpsAcrossNodes(
  before: CachedIpToNodeAssignment,
  cache: CacheOfServicesAndNodes,
  view: ClusterStateSeenBySpeaker,
): CachedIpToNodeAssignment {
  if (view.election?.kind !== "on") return before
  const entries = usesPolicy(view.snapshot, (policy) => policy === "spread") ? listSpreadEntries(cache, view) : []
  if (isDeepStrictEqual(entries, before.candidateNodesPerIp)) return before
  const spread = spreadAddressesOverNodes(entries)
  return {
    candidateNodesPerIp: entries,
    // Reuse an unchanged address-to-node assignment, because the caller detects changes by reference.
    assignment: isDeepStrictEqual(spread, before.assignment) ? before.assignment : spread,
  }
}

/**
 * Lists the addresses to distribute evenly over the nodes, in sorted order. Each entry names the nodes that may
 * announce the address.
 */
function listSpreadEntries(
  { records, endpoints }: CacheOfServicesAndNodes,
  view: ClusterStateSeenBySpeaker,
): readonly IpAndNodesThatMayAnnounceIt[] {
  const byIp = new Map<string, IpAndNodesThatMayAnnounceIt>()
  // If Services share an address, the first Service by `namespace/name` determines which nodes may announce it.
  for (const [key, { service, shared }] of [...records].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const entry = service && buildSpreadEntry(service, endpoints.get(key), view, shared)
    if (entry !== undefined && !byIp.has(entry.ip)) byIp.set(entry.ip, entry)
  }
  return [...byIp.values()].sort((a, b) => (a.ip < b.ip ? -1 : 1))
}

/**
 * Returns a Service's address and the nodes that may announce it. Returns undefined unless the address is to be spread
 * evenly over nodes.
 */
function buildSpreadEntry(
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  view: ClusterStateSeenBySpeaker,
  shared: ServicesSharingOneIp | undefined,
): IpAndNodesThatMayAnnounceIt | undefined {
  const { speakers } = view
  const found = findLayer2AddressesAndPool(service, view)
  if (found === undefined || speakers === "unknown") return undefined
  const { ips, pool } = found
  const advertisements = selectL2AdvertisementsForService(service, pool.l2Advertisements)
  const context = buildLayer2LeaderElectionInputs(service, ips, advertisements, endpoints, view, shared)
  if (context.policies?.isSpread !== true) return undefined
  const nodes = listNodesInLayer2Election(view, speakers)
  // Keep only the nodes with the highest `preferredNodeSelectors` score. Addresses are distributed evenly among those
  // nodes.
  const selectPreferred = (among: readonly string[]): readonly string[] => {
    const scores = among.map((node) => computeNodePreferenceScore(node, advertisements))
    const maxScore = Math.max(...scores)
    return among.filter((_, i) => scores[i] === maxScore)
  }
  return {
    ip: context.ips[0],
    allowed: selectPreferred(nodes.filter((node) => findReasonMetallbWouldNotElectNode(node, context) === undefined)),
    candidates: selectPreferred(
      nodes.filter((node) => findReasonNodeCannotBeLayer2Leader(node, context, speakers) === undefined),
    ),
  }
}
