import { getPartKey } from "../../../decisions/announcement/parts.ts"
import { listLiveNodes } from "../../../decisions/announcement/bgp.ts"
import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { hasLocalTrafficPolicy, listEndpointNodes } from "../../../decisions/announcement/endpoints.ts"
import { findLayer2Leader } from "../../../decisions/announcement/layer2.ts"
import { coversPeer } from "../../../decisions/announcement/route.ts"
import { decideService, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import {
  type ServiceWithEndpoints,
  findSharingParts,
  buildSharedAddress,
} from "../../../decisions/announcement/shared-address.ts"
import { buildShortlist } from "../../../decisions/announcement/shortlist.ts"
import { SecondaryIndex } from "../../../common/collections.ts"
import { parseCurrentAddresses } from "../../../decisions/allocation/request.ts"
import type { Ip, IpFamily } from "../../../protocols/ip.ts"
import { compileConfiguration, compileUsable, type Omissions } from "../../../config/compile.ts"
import type { ConfigResources, ServiceEndpoints, ParsedNode, ParsedService } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import type { ConfigSnapshot } from "../../../config/snapshot.ts"
import type { ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import { createPartialCompiler, narrowSnapshots } from "./node-snapshots.ts"
import { getRoster, type RosterEntry, type SpeakerContext } from "./roster.ts"
import { listCandidates } from "../../../diagnosis/steps/unannounced/reasons.ts"
import { dependsOnHost } from "../../../config/peer-sources.ts"
import { canCarry, resolvePeers } from "../../../config/resolve-peers.ts"
import { deduplicate, formatList } from "../../../diagnosis/text.ts"

/** The configuration that each node's speaker should be running, compiled from the resources. Used to predict announcements. */
export interface ActiveConfiguration
  extends Pick<ParsedCluster, "ignoresExcludeLabel" | "lastResortTaints" | "sharesWithSelectors" | "hasMetallbRules"> {
  readonly snapshots: ReadonlyMap<string, ConfigSnapshot>
  /** A guess for speakers that were not asked: connection draining works between all nodes if it is on. */
  readonly passGroups?: NonNullable<ClusterView["passGroups"]>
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

  const { errors, omissions, tolerated } = everywhere
  const valid = errors.length === 0 && tolerated === undefined ? everywhere.snapshot : undefined
  const narrowed = valid && narrowSnapshots(valid, configuration.nodes)
  const compilePartial = createPartialCompiler(configuration, namespace)
  function compileFor(node: ParsedNode): ConfigSnapshot | undefined {
    const previous = before?.snapshots.get(node.name)
    if (narrowed !== undefined) return narrowed.get(node.name)
    if (omissions === "all") return previous
    if (previous === undefined && !hasMetallbRules) return compilePartial(node)
    return compile(node.name, previous).snapshot
  }

  const snapshots = new Map<string, ConfigSnapshot>()
  for (const node of parsedObjects.nodes.values()) {
    const snapshot = compileFor(node) ?? guess?.snapshot
    if (snapshot !== undefined) snapshots.set(node.name, snapshot)
  }

  const invalid = deduplicate(errors.map(({ object }) => `${object.kind} ${object.name}`))
  return omitUndefined({
    snapshots,
    ignoresExcludeLabel: parsedObjects.ignoresExcludeLabel,
    lastResortTaints: parsedObjects.lastResortTaints,
    hasMetallbRules,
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
  const byAddress = new SecondaryIndex<Ip>()
  for (const [key, service] of services) byAddress.update(key, [], parseCurrentAddresses(service))
  const getServices = (ip: Ip) => byAddress.get(ip).flatMap((key) => services.get(key) ?? [])
  return (own) =>
    [...findSharingParts(parseCurrentAddresses(own), getServices)].flatMap((service) =>
      service.key === own.key ? [] : { service, endpoints: endpoints.get(service.key) },
    )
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

/** An empty result, in which no node announces the Service. It is used for a Service that does not exist. */
export const noAnnouncements: ServiceAnnouncers = { bgp: [], verdicts: new Map() }

/** Returns a function that leaves out the routes which a session cannot carry, because they are of the other family. */
export function createRouteFilter({ snapshots }: ActiveConfiguration) {
  const cache = new Map<string, ReadonlySet<string>>()
  const listUnable = (node: string, family: IpFamily) =>
    cache.getOrInsertComputed(`${node} ${family}`, () => {
      const peers = resolvePeers(snapshots.get(node)?.peers ?? [], undefined)
      return new Set(peers.flatMap((peer) => (canCarry(peer, family) ? [] : peer.name)))
    })
  return (announcers: ServiceAnnouncers = noAnnouncements): ServiceAnnouncers => ({
    ...announcers,
    bgp: announcers.bgp.flatMap((route) => {
      const unable = listUnable(route.node, route.prefix.includes(":") ? "ipv6" : "ipv4")
      if (unable.size === 0) return route
      const peers = route.peers.filter((name) => !unable.has(name))
      return peers.length > 0 ? { ...route, peers } : []
    }),
  })
}

/**
 * All speakers elect the same layer 2 node, so usually only the `leader` needs the election in its verdict. With `shortlist`,
 * that election lists only the first few nodes, as a speaker's does.
 */
export type ElectionDetail = "shortlist" | "leader" | "every-node"

/**
 * Predicts which nodes announce a part of a Service, by computing each speaker's decision.
 * What the Services have in common is cached by the identity of `configurations` and `clusterState`.
 */
export function predictAnnouncements(
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  configurations: ActiveConfiguration,
  clusterState: SpeakerContext,
  detail: ElectionDetail = "leader",
): ServiceAnnouncers {
  const electsOnEveryNode = detail === "every-node"
  const roster = getRoster(configurations)(clusterState)
  const decider = createDecider(service, endpoints, configurations, detail === "shortlist")
  const reported = clusterState.live?.getVerdicts(getPartKey(service))

  const verdicts = new Map<string, ServiceVerdict>()
  const bgp: ServiceAnnouncers["bgp"][number][] = []
  let order: readonly string[] = []
  let isOrderReported = false
  for (const speaker of roster) {
    const { node } = speaker
    const own = reported?.get(node)
    const verdict = own ?? decider.decideAlike(speaker, electsOnEveryNode || order.length === 0)
    verdicts.set(node, verdict)

    const { decision } = verdict
    if (decision.kind !== "considered") continue
    if (order.length === 0 && findLayer2Leader(decision.layer2) !== undefined) {
      order = listCandidates(verdict)
      isOrderReported = own !== undefined
    }
    if (decision.bgp.decision.kind !== "announce") continue
    for (const route of decision.bgp.decision.routes) {
      const peers = route.peers.length === 0 ? speaker.peers : speaker.peers.filter((name) => coversPeer(route, name))
      if (peers.length > 0) bgp.push({ node, prefix: route.prefix, peers })
    }
  }

  const leader = roster.find(({ node }) => node === order[0])
  if (leader === undefined) return { bgp, verdicts }
  // A speaker that was asked has ranked all nodes already. The diagnosis also names those that are the last resort.
  const shortlist =
    detail === "shortlist" || (isOrderReported && !electsOnEveryNode)
      ? [...new Set([...order, ...roster.flatMap(({ node, isLastResort }) => (isLastResort ? node : []))])].sort()
      : undefined
  const verdict = reported?.get(leader.node) ?? decider.decide(leader.view, shortlist)
  verdicts.set(leader.node, verdict)

  const decision = verdict.decision.kind === "considered" ? verdict.decision.layer2.decision : undefined
  // The elected node does not announce the address if it has none of the interfaces that the L2Advertisements list.
  if (decision?.kind !== "announce" || decision.interfacesMissing) return { bgp, verdicts }
  return { layer2: { node: leader.node, interfaces: decision.interfaces }, bgp, verdicts }
}

/** A last resort still needs to know the other nodes, on which its AS path depends. */
const omitElection = (view: ClusterView, isLastResort: boolean): ClusterView => ({
  ...view,
  speakers: "unknown",
  ...(isLastResort && { speakerNodes: new Set(listLiveNodes(view)) }),
})

/** Runs the speakers' decision on one Service. `decideAlike` runs it once for each class of nodes. */
function createDecider(
  service: ParsedService,
  endpoints: ServiceEndpoints | undefined,
  active: ActiveConfiguration,
  isBrief: boolean,
) {
  // Those speakers of MetalLB read no annotation of a Service, not even `allow-shared-ip`.
  const seen = active.sharesWithSelectors ? { ...service, annotations: {} } : service
  function decide(view: ClusterView, nodes?: readonly string[]): ServiceVerdict {
    if (view.speakers === "unknown") return decideService(seen, endpoints, view)
    const shared = buildSharedAddress([{ service: seen, endpoints }, ...active.listSharers(service)], view)
    const input = { service: seen, endpoints, view, shared }
    const shortlist = nodes ? { nodes } : isBrief ? buildShortlist(input) : undefined
    return decideService(seen, endpoints, view, { shared, shortlist })
  }

  const local = hasLocalTrafficPolicy(service) ? endpoints : undefined
  const hosts = new Set([...listEndpointNodes(local?.endpoints ?? []), ...(local?.waitingNodes ?? [])])
  const withoutElection: ServiceVerdict[] = []
  const withElection: ServiceVerdict[] = []

  function decideAlike({ node, view, classId, isLastResort }: RosterEntry, shouldElect: boolean): ServiceVerdict {
    const isAlike = !hosts.has(node)
    const plain = (isAlike ? withoutElection[classId] : undefined) ?? decide(omitElection(view, isLastResort))
    if (isAlike) withoutElection[classId] = plain
    if (!shouldElect || getLayer2(plain)?.decision.kind !== "undecided") return plain

    const isLeader = (verdict: ServiceVerdict) => {
      const layer2 = getLayer2(verdict)
      return layer2 !== undefined && findLayer2Leader(layer2) === node
    }
    const known = isAlike ? withElection[classId] : undefined
    const elected = known === undefined || isLeader(known) ? decide(view) : known
    if (isAlike && !isLeader(elected)) withElection[classId] = elected
    return elected
  }
  return { decide, decideAlike }
}

const getLayer2 = ({ decision }: ServiceVerdict) => (decision.kind === "considered" ? decision.layer2 : undefined)
