import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import {
  selectAdvertisements,
  listConsideredNodes,
  type ElectionScope,
  buildElectionContext,
  computePreferenceScore,
  findLiveExclusion,
  filterBySubnet,
} from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import type { ElectionPrecedence } from "./criteria.ts"
import { rankCandidates } from "./election.ts"
import { mergeInterfaces } from "./interfaces.ts"
import { getElectionPrecedence } from "./policies.ts"
import type { ProtocolDecisions } from "./service.ts"

/**
 * This node's rank in the layer 2 election for a Service, as if all nodes were alive.
 * It lets this node take over before gossip detects a failure.
 */
export interface FailoverRank {
  /** The addresses of the Service. The first address is the input of the election hash. */
  readonly ips: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
  /** The nodes that rank before this node in the election, best first. Nodes without a speaker are omitted. */
  readonly ahead: readonly string[]
  /**
   * True if this node ranks too low in the layer 2 election to be a standby.
   * The list of higher-ranked nodes may then be incomplete.
   */
  readonly isDistant?: true
  /** Maps each node that outranks this node to the interfaces on which it may announce. No entry means all interfaces. */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
  /**
   * The nodes that may wrongly believe that they outrank this node in the layer 2 election.
   * That happens if they miss a gossip update, such as the news that this node has taken over the address.
   */
  readonly aheadWithStaleGossip?: readonly string[]
  /** Set under `sticky`. `isDefaultLeader` is true if this node would win without its claim. */
  readonly sticky?: { readonly isDefaultLeader: boolean }
}

/** The number of standbys for each address. */
export const maxLiveSpeakersAhead = 4
/**
 * The maximum number of dead speakers that a node tracks per address.
 * A speaker that gossip reports as dead may only be cut off, and may still announce the address.
 */
export const maxDeadSpeakersAhead = 16

/**
 * Computes this node's position in the order in which nodes take over a Service's addresses.
 * Returns undefined if this node is not eligible.
 */
export function computeFailoverRank(
  service: ParsedService,
  decisions: ProtocolDecisions,
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  electionOptions: ElectionScope = {},
): FailoverRank | undefined {
  const { ips: all, layer2Ips: ips = all, layer2 } = decisions
  const me = view.nodeName
  const [first, ...others] = ips
  const election = layer2.reasons.find((reason) => reason.rule === "election")
  const { speakers } = view
  if (first === undefined || speakers === "unknown" || speakers === "off") return undefined
  if (election?.candidates.some(({ node }) => node === me) !== true) return undefined
  const advertisements = selectAdvertisements(service, poolAdvertisements)
  const context = buildElectionContext(
    service,
    [first, ...others],
    advertisements,
    endpoints,
    view,
    electionOptions.shared,
  )
  const { policies, preferred } = context
  const nodes = listConsideredNodes(view, speakers, electionOptions).filter(
    (node) => node === me || view.speakerNodes?.has(node) !== false,
  )
  const listEligible = (clusterView: ClusterView): readonly string[] =>
    nodes.filter((node) => findLiveExclusion(node, { ...context, view: clusterView }) === undefined)
  const eligible = listEligible(view)
  const precedence = getElectionPrecedence(election.ip, policies)
  const { claims, spread } = precedence

  const getScore = (node: string) => computePreferenceScore(node, advertisements)
  const rank = (criteria: ElectionPrecedence, among = eligible): readonly string[] =>
    rankCandidates(among, election.ip, getScore, { ...preferred, ...criteria }).map(({ node }) => node)
  // Nodes that gossip reports as dead may still be running and announcing.
  const elected = election.candidates.map(({ node }) => node)
  const canReuseElection = view.withoutDrainSupport === undefined && eligible.length === elected.length
  const order = canReuseElection ? elected : rank(precedence)
  const inElection = listAhead(order, me, speakers)
  // A speaker that is cut off from gossip may not know this node's claim, and so may elect itself.
  const withoutOwnClaim: ElectionPrecedence = omitUndefined({
    // All speakers agree on the first choice of `spread`, which assumes that all nodes are up. The later ones depend on gossip.
    spread: spread?.slice(0, 1),
    claims: claims && new Map([...claims].filter(([node]) => node !== me)),
  })
  const orderWithoutClaim = claims?.has(me) || spread ? rank(withoutOwnClaim) : order
  const ahead = [
    ...inElection,
    ...listAhead(orderWithoutClaim, me, speakers).filter((node) => !inElection.includes(node) && !speakers.has(node)),
  ]
  const { drained, ...undrained } = view
  // Another node may not regard itself as the last resort yet, or any more.
  const getLastResort = (node: string) => (node === me ? preferred.getLastResort?.(me) : undefined)
  const orderWithoutDrains =
    drained === undefined && election.candidates.every(({ lastResort }) => lastResort === undefined)
      ? orderWithoutClaim
      : rank({ ...withoutOwnClaim, getLastResort }, listEligible(undrained))
  const aheadWithStaleGossip = listAhead(orderWithoutDrains, me, speakers).filter((node) => !ahead.includes(node))
  const listCovering = (name: string) => advertisements.filter(({ nodes }) => nodes.has(name))
  const limited = ahead.flatMap((name) => {
    const interfaces = mergeInterfaces(listCovering(name))
    return interfaces === "all" ? [] : [[name, interfaces] as const]
  })
  return omitUndefined({
    ips: electionOptions.shared?.ips ?? ips,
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
