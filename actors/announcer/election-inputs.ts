import { isDeepStrictEqual } from "node:util"
import type { NodeMeta } from "../../cluster/node-meta.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import {
  selectAdvertisements,
  listConsideredNodes,
  buildElectionContext,
  type SharedAddress,
  computePreferenceScore,
  findExclusion,
  findMetallbExclusion,
} from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectForSpread } from "../../decisions/announcement/criteria.ts"
import { type ElectionMeta, buildElectionMeta } from "../../decisions/announcement/policies.ts"
import { listForeignSpeakers } from "../../decisions/announcement/ring-rules.ts"
import { resolveServiceAddresses } from "../../decisions/announcement/service.ts"
import {
  emptySpreadAssignment,
  type SpreadAssignment,
  type SpreadPolicyAddress,
  distributeAddresses,
} from "../../decisions/announcement/spread.ts"
import { type AnnouncerCache, buildDecisionInputs } from "./cache.ts"
import { type KnownMembers, decideLiveness, listOtherSpeakers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The last input and result of `spread`. */
export interface SpreadPolicyState {
  readonly candidatesByIp: readonly SpreadPolicyAddress[]
  readonly assignment: SpreadAssignment
}

export const initialSpreadState: SpreadPolicyState = {
  candidatesByIp: [],
  assignment: emptySpreadAssignment,
}

/** Returns undefined if no L2Advertisement sets an election policy. */
export function collectElectionMeta(
  config: AnnouncerConfig,
  snapshot: ConfigSnapshot,
  members: KnownMembers,
  ipDistribution: SpreadPolicyState,
): ElectionMeta | undefined {
  if (!usesPolicy(snapshot, () => true)) return undefined
  const [unaware] = listForeignSpeakers(listOtherSpeakers(members, config.nodeName))
  if (unaware !== undefined) {
    const isTroupe = members.byName.get(unaware)?.nodeMeta !== undefined
    const reason = `node ${unaware} ${isTroupe ? "runs another version of Troupe" : "does not run a Troupe speaker"}`
    return { kind: "off", reason }
  }
  const metas = new Map<string, NodeMeta>()
  for (const { name, nodeMeta } of members.byName.values()) if (nodeMeta !== undefined) metas.set(name, nodeMeta)
  const liveness = decideLiveness(config, members)
  if (liveness === "on") return buildElectionMeta(metas, ipDistribution.assignment)
  if (liveness === undefined) return { kind: "off", reason: "fast failover is not configured" }
  return { kind: "off", reason: `fast failover is off (${liveness.off})` }
}

const usesPolicy = ({ pools }: ConfigSnapshot, matches: (policy: string) => boolean): boolean =>
  pools
    .values()
    .some(({ l2Advertisements }) => l2Advertisements.some(({ election }) => election?.some(matches) === true))

export function updateSpreadAssignment(
  before: SpreadPolicyState,
  cache: AnnouncerCache,
  view: ClusterView,
): SpreadPolicyState {
  if (view.election?.kind !== "on") return before
  const entries = usesPolicy(view.snapshot, (policy) => policy === "spread") ? listSpreadEntries(cache, view) : []
  if (isDeepStrictEqual(entries, before.candidatesByIp)) return before
  const spread = distributeAddresses(entries)
  return {
    candidatesByIp: entries,
    // The caller detects changes by reference.
    assignment: isDeepStrictEqual(spread, before.assignment) ? before.assignment : spread,
  }
}

/** The entries are sorted by address. */
function listSpreadEntries(cache: AnnouncerCache, view: ClusterView): readonly SpreadPolicyAddress[] {
  const byIp = new Map<string, SpreadPolicyAddress>()
  // If Services share an address, the first Service by `namespace/name` determines which nodes may announce it.
  for (const [key, record] of [...cache.records].sort(([a], [b]) => (a < b ? -1 : 1)))
    for (const input of buildDecisionInputs(cache, key, record.service, view)) {
      const entry = input.service && buildSpreadEntry(input.service, input.endpoints, input.view, input.shared)
      if (entry !== undefined && !byIp.has(entry.ip)) byIp.set(entry.ip, entry)
    }
  return [...byIp.values()].sort((a, b) => (a.ip < b.ip ? -1 : 1))
}

/** Returns undefined unless the Service uses `spread`. */
function buildSpreadEntry(
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  shared: SharedAddress | undefined,
): SpreadPolicyAddress | undefined {
  const { speakers } = view
  const found = resolveServiceAddresses(service, view)
  if (found === undefined || speakers === "unknown") return undefined
  const { ips, pool } = found
  const advertisements = selectAdvertisements(service, pool.l2Advertisements)
  const context = buildElectionContext(service, ips, advertisements, endpoints, view, shared)
  if (context.policies?.isSpread !== true) return undefined
  const nodes = listConsideredNodes(view, speakers)
  const getScore = (node: string) => computePreferenceScore(node, advertisements)
  const allowed = nodes.filter((node) => findMetallbExclusion(node, context) === undefined)
  const eligible = nodes.filter((node) => findExclusion(node, context, speakers) === undefined)
  return {
    ip: context.ip,
    allowed: selectForSpread(allowed, getScore, context.preferred, ["always"]),
    candidates: selectForSpread(eligible, getScore, context.preferred, ["always", "for-now"]),
  }
}
