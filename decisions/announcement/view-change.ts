import { isDeepStrictEqual } from "node:util"
import { memoize } from "../../common/collections.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClusterView } from "./cluster-view.ts"
import { dependsOnPeers } from "./conflicts.ts"
import { hasLocalTrafficPolicy } from "./endpoints.ts"
import { findIneligibleReason, isDeparting, judgeNode } from "./fitness.ts"
import type { NodeSubnets } from "./policies.ts"
import { type ElectionInput, entersShortlist, hasSpeaker, type ElectionShortlist } from "./shortlist.ts"

/** The changes in the cluster state (`ClusterView`) that can affect which node announces a Service. */
export interface ViewChange {
  /** The names of the nodes whose state changed, not including this speaker's node. */
  readonly nodes: readonly string[]
  /** The changed nodes that may now win a layer 2 election, for example because their speaker came back. */
  readonly promoted: readonly string[]
  /** The nodes, including this one, on which connection draining has begun or ceased to work. */
  readonly regrouped: readonly string[]
  /** The addresses for which `spread` may now prefer other nodes. */
  readonly addresses: ReadonlySet<string>
}

interface ServiceIpsAndTopCandidates {
  readonly ips: readonly Ip[]
  readonly shortlist: ElectionShortlist | undefined
}

/** If more nodes than this change at once, all announcement decisions are recomputed, because most are affected anyway. */
const maxChangedNodes = 64

/**
 * Compares two cluster states and returns the changes that can affect announcements.
 * @returns "all" if every Service must be re-evaluated, or undefined if none must be.
 */
export function compareViews(before: ClusterView, after: ClusterView): ViewChange | "all" | undefined {
  // Whether a fault counts for a Service depends on all other nodes.
  if (after.faults || !isDeepStrictEqual(getClusterWideInputs(before), getClusterWideInputs(after))) return "all"
  const [readBefore, readAfter] = [createNodeReader(before), createNodeReader(after)]
  const nodes: string[] = []
  const promoted: string[] = []
  for (const node of listNodesToCompare(before, after)) {
    const isOwn = node === after.nodeName
    if (!isOwn && !hasSpeaker(node, before) && !hasSpeaker(node, after)) continue
    const [old, now] = [readBefore(node), readAfter(node)]
    const hasSameInputs = old.inputs === now.inputs
    if (hasSameInputs && old.isAlive === now.isAlive && old.ineligibleReason === now.ineligibleReason) continue
    // A node without a link announces only if no other node has one, so a change to one node can affect any other.
    if (isOwn || after.downLinks !== undefined || nodes.push(node) > maxChangedNodes) return "all"
    // The AS path of a departing node depends on all others.
    if (isDeparting(after, after.nodeName)) return "all"
    // A node outside a shortlist may now win. Speakers that missed it would keep the old leader.
    if (!hasSameInputs || !old.isAlive || old.ineligibleReason !== undefined) promoted.push(node)
  }
  const addresses = findChangedAddresses(before, after)
  const grouped = new Set([...(before.passGroups?.keys() ?? []), ...(after.passGroups?.keys() ?? [])])
  const regrouped = [...grouped].filter((node) => before.passGroups?.get(node) !== after.passGroups?.get(node))
  return nodes.length + addresses.size + regrouped.length === 0 ? undefined : { nodes, promoted, regrouped, addresses }
}

/**
 * Returns true if a change in the cluster requires a new announcement decision for a Service. `input` is the state after the
 * change.
 */
export function isAffected(
  change: ViewChange,
  previousDecision: ServiceIpsAndTopCandidates,
  input: ElectionInput,
): boolean {
  const { nodes, promoted, regrouped, addresses } = change
  const { ips, shortlist } = previousDecision
  const { service, endpoints, shared } = input
  if ((shared?.ips ?? ips).some((ip) => addresses.has(ip))) return true
  if (service?.additional !== undefined && addresses.size > 0) return true
  // The nodes of the endpoints decide whether a terminating Pod is left early. The reports and connection draining count them too.
  const hasChanged = (node: string) => nodes.includes(node) || regrouped.includes(node)
  const isLocal = service !== undefined && hasLocalTrafficPolicy(service)
  if (isLocal && endpoints?.endpoints.some(({ nodeName = "" }) => hasChanged(nodeName))) return true
  if (isLocal && endpoints?.waitingNodes?.some(hasChanged)) return true
  if (shared?.local.byNode.keys().some(hasChanged)) return true
  if (shortlist === undefined) return nodes.length > 0
  if (nodes.some((node) => shortlist.nodes.includes(node))) return true
  return promoted.some((node) => entersShortlist(node, shortlist, input))
}

