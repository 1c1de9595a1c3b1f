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
import { rankCandidates } from "./election.ts"
import { mergeInterfaces } from "./interfaces.ts"
import { mayHandOver } from "./layer2.ts"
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
  /** True if this node is no candidate, but may answer until one of the nodes ahead does. */
  readonly isExcluded?: true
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
 * Returns undefined if this node may not answer for them, even in a handover.
 */
export function computeFailoverRank(
  service: ParsedService,
  decisions: ProtocolDecisions,
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  scope: ElectionScope = {},
): FailoverRank | undefined {
  const { ips: all, layer2Ips: ips = all, layer2 } = decisions
  // See `decideService` for an address that has left the election of its sharers.
  const isApart = scope.shared !== undefined && !layer2.reasons.some(({ rule }) => rule === "shared-address")
  const electionOptions = isApart ? {} : scope
  const me = view.nodeName
  const [first, ...others] = ips
  const elected = layer2.reasons.find((reason) => reason.rule === "election")?.candidates.map(({ node }) => node) ?? []
  const { speakers } = view
  if (first === undefined || speakers === "unknown" || speakers === "off") return undefined

  const isExcluded = !elected.includes(me)
  if (isExcluded && !mayHandOver(layer2, me)) return undefined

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
  const eligible = nodes.filter((node) => findLiveExclusion(node, context) === undefined)
  const { ip } = context
  const criteria = { ...preferred, ...getElectionPrecedence(ip, policies) }
  const getScore = (node: string) => computePreferenceScore(node, advertisements)
  const rank = () => rankCandidates(eligible, ip, getScore, criteria).map(({ node }) => node)
  // Nodes that gossip reports as dead may still be running and announcing.
  const order = eligible.length === elected.length ? elected : rank()
  const ahead = listAhead(order, me, speakers)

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
    isExcluded: isExcluded || undefined,
  })
}

function listAhead(order: readonly string[], self: string, liveMembers: ReadonlySet<string>): readonly string[] {
  let alive = 0
  let dead = 0
  return (order.includes(self) ? order.slice(0, order.indexOf(self)) : order).filter((node) => {
    if (alive > maxLiveSpeakersAhead) return false
    if (!liveMembers.has(node)) return dead++ < maxDeadSpeakersAhead
    alive++
    return true
  })
}
