import { omitUndefined } from "../../common/omit-undefined.ts"
import type { EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import {
  selectAdvertisements,
  listConsideredNodes,
  type ElectionScope,
  buildElectionContext,
  computePreferenceScore,
  findExclusionIfAlive,
  filterBySubnet,
} from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { type ElectionPrecedence, rankCandidates } from "./election.ts"
import { mergeInterfaces } from "./interfaces.ts"
import { getElectionPrecedence } from "./policies.ts"
import type { ServiceDecision } from "./service.ts"

/** This node's place in the election for a Service, counted as if all nodes were alive. */
export interface FailoverRank {
  /** The addresses of the Service. The election hashes the first one. */
  readonly ips: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
  /** The speakers that rank before this node, best first. Nodes without a speaker are left out. */
  readonly ahead: readonly string[]
  /** Set if this node is not a standby, because more than `maxLiveSpeakersAhead` live speakers rank before it. `ahead` is truncated. */
  readonly isDistant?: true
  /**
   * The interfaces of each node in `ahead` that is restricted to some interfaces. Absent if no such node is
   * restricted.
   */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
  /**
   * Further nodes that rank before this one for a speaker that has not yet learned of this node's `sticky` claim, or of
   * their drain. Absent if there are none.
   */
  readonly aheadWithStaleGossip?: readonly string[]
  /**
   * Details for the election policy `sticky`, if it applies. `isDefaultLeader` is true if this node would also be
   * elected without any claim.
   */
  readonly sticky?: { readonly isDefaultLeader: boolean }
}

/** A node is a standby for an address if at most this many living speakers rank before it. */
export const maxLiveSpeakersAhead = 4
/** Limits the dead speakers in `ahead`. They are listed because a speaker behind a gossip partition may still announce. */
export const maxDeadSpeakersAhead = 16

/**
 * Ranks this node as if all speakers were alive. Fast fail-over uses this order before gossip detects a failure.
 * Returns undefined if this node is not a candidate.
 */
export function computeFailoverRank(
  service: ServiceFacts,
  { ips: all, layer2Ips: ips = all, layer2 }: Extract<ServiceDecision, { kind: "considered" }>,
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: EndpointFacts | undefined,
  view: ClusterView,
  scope: ElectionScope = {},
): FailoverRank | undefined {
  const me = view.nodeName
  const [first, ...others] = ips
  const election = layer2.reasons.find((reason) => reason.rule === "election")
  const { speakers } = view
  if (first === undefined || speakers === "unknown" || speakers === "off") return undefined
  if (election?.candidates.some(({ node }) => node === me) !== true) return undefined
  const advertisements = selectAdvertisements(service, poolAdvertisements)
  const context = buildElectionContext(service, [first, ...others], advertisements, endpoints, view, scope.shared)
  const { policies, preferred } = context
  const nodes = listConsideredNodes(view, speakers, scope).filter(
    (node) => node === me || view.speakerNodes?.has(node) !== false,
  )
  const listEligible = (clusterView: ClusterView): readonly string[] =>
    nodes.filter((node) => findExclusionIfAlive(node, { ...context, view: clusterView }) === undefined)
  const eligible = listEligible(view)
  const precedence = getElectionPrecedence(election.ip, policies)
  const { claims, spread } = precedence

  const getScore = (node: string) => computePreferenceScore(node, advertisements)
  const rank = (criteria: ElectionPrecedence, among = eligible): readonly string[] =>
    rankCandidates(among, election.ip, getScore, { ...preferred, ...criteria }).map(({ node }) => node)
  // If no speaker is dead, the election has ranked the same nodes already.
  const elected = election.candidates.map(({ node }) => node)
  const canReuseElection = view.withoutDrainSupport === undefined && eligible.length === elected.length
  const order = canReuseElection ? elected : rank(precedence)
  const inElection = listAhead(order, me, speakers)
  // A member behind a partition has not seen this node's `sticky` claim. Use an order that both sides can compute:
  // without the claim, and with only the first node of `spread`.
  const withoutOwnClaim: ElectionPrecedence = omitUndefined({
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
    const interfaces = mergeInterfaces(listCovering(name))
    return interfaces === "all" ? [] : [[name, interfaces] as const]
  })
  return omitUndefined({
    ips: scope.shared?.ips ?? ips,
    interfaces: mergeInterfaces(filterBySubnet(listCovering(me), context)),
    ahead,
    isDistant: elected.indexOf(me) > maxLiveSpeakersAhead || undefined,
    interfacesOf: limited.length > 0 ? Object.fromEntries(limited) : undefined,
    aheadWithStaleGossip: aheadWithStaleGossip.length > 0 ? aheadWithStaleGossip : undefined,
    sticky: policies?.isSticky ? { isDefaultLeader: rank(omitUndefined({ spread }))[0] === me } : undefined,
  })
}

function listAhead(order: readonly string[], self: string, liveMembers: ReadonlySet<string>): readonly string[] {
  let [alive, dead] = [0, 0]
  return order.slice(0, order.indexOf(self)).filter((node) => {
    if (alive > maxLiveSpeakersAhead) return false
    if (!liveMembers.has(node)) return dead++ < maxDeadSpeakersAhead
    alive++
    return true
  })
}
