import type { BgpReason } from "../../decisions/announcement/bgp.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Layer2Reason } from "../../decisions/announcement/layer2-reasons.ts"
import { decideService, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import {
  type ServiceWithEndpoints,
  servicesSharing,
  sharedAddressOf,
} from "../../decisions/announcement/shared-address.ts"
import { NameIndex } from "../../common/collections.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { compile } from "../../config/compile.ts"
import type { ConfigurationFacts, EndpointFacts, NodeFacts, ServiceFacts } from "../../config/facts.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import { selectsAny } from "../../config/selector.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import type { Announced } from "../../diagnosis/known.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterFacts } from "../manifests/facts.ts"
import type { Told } from "./told.ts"

/** What a speaker on each node has in force. */
export interface InForce extends Pick<ClusterFacts, "ignoresExcludeLabel"> {
  readonly snapshots: ReadonlyMap<string, Snapshot>
  /** Returns the other Services that hold an election together with a Service. */
  readonly sharersOf: (service: ServiceFacts) => readonly ServiceWithEndpoints[]
  /** The configuration of all nodes together, and of what is for no node. Absent: no configuration is valid. */
  readonly whole?: Snapshot
  /** Of the newest resources, whichever node they are for. */
  readonly faults: readonly ConfigurationFault[]
  /** The snapshots are made without these, since they are not valid. Absent: nothing is left out. */
  readonly without?: readonly string[]
}

/**
 * A configuration that is not valid leaves what was in force before. Where that is not known, what is valid of the newest
 * comes closest to it. Peers of other nodes do not keep a node back.
 */
export function inForce(facts: ClusterFacts, namespace: string, before?: InForce): InForce {
  const snapshots = new Map<string, Snapshot>()
  const { peers, bgpAdvertisements } = facts.configuration
  const differs = [...peers, ...bgpAdvertisements].some(({ spec }) => (spec.nodeSelectors ?? []).length > 0)
  const everywhere = compile(facts.configuration, { namespace })
  const sound = everywhere.ok || before !== undefined ? undefined : soundPart(facts.configuration, namespace)
  for (const nodeName of facts.nodes.keys()) {
    const compiled = differs ? compile(facts.configuration, { nodeName, namespace }) : everywhere
    const snapshot = compiled.ok ? compiled.value : (before?.snapshots.get(nodeName) ?? sound?.snapshot)
    if (snapshot !== undefined) snapshots.set(nodeName, snapshot)
  }
  return omitUndefined({
    snapshots,
    ignoresExcludeLabel: facts.ignoresExcludeLabel,
    sharersOf: sharersIn(facts),
    whole: everywhere.ok ? everywhere.value : (before?.whole ?? sound?.snapshot),
    faults: everywhere.ok ? [] : everywhere.error,
    without: sound?.without,
  })
}

function sharersIn({ services, endpoints }: ClusterFacts): InForce["sharersOf"] {
  const addressesOf = (service: ServiceFacts | undefined) =>
    service?.ingress.flatMap(({ ip }) => parseIp(ip) ?? []) ?? []
  const byAddress = new NameIndex<Ip>()
  for (const [key, service] of services) byAddress.update(key, [], addressesOf(service))
  return (own) =>
    [
      ...servicesSharing(
        addressesOf(own),
        (ip) => byAddress.get(ip),
        (key) => addressesOf(services.get(key)),
      ),
    ].flatMap((key) => {
      const service = services.get(key)
      return service === undefined || key === own.key ? [] : [{ service, endpoints: endpoints.get(key) }]
    })
}

/** The configuration without the objects that are at fault. Without one of them, others may have lost what they name. */
function soundPart(configuration: ConfigurationFacts, namespace: string) {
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
    const compiled = compile(left, { namespace })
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

export interface Watching {
  readonly nodes: ReadonlyMap<string, NodeFacts>
  readonly speakers: ReadonlySet<string> | "off"
  readonly loadBalancerClass: string
  /** What speakers say themselves. Absent: none was asked. */
  readonly told?: Told
}

/** Nobody announces, and nothing was looked at. */
export const unannounced: Announced = { bgp: [], verdicts: new Map() }

/**
 * Asks every speaker's decision. All of them find the same leader, so unless `inFull` the election is held once: the other
 * nodes' layer 2 verdicts are then left undecided.
 */
export function announced(
  service: ServiceFacts,
  endpoints: EndpointFacts | undefined,
  { snapshots, sharersOf, ignoresExcludeLabel }: InForce,
  watching: Watching,
  inFull = false,
): Announced {
  const verdicts = new Map<string, ServiceVerdict>()
  const bgp: Announced["bgp"][number][] = []
  let leader: string | undefined
  let layer2: Announced["layer2"]
  const speakers = speakerNodes(watching, snapshots)
  const group = [{ service, endpoints }, ...sharersOf(service)]
  const decide = (on: ClusterView) =>
    decideService(service, endpoints, on, {
      shared: on.speakers === "unknown" ? undefined : sharedAddressOf(group, on),
    })
  const ask = (nodeName: string, snapshot: Snapshot, elect: boolean) =>
    watching.told?.verdict(nodeName, service.key) ??
    decide(view(nodeName, snapshot, watching, elect, ignoresExcludeLabel))
  for (const node of speakers) {
    const snapshot = snapshots.get(node)
    if (snapshot === undefined) continue
    const verdict = ask(node, snapshot, inFull || leader === undefined || leader === node)
    verdicts.set(node, verdict)
    const { decision } = verdict
    if (decision.kind !== "considered") continue
    leader ??= leaderIn(decision.layer2.because)
    if (decision.bgp.decision.kind !== "announce") continue
    for (const { prefix, peers } of decision.bgp.decision.routes) {
      const to = peersOf(watching.told?.peers(node) ?? peersFor(snapshot, watching.nodes.get(node)), peers)
      if (to.length > 0) bgp.push({ node, prefix, peers: to })
    }
  }
  // The leader may have been asked before it was known to be one.
  const own = leader === undefined ? undefined : snapshots.get(leader)
  if (leader !== undefined && own !== undefined) {
    const verdict = ask(leader, own, true)
    verdicts.set(leader, verdict)
    const decision = verdict.decision.kind === "considered" ? verdict.decision.layer2.decision : undefined
    // It leads, and answers nowhere.
    if (decision?.kind === "announce" && !decision.interfacesMissing)
      layer2 = { node: leader, interfaces: decision.interfaces }
  }
  return omitUndefined({ layer2, bgp, verdicts })
}

/** Every node counts where no speaker Pod is known. */
function speakerNodes({ nodes, speakers, told }: Watching, snapshots: InForce["snapshots"]): readonly string[] {
  const all = told?.speakers ?? speakers
  return [...(all === "off" ? nodes.keys() : all)].filter((node) => snapshots.has(node)).sort()
}

export const leaderIn = (because: readonly Layer2Reason[]): string | undefined =>
  because.flatMap((reason) => (reason.rule === "election" ? reason.candidates : []))[0]?.node

function view(
  nodeName: string,
  snapshot: Snapshot,
  watching: Watching,
  elect: boolean,
  ignoreExcludeLoadBalancer: boolean,
): ClusterView {
  const { nodes, loadBalancerClass, told } = watching
  const speakers = told?.speakers ?? watching.speakers
  return {
    nodeName,
    snapshot,
    nodes,
    speakers: elect ? speakers : "unknown",
    ...(loadBalancerClass !== "" && { loadBalancerClass }),
    ignoreExcludeLoadBalancer,
  }
}

/** The peers that this node has. */
const peersFor = (snapshot: Snapshot, node: NodeFacts | undefined): readonly string[] =>
  snapshot.peers.filter(({ nodeSelectors }) => selectsAny(nodeSelectors, node?.labels ?? {})).map(({ name }) => name)

/** Those that the route goes to. */
const peersOf = (peers: readonly string[], named: readonly string[]): readonly string[] =>
  peers.filter((name) => named.length === 0 || named.includes(name))

export const bgpReasons = (verdict: ServiceVerdict | undefined): readonly BgpReason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.bgp.because : []
export const layer2Reasons = (verdict: ServiceVerdict | undefined): readonly Layer2Reason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.layer2.because : []