/** If only speakers have left or returned, the other nodes need no comparison. */
function listNodesToCompare(before: ClusterView, after: ClusterView): ReadonlySet<string> {
  const { speakers: old, ...oldRest } = before
  const { speakers: now, ...rest } = after
  if (typeof old !== "string" && typeof now !== "string" && isDeepStrictEqual(oldRest, rest))
    return old.symmetricDifference(now)
  return new Set([after.nodeName, ...listNodes(before), ...listNodes(after)])
}

const listNodes = ({ nodes, speakers, speakerNodes = new Set() }: ClusterView): readonly string[] => [
  ...nodes.keys(),
  ...speakerNodes,
  ...(typeof speakers === "string" ? [] : speakers),
]

/** Returns the inputs of announcement decisions that affect all Services, such as the pools. Omits per-node data. */
const getClusterWideInputs = (view: ClusterView) => ({
  ...view,
  nodes: undefined,
  api: view.api?.ip,
  drained: undefined,
  speakerNodes: undefined,
  lastResort: undefined,
  passGroups: undefined,
  missingInterfaces: undefined,
  nodesWithoutPeer: undefined,
  speakers: typeof view.speakers === "string" ? view.speakers : undefined,
  election: view.election?.kind,
  peers: view.snapshot.pools.values().some(dependsOnPeers) && view.snapshot.peers.map(({ name }) => name),
  snapshot: omitNodes(view.snapshot),
})

const omitNodes = memoize(({ pools }: ConfigSnapshot) =>
  [...pools.values()].map(({ name, blocks, l2Advertisements, bgpAdvertisements }) => ({
    name,
    blocks,
    layer2: l2Advertisements.map((advertisement) => ({ ...advertisement, nodes: undefined, scores: undefined })),
    bgp: bgpAdvertisements.map((advertisement) => ({ ...advertisement, nodes: undefined })),
  })),
)

/** Returns a function that collects everything about one node that announcement decisions depend on. */
function createNodeReader(view: ClusterView) {
  const { nodes, speakers, nodesWithoutPeer, election, snapshot } = view
  const { layer2, bgp } = listAdvertisements(snapshot)
  return (node: string) => ({
    isAlive: typeof speakers === "string" || speakers.has(node),
    ineligibleReason: findIneligibleReason(view, node),
    inputs: [
      nodes.has(node),
      hasSpeaker(node, view),
      nodesWithoutPeer?.has(node) === true,
      judgeNode(view, node),
      speakers === "off" && nodes.get(node)?.notReady === undefined,
      view.missingInterfaces?.get(node),
      layer2.map((advertisement) => advertisement.nodes.has(node) && (advertisement.scores.get(node) ?? 0)),
      bgp.map((advertisement) => advertisement.nodes.has(node)),
      election?.kind === "on" && formatSubnets(election.subnets.get(node)),
    ].join(" "),
  })
}

const formatSubnets = (subnets: NodeSubnets | undefined): string | undefined =>
  subnets && [subnets.isTruncated, ...subnets.list.map((subnet) => `${subnet.interface}=${subnet.prefix.text}`)].join()

/** Lists each advertisement once, even if it selects many pools. */
function listAdvertisements({ pools }: ConfigSnapshot) {
  const deduplicate = <Named extends { readonly name: string }>(all: Iterable<Named>) => [
    ...new Map(Array.from(all, (advertisement) => [advertisement.name, advertisement])).values(),
  ]
  return {
    layer2: deduplicate(pools.values().flatMap((pool) => pool.l2Advertisements)),
    bgp: deduplicate(pools.values().flatMap((pool) => pool.bgpAdvertisements)),
  }
}

function findChangedAddresses(
  { election: before }: ClusterView,
  { election: after }: ClusterView,
): ReadonlySet<string> {
  if (before?.kind !== "on" || after?.kind !== "on" || before.spread === after.spread) return new Set()
  const [old, now] = [before.spread.orders, after.spread.orders]
  return new Set([...old.keys(), ...now.keys()].filter((ip) => !isDeepStrictEqual(old.get(ip), now.get(ip))))
}
