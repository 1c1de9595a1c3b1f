import type { DiagnosisInput } from "./input.ts"
import type { ProbeName } from "./observations.ts"
import { findBgpLastResort, listCandidates } from "./steps/unannounced/reasons.ts"
import { deduplicate } from "./text.ts"

type ProbesByNode = ReadonlyMap<string, readonly ProbeName[]>

/** Which nodes run which probes to diagnose one Service. `troupe diagnose` runs these probes and then checks their results. */
export interface ProbePlan {
  /** The node that answers ARP and NDP. */
  readonly leader: string | undefined
  /** The nodes that probe the Service's addresses with ARP and NDP requests. */
  readonly resolvers: readonly string[]
  /** The nodes that announce the Service by BGP, each paired with the node that sends it test packets (`prober`). */
  readonly nextHops: readonly { readonly node: string; readonly prober: string | undefined }[]
  /** All nodes that announce the Service, and therefore receive its client traffic. */
  readonly announcers: readonly string[]
  /**
   * Returns, by node name, the probes that the node's speaker runs. `troupe status` plans for each Service, and sends no probe.
   * With a getter, V8 would keep each plan until its next full collection.
   */
  readonly listProbes: () => ProbesByNode
  /** The announcing nodes that can watch the command's connections. */
  readonly watchers: readonly string[]
  /** True if no node probes, so that the client's end must decide. That is so if one of MetalLB's nodes announces the Service. */
  readonly isClientOnly: boolean
}

/**
 * The number of nodes that try to resolve a Service's address by ARP or NDP during a diagnosis.
 * One is not enough, because the announcing node cannot answer its own requests.
 */
const resolverCount = 2
const maxEndpointNodes = 3

/** Returns true if some node draws the Service's traffic, so that there is a path to test. */
export const isAnnounced = ({ leader, announcers }: ProbePlan): boolean => leader !== undefined || announcers.length > 0

/** Selects the nodes that probe a Service, and the probes that each of them runs. */
export function planProbes(input: DiagnosisInput): ProbePlan {
  const { announced, sessions = [], silentSpeakers } = input
  const speakers = input.speakers.filter((node) => !silentSpeakers.has(node))

  const down = Map.groupBy(
    sessions.filter(({ state }) => state !== "established"),
    ({ node }) => node,
  )
  const isUp = (node: string, peer: string) => !down.get(node)?.some((session) => session.peer === peer)
  // A node does not count as a next hop if its BGP sessions are all known to be down.
  const connected = announced.bgp
    .filter(({ node, peers }) => peers.some((peer) => isUp(node, peer)))
    .map(({ node }) => node)
    // The routes are sorted by node.
    .filter((node, i, all) => node !== all[i - 1])
  // The router uses a last-resort node only if it has no other.
  const usual = connected.filter((node) => findBgpLastResort(announced.verdicts.get(node)) === undefined)
  const routed = usual.length > 0 ? usual : connected
  const nextHops = routed.map((node, i) => ({
    node,
    prober: routed.length > 1 ? routed.at(i - 1) : speakers.find((other) => other !== node),
  }))

  const leader = announced.layer2?.node
  const announcers =
    leader === undefined || announced.isStandIn ? routed : [leader, ...routed.filter((node) => node !== leader)]

  const canProbe = (node: string) => !input.metallb?.speakers.has(node)
  const all = [...(leader === undefined ? [] : [leader]), ...announced.bgp.map(({ node }) => node)]
  if (!all.every(canProbe)) {
    // MetalLB reports its sessions late, so the command connects even if all seem to be down.
    const possible = announcers.length > 0 ? announcers : deduplicate(all)
    const watchers = possible.filter(canProbe)
    return {
      leader,
      resolvers: [],
      nextHops,
      announcers: possible,
      watchers,
      listProbes: () => new Map(),
      isClientOnly: true,
    }
  }

  const resolvers = leader === undefined ? routed.slice(0, 1) : selectResolvers(input, leader, speakers)
  const roles = { leader, resolvers, nextHops, announcers }
  let probes: ProbesByNode | undefined
  return {
    ...roles,
    watchers: announcers,
    isClientOnly: false,
    listProbes: () => (probes ??= assignProbes(input, roles, speakers)),
  }
}

function assignProbes(
  { announced, endpoints }: DiagnosisInput,
  { leader, resolvers, nextHops, announcers }: Pick<ProbePlan, "leader" | "resolvers" | "nextHops" | "announcers">,
  speakers: readonly string[],
): ProbesByNode {
  const probeNames = new Map<string, readonly ProbeName[]>()
  const add = (node: string, ...more: readonly ProbeName[]) =>
    probeNames.set(node, deduplicate([...(probeNames.get(node) ?? []), ...more]))

  for (const { node, prober } of nextHops) {
    add(node, "routers")
    if (prober !== undefined) add(prober, "routers", "nextHop")
  }
  if (nextHops.length === 0) for (const { node } of announced.bgp.slice(0, 1)) add(node, "sessions")

  for (const node of resolvers) add(node, "answerers", "interfaces")
  if (leader !== undefined) {
    add(leader, "clients")
    for (const node of resolvers) add(node, "ingress")
  }
  for (const node of announcers) add(node, "interfaces", "returnPath", "endpoints")

  const hosts = deduplicate(endpoints.flatMap(({ nodeName }) => nodeName ?? [])).filter((node) =>
    speakers.includes(node),
  )
  if (announcers.length > 0) for (const node of hosts.slice(0, maxEndpointNodes)) add(node, "endpoints")
  return probeNames
}

/**
 * Selects the nodes that test a Service address with ARP or NDP requests. Layer 2 election candidates come first, because they
 * are on the address's network segment. Their order differs for each address, which spreads the load.
 */
function selectResolvers(
  { announced, pool }: DiagnosisInput,
  leader: string,
  speakers: readonly string[],
): readonly string[] {
  const advertised = pool?.l2Advertisements.map(({ nodes }) => nodes) ?? []
  const resolvers = new Set<string>()
  for (const nodes of [listCandidates(announced.verdicts.get(leader)), ...advertised, speakers])
    for (const node of nodes)
      if (node !== leader && speakers.includes(node) && resolvers.add(node).size === resolverCount)
        return [...resolvers]
  return [...resolvers]
}
