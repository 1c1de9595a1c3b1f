import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { coversPeer } from "../../../decisions/announcement/route.ts"
import { decideService, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import {
  type ServiceWithEndpoints,
  findSharingServices,
  buildSharedAddress,
} from "../../../decisions/announcement/shared-address.ts"
import { SecondaryIndex } from "../../../common/collections.ts"
import { type Ip, parseIp } from "../../../protocols/ip.ts"
import { compileConfiguration, compileUsable, type Omissions } from "../../../config/compile.ts"
import type { ConfigResources, ServiceEndpoints, ParsedNode, ParsedService } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { ConfigSnapshot } from "../../../config/snapshot.ts"
import type { ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import type { LiveSpeakerState } from "./live-state.ts"
import { listCandidates } from "../../../diagnosis/steps/unannounced/reasons.ts"
import { dependsOnHost, hasSources } from "../../../config/peer-sources.ts"
import { resolvePeers } from "../../../config/resolve-peers.ts"
import { deduplicate, formatList } from "../../../diagnosis/text.ts"

/** The configuration that each node's speaker should be running, compiled from the resources. Used to predict announcements. */
export interface ActiveConfiguration
  extends Pick<ParsedCluster, "ignoresExcludeLabel" | "lastResortTaints" | "sharesWithSelectors"> {
  readonly snapshots: ReadonlyMap<string, ConfigSnapshot>
  /** A guess for speakers that were not asked: connection draining works between all nodes if it is on. */
  readonly passGroups?: ClusterView["passGroups"]
  /** Returns the other Services that share an IP address, and therefore a layer 2 election, with this Service. */
  readonly listSharers: (service: ParsedService) => readonly ServiceWithEndpoints[]
  /**
   * The configuration for the whole cluster, with the BGPPeers and BGPAdvertisements of all nodes. Absent if no valid
   * configuration can be built.
   */
  readonly clusterWide?: ConfigSnapshot
  /** The validation errors in the current MetalLB resources, for the whole cluster. */
  readonly errors: readonly ValidationError[]
  /** The invalid objects that were left out of the compiled configuration, as `Kind name`. Absent if there are none. */
  readonly omitted?: readonly string[]
  /** What a speaker leaves out after a restart. Absent if the resources are valid. */
  readonly omissions?: Omissions
}

/**
 * Compiles the MetalLB resources into one speaker configuration per node.
 * @param before The previous configurations, which running speakers keep in place of invalid resources. Without them, the result
 *   is that of speakers that have just started.
 */
export function compileActiveConfig(
  parsedObjects: ParsedCluster,
  namespace: string,
  before?: ActiveConfiguration,
): ActiveConfiguration {
  const { configuration, hasMetallbRules } = parsedObjects
  function compile(nodeName: string | undefined, previous: ConfigSnapshot | undefined) {
    const lastValid = before?.errors.length === 0 ? previous : undefined
    const usable = compileUsable(configuration, omitUndefined({ nodeName, namespace }), lastValid, previous)
    const isRejected = hasMetallbRules && usable.errors.length > 0
    return { ...usable, snapshot: (isRejected ? undefined : usable.snapshot) ?? previous }
  }

  const everywhere = compile(undefined, before?.clusterWide)
  // Only the speakers know the configuration that they keep. The valid resources are the best guess.
  const guess = everywhere.snapshot === undefined ? compileValidSubset(configuration, namespace) : undefined

  const { peers, bgpAdvertisements } = configuration
  const { errors, omissions } = everywhere
  const variesByNode =
    (errors.length > 0 && before !== undefined) ||
    peers.some(hasSources) ||
    [...peers, ...bgpAdvertisements].some(({ spec }) => (spec.nodeSelectors ?? []).length > 0)
  const snapshots = new Map<string, ConfigSnapshot>()
  for (const nodeName of parsedObjects.nodes.keys()) {
    const { snapshot = guess?.snapshot } = variesByNode
      ? compile(nodeName, before?.snapshots.get(nodeName))
      : everywhere
    if (snapshot !== undefined) snapshots.set(nodeName, snapshot)
  }

  const invalid = deduplicate(errors.map(({ object }) => `${object.kind} ${object.name}`))
  return omitUndefined({
    snapshots,
    ignoresExcludeLabel: parsedObjects.ignoresExcludeLabel,
    lastResortTaints: parsedObjects.lastResortTaints,
    sharesWithSelectors: parsedObjects.sharesWithSelectors,
    passGroups: parsedObjects.hasDraining ? new Map(snapshots.keys().map((node) => [node, 1])) : undefined,
    listSharers: createSharerLookup(parsedObjects),
    clusterWide: everywhere.snapshot ?? guess?.snapshot,
    errors,
    omitted: errors.length === 0 ? undefined : (guess?.without ?? invalid),
    omissions,
  })
}

function createSharerLookup({ services, endpoints }: ParsedCluster): ActiveConfiguration["listSharers"] {
  const listAddresses = (service: ParsedService | undefined) =>
    service?.ingress.flatMap(({ ip }) => parseIp(ip) ?? []) ?? []
  const byAddress = new SecondaryIndex<Ip>()
  for (const [key, service] of services) byAddress.update(key, [], listAddresses(service))
  return (own) =>
    [
      ...findSharingServices(
        listAddresses(own),
        (ip) => byAddress.get(ip),
        (key) => listAddresses(services.get(key)),
      ),
    ].flatMap((key) => {
      const service = services.get(key)
      return service === undefined || key === own.key ? [] : [{ service, endpoints: endpoints.get(key) }]
    })
}

/** Removes from each node's configuration the BGPPeers that its labels and annotations leave without a session, and says why. */
export function omitUnresolvedPeers(
  active: ActiveConfiguration,
): ActiveConfiguration & { readonly notes: readonly string[] } {
  const missing: { readonly node: string; readonly name: string; readonly reason: string }[] = []
  const snapshots = new Map(
    active.snapshots.entries().map(([node, snapshot]) => {
      const peers = resolvePeers(snapshot.peers, undefined).filter(({ name, session: { unresolved: reason } }) => {
        if (reason !== undefined) missing.push({ node, name, reason })
        return reason === undefined
      })
      return [node, peers.length === snapshot.peers.length ? snapshot : { ...snapshot, peers }]
    }),
  )

  const notes = [...Map.groupBy(missing, ({ name, reason }) => `${name} ${reason}`).values()].map(
    (same) =>
      `BGPPeer ${same[0]?.name} has no session on ${formatList(same.map(({ node }) => node))}, because ${same[0]?.reason}`,
  )
  const unchecked = (active.clusterWide?.peers ?? [])
    .filter(dependsOnHost)
    .map(({ name }) => `BGPPeer ${name} reads each node's routes or addresses, which \`troupe plan\` cannot see`)
  return { ...active, snapshots, notes: [...notes, ...unchecked] }
}

/** Removes invalid MetalLB resources until the rest compiles. Returns undefined if no valid configuration remains. */
function compileValidSubset(configuration: ConfigResources, namespace: string) {
  const lists = {
    IPAddressPool: "pools",
    L2Advertisement: "l2Advertisements",
    BGPAdvertisement: "bgpAdvertisements",
    BGPPeer: "peers",
    Community: "communities",
    BFDProfile: "bfdProfiles",
  } as const

  const without = new Set<string>()
  let left = configuration
  for (;;) {
    const compiled = compileConfiguration(left, { namespace })
    if (compiled.ok) return { snapshot: compiled.value, without: [...without] }
    const before = without.size
    for (const { object } of compiled.error) {
      without.add(`${object.kind} ${object.name}`)
      const list = lists[object.kind]
      left = { ...left, [list]: (left[list] ?? []).filter(({ name }) => name !== object.name) }
    }
    if (without.size === before) return undefined
  }
}

/** The cluster state that is needed to predict which nodes announce a Service. */
export interface SpeakerContext {
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly speakers: ReadonlySet<string> | "off"
  readonly loadBalancerClass: string
  /** The state that running speakers reported. Absent if none was queried. */
  readonly live?: LiveSpeakerState
}

/** An empty result, in which no node announces the Service. It is used for a Service that does not exist. */
export const noAnnouncements: ServiceAnnouncers = { bgp: [], verdicts: new Map() }

/**
 * Predicts which nodes announce a Service, by computing each speaker's decision. All speakers elect the same layer 2
 * node, so by default the election is not repeated for each of them. Set `electsOnEveryNode` to repeat it.
 */
export function predictAnnouncements(
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  configurations: ActiveConfiguration,
  clusterState: SpeakerContext,
  electsOnEveryNode = false,
): ServiceAnnouncers {
  const { snapshots, listSharers } = configurations
  // Those speakers of MetalLB read no annotation of a Service, not even `allow-shared-ip`.
  const seen = configurations.sharesWithSelectors ? { ...service, annotations: {} } : service
  const group = [{ service: seen, endpoints }, ...listSharers(service)]
  const decide = (on: ClusterView) =>
    decideService(seen, endpoints, on, {
      shared: on.speakers === "unknown" ? undefined : buildSharedAddress(group, on),
    })
  const decideOn = (nodeName: string, snapshot: ConfigSnapshot, shouldElect: boolean) =>
    clusterState.live?.getVerdict(nodeName, service.key) ??
    decide(buildClusterView(nodeName, snapshot, clusterState, shouldElect, configurations))

  const verdicts = new Map<string, ServiceVerdict>()
  const bgp: ServiceAnnouncers["bgp"][number][] = []
  let leader: string | undefined
  const speakers = listSpeakerNodes(clusterState, snapshots)
  for (const node of speakers) {
    const snapshot = snapshots.get(node)
    if (snapshot === undefined) continue
    const verdict = decideOn(node, snapshot, electsOnEveryNode || leader === undefined || leader === node)
    verdicts.set(node, verdict)

    const { decision } = verdict
    if (decision.kind !== "considered") continue
    leader ??= listCandidates(verdict)[0]
    if (decision.bgp.decision.kind !== "announce") continue
    for (const route of decision.bgp.decision.routes) {
      const active = clusterState.live?.getPeers(node) ?? listNodePeers(snapshot, clusterState.nodes.get(node))
      const peers = active.filter((name) => coversPeer(route, name))
      if (peers.length > 0) bgp.push({ node, prefix: route.prefix, peers })
    }
  }

  // Look up the configuration of the node that won the layer 2 election, to predict which interfaces it announces on.
  const own = leader === undefined ? undefined : snapshots.get(leader)
  let layer2: ServiceAnnouncers["layer2"]
  if (leader !== undefined && own !== undefined) {
    const verdict = decideOn(leader, own, true)
    verdicts.set(leader, verdict)
    const decision = verdict.decision.kind === "considered" ? verdict.decision.layer2.decision : undefined
    // The elected node does not announce the address if it has none of the interfaces that the L2Advertisements list.
    if (decision?.kind === "announce" && !decision.interfacesMissing)
      layer2 = { node: leader, interfaces: decision.interfaces }
  }
  return omitUndefined({ layer2, bgp, verdicts })
}

/** Returns the nodes with a speaker, or all nodes if no speaker Pod is known. */
function listSpeakerNodes(
  { nodes, speakers, live }: SpeakerContext,
  snapshots: ActiveConfiguration["snapshots"],
): readonly string[] {
  const all = live?.speakers ?? speakers
  return [...(all === "off" ? nodes.keys() : all)].filter((node) => snapshots.has(node)).sort()
}

function buildClusterView(
  nodeName: string,
  snapshot: ConfigSnapshot,
  clusterState: SpeakerContext,
  shouldElect: boolean,
  { ignoresExcludeLabel, lastResortTaints, passGroups }: ActiveConfiguration,
): ClusterView {
  const { nodes, loadBalancerClass, live } = clusterState
  const speakers = live?.speakers ?? clusterState.speakers
  return omitUndefined({
    nodeName,
    snapshot,
    nodes,
    speakers: shouldElect ? speakers : "unknown",
    loadBalancerClass: loadBalancerClass || undefined,
    ignoreExcludeLoadBalancer: ignoresExcludeLabel,
    lastResortTaints,
    passGroups,
  })
}

/** Returns the names of the BGPPeers that select the node. */
const listNodePeers = (snapshot: ConfigSnapshot, node: ParsedNode | undefined): readonly string[] =>
  snapshot.peers
    .filter(({ nodeSelectors }) => selectorsAllow(nodeSelectors, node?.labels ?? {}))
    .map(({ name }) => name)
