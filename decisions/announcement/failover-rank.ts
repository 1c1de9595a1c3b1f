import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import {
  selectL2AdvertisementsForService,
  listNodesInLayer2Election,
  type Layer2ElectionOptions,
  buildLayer2LeaderElectionInputs,
  computeNodePreferenceScore,
  findReasonLiveNodeCannotBeLayer2Leader,
  dropAdvertisementsIfIpIsOutsideNodeSubnets,
} from "./candidates.ts"
import type { ClusterStateSeenBySpeaker } from "./cluster-view.ts"
import { type NodePreferencesForLayer2Election, rankElectionCandidates } from "./election.ts"
import { mergeAdvertisementInterfaces } from "./interfaces.ts"
import { getNodePreferencesForLayer2Election } from "./policies.ts"
import type { BgpAndLayer2AnnouncementDecisions } from "./service.ts"

/** This node's rank in the layer 2 election for a Service, computed as if all nodes were alive. */
export interface OwnPositionInLayer2FailoverOrder {
  /** The addresses of the Service. The first address is the input of the election hash. */
  readonly ips: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
  /** The nodes that rank before this node in the election, best first. Nodes without a speaker are omitted. */
  readonly ahead: readonly string[]
  /** Set if this node ranks too low in the layer 2 election to be a failover standby for the address. */
  readonly isDistant?: true
  /**
   * By node name, the interfaces on which each higher-ranked node would announce the address.
   * A node that would use all its interfaces has no entry.
   */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
  /**
   * Additional nodes that a speaker with outdated gossip data would rank above this node in the layer 2 election.
   * For example, that speaker may not know yet that one of these nodes is drained.
   */
  readonly aheadWithStaleGossip?: readonly string[]
  /**
   * Set under the election policy `sticky`, which prefers the node that already holds the address. `isDefaultLeader` is true if
   * this node would win the election without that preference.
   */
  readonly sticky?: { readonly isDefaultLeader: boolean }
}

/** The number of standby nodes per address. Standbys are the live nodes that rank next after the layer 2 leader. */
export const maxStandbyNodesPerAddress = 4
/**
 * The maximum number of dead speakers in an address's failover order. Dead speakers that outrank this node matter
 * because they may only be cut off from gossip, and may still announce the address.
 */
export const maxDeadSpeakersInFailoverOrder = 16

/**
 * Computes this node's rank in the election as if all speakers were alive. Fast failover uses the rank to choose the node that
 * takes over before gossip has detected a failure. Returns undefined if this node is not a candidate.
 */
export function computeOwnPositionInFailoverOrder(
  service: ParsedService,
  decisions: BgpAndLayer2AnnouncementDecisions,
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterStateSeenBySpeaker,
  electionOptions: Layer2ElectionOptions = {},
): OwnPositionInLayer2FailoverOrder | undefined {
  const { ips: all, layer2Ips: ips = all, layer2 } = decisions
  const me = view.nodeName
  const [first, ...others] = ips
  const election = layer2.reasons.find((reason) => reason.rule === "election")
  const { speakers } = view
  if (first === undefined || speakers === "unknown" || speakers === "off") return undefined
  if (election?.candidates.some(({ node }) => node === me) !== true) return undefined
  const advertisements = selectL2AdvertisementsForService(service, poolAdvertisements)
  const context = buildLayer2LeaderElectionInputs(
    service,
    [first, ...others],
    advertisements,
    endpoints,
    view,
    electionOptions.shared,
  )
  const { policies, preferred } = context
  const nodes = listNodesInLayer2Election(view, speakers, electionOptions).filter(
    (node) => node === me || view.speakerNodes?.has(node) !== false,
  )
  const listEligible = (clusterView: ClusterStateSeenBySpeaker): readonly string[] =>
    nodes.filter(
      (node) => findReasonLiveNodeCannotBeLayer2Leader(node, { ...context, view: clusterView }) === undefined,
    )
  const eligible = listEligible(view)
  const precedence = getNodePreferencesForLayer2Election(election.ip, policies)
  const { claims, spread } = precedence

  const getScore = (node: string) => computeNodePreferenceScore(node, advertisements)
  const rank = (criteria: NodePreferencesForLayer2Election, among = eligible): readonly string[] =>
    rankElectionCandidates(among, election.ip, getScore, { ...preferred, ...criteria }).map(({ node }) => node)
  // Rank all eligible nodes, including those that gossip reports as dead. Such a node may only be cut off from gossip,
  // and may still announce the address.
  const elected = election.candidates.map(({ node }) => node)
  const canReuseElection = view.withoutDrainSupport === undefined && eligible.length === elected.length
  const order = canReuseElection ? elected : rank(precedence)
  const inElection = listAhead(order, me, speakers)
  // Build the election preferences as seen by a speaker that has lost contact with this node.
  // That speaker has not received this node's request to keep the address.
  const withoutOwnClaim: NodePreferencesForLayer2Election = omitUndefined({
    // Keep only the first preferred node. The others depend on which nodes are up, and speakers may disagree on that.
    spread: spread?.slice(0, 1),
    claims: claims && new Map([...claims].filter(([node]) => node !== me)),
  })
  const orderWithoutClaim = claims?.has(me) || spread ? rank(withoutOwnClaim) : order
  const ahead = [
    ...inElection,
    ...listAhead(orderWithoutClaim, me, speakers).filter((node) => !inElection.includes(node) && !speakers.has(node)),
  ]
  const { drained, ...undrained } = view
  const orderWithoutDrains = drained === undefined ? orderWithoutClaim : rank(withoutOwnClaim, listEligible(undrained))
  const aheadWithStaleGossip = listAhead(orderWithoutDrains, me, speakers).filter((node) => !ahead.includes(node))
  const listCovering = (name: string) => advertisements.filter(({ nodes }) => nodes.has(name))
  const limited = ahead.flatMap((name) => {
    const interfaces = mergeAdvertisementInterfaces(listCovering(name))
    return interfaces === "all" ? [] : [[name, interfaces] as const]
  })
  return omitUndefined({
    ips: electionOptions.shared?.ips ?? ips,
    interfaces: mergeAdvertisementInterfaces(dropAdvertisementsIfIpIsOutsideNodeSubnets(listCovering(me), context)),
    ahead,
    isDistant: elected.indexOf(me) > maxStandbyNodesPerAddress || undefined,
    interfacesOf: limited.length > 0 ? Object.fromEntries(limited) : undefined,
    aheadWithStaleGossip: aheadWithStaleGossip.length > 0 ? aheadWithStaleGossip : undefined,
    sticky: policies?.isSticky ? { isDefaultLeader: rank(omitUndefined({ spread }))[0] === me } : undefined,
  })
}

function listAhead(order: readonly string[], self: string, liveMembers: ReadonlySet<string>): readonly string[] {
  let [alive, dead] = [0, 0]
  return order.slice(0, order.indexOf(self)).filter((node) => {
    if (alive > maxStandbyNodesPerAddress) return false
    if (!liveMembers.has(node)) return dead++ < maxDeadSpeakersInFailoverOrder
    alive++
    return true
  })
}
