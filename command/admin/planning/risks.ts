import { isDeepStrictEqual } from "node:util"
import { getObjectAt } from "../../../common/json.ts"
import type { ParsedService } from "../../../config/objects.ts"
import { canCarry, resolvePeers } from "../../../config/resolve-peers.ts"
import { sourceDefaults } from "../../../config/resources/address-source.ts"
import { bfdFields } from "../../../config/resources/bfd-profile.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { L2Advertisement, Peer } from "../../../config/snapshot.ts"
import { coversPeer, isLastResortRoute } from "../../../decisions/announcement/route.ts"
import { findServicePool } from "../../../decisions/announcement/service-pool.ts"
import type { ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { deduplicate, formatList } from "../../../diagnosis/text.ts"
import { parseIp } from "../../../protocols/ip.ts"
import type { SourceObject } from "../../../config/address-source/source.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import { findAlteredNodes } from "./announcement-change.ts"
import type { omitUnresolvedPeers } from "./announcements.ts"

// The changes whose outcome only the nodes, the routers or the DHCP server know.

/** The cluster before or after the manifests are applied. */
export interface ClusterSide {
  readonly cluster: ParsedCluster
  readonly active: ReturnType<typeof omitUnresolvedPeers>
  readonly sources: readonly SourceObject[]
  /** The names of the Secrets that the manifests write, and whose present content is unknown. */
  readonly unreadSecrets?: readonly string[]
}

/** A Service before or after the manifests are applied. */
interface ServiceSide {
  readonly service: ParsedService
  readonly announcers: ServiceAnnouncers
}

/** Returns a function that lists, as sentences, why a Service may stop answering. */
export function createRiskFinder(
  before: ClusterSide,
  after: ClusterSide,
): (old: ServiceSide, next: ServiceSide) => readonly string[] {
  const changedPeers = new Map(
    before.active.snapshots
      .keys()
      .map((node) => [node, listChangedPeers(node, before, after)] as const)
      .filter(([, peers]) => peers.size > 0),
  )
  const sourceRisks = findSourceRisks(before, after)

  return (old, next) => {
    const oldPool = findPool(old.service, before)
    const newPool = findPool(next.service, after)
    const risks: string[] = []
    if (old.announcers.layer2 !== undefined && next.announcers.layer2 !== undefined)
      risks.push(...compareLayer2(oldPool?.layer2 ?? [], newPool?.layer2 ?? []))

    // The plan itself lists a node that stops sending to a peer, so only the pairs that stay can be at risk.
    const altered = findAlteredNodes(old.announcers, next.announcers)
    const listSuspects = ({ announcers: { bgp } }: ServiceSide) =>
      bgp.filter(({ node }) => altered.has(node) || changedPeers.has(node))
    const kept = new Set(listSuspects(next).flatMap(({ node, peers }) => peers.map((peer) => `${node} ${peer}`)))
    for (const { node, prefix, peers } of listSuspects(old))
      for (const name of peers.filter((peer) => kept.has(`${node} ${peer}`))) {
        const changed = changedPeers.get(node)?.get(name)
        if (changed && canCarry(changed.peer, prefix.includes(":") ? "ipv6" : "ipv4")) risks.push(changed.risk)
        if (!altered.has(node)) continue
        const was = mergeAttributes(old.announcers, node, prefix, name)
        const is = mergeAttributes(next.announcers, node, prefix, name)
        if (was && is && !isDeepStrictEqual(was, is))
          risks.push(`the route ${prefix} gets other attributes, for which a router may filter it or prefer another`)
      }

    risks.push(...(oldPool?.names.flatMap((name) => sourceRisks.get(name) ?? []) ?? []))
    const isAnnounced = old.announcers.layer2 !== undefined || old.announcers.bgp.length > 0
    if (isAnnounced && !isDeepStrictEqual(old.service.selector, next.service.selector))
      risks.push("the Service's selector changes, and may match no ready Pod")
    return deduplicate(risks)
  }
}

/** Returns the L2Advertisements of a Service, and its pools' names. If it has one pool for each family, a comma joins them. */
function findPool(service: ParsedService, { active: { clusterWide } }: ClusterSide) {
  const ips = service.ingress.flatMap(({ ip }) => parseIp(ip) ?? [])
  const pool = clusterWide && findServicePool(ips, clusterWide, service)
  const layer2 = pool?.l2Advertisements.filter((one) => selectorsAllow(one.serviceSelectors, service.labels))
  return pool && { names: pool.name.split(","), layer2 }
}

/** Returns the risks of fewer interfaces and of another election policy. It checks each node that may become the leader. */
function compareLayer2(before: readonly L2Advertisement[], after: readonly L2Advertisement[]): readonly string[] {
  const listInterfaces = (advertisements: readonly L2Advertisement[], node: string): "all" | readonly string[] => {
    const lists = advertisements.filter(({ nodes }) => nodes.has(node)).map(({ interfaces }) => interfaces)
    return lists.includes("all") ? "all" : deduplicate(lists.flat())
  }
  const mayNarrow = after.some(({ interfaces }) => interfaces !== "all")
  const risks = [...new Set(mayNarrow ? after.flatMap(({ nodes }) => [...nodes]) : [])].flatMap((node) => {
    const was = listInterfaces(before, node)
    const is = listInterfaces(after, node)
    if (is === "all" || (was !== "all" && was.every((name) => is.includes(name)))) return []
    return `only ${formatList(is)} will answer, and \`troupe plan\` cannot see the nodes' interfaces`
  })

  const listPolicies = (all: readonly L2Advertisement[]) => new Set(all.flatMap(({ election = [] }) => election))
  if (isDeepStrictEqual(listPolicies(before), listPolicies(after))) return risks
  return [...risks, "the election policy changes, and only the speakers know which node then wins"]
}

/** Returns the attributes that a peer gets with a prefix. Undefined for a last resort, which the plan lists itself. */
function mergeAttributes({ verdicts }: ServiceAnnouncers, node: string, prefix: string, peer: string) {
  const decision = verdicts.get(node)?.decision
  const bgp = decision?.kind === "considered" ? decision.bgp.decision : undefined
  const all = bgp?.kind === "announce" ? bgp.routes : []
  const routes = all.filter((route) => route.prefix === prefix && coversPeer(route, peer))
  if (routes.length === 0 || routes.some(isLastResortRoute)) return undefined
  const fields = ["localPref", "communities", "med", "prepend"] as const
  return new Map(fields.map((field) => [field, new Set(routes.flatMap<string | number>((one) => one[field] ?? []))]))
}

/** Returns, by name, the BGPPeers whose session on this node gets other settings. */
function listChangedPeers(node: string, before: ClusterSide, after: ClusterSide) {
  const listPeers = ({ active }: ClusterSide) => resolvePeers(active.snapshots.get(node)?.peers ?? [], undefined)
  const planned = new Map(listPeers(after).map((peer) => [peer.name, peer]))
  const changed = new Map<string, { readonly peer: Peer; readonly risk: string }>()

  for (const peer of listPeers(before)) {
    const { name } = peer
    const next = planned.get(name)
    if (next === undefined) continue
    const was = Object.entries(groupSettings(peer, before))
    const is = new Map(Object.entries(groupSettings(next, after)))
    const groups = was.flatMap(([group, settings]) => (isDeepStrictEqual(settings, is.get(group)) ? [] : group))
    const secret = findSpec(name, after)?.passwordSecret?.name ?? ""

    if (groups.length > 0) {
      const risk = `BGPPeer ${name} changes its ${formatList(groups)}, so its sessions may drop, and stay down unless the router agrees`
      changed.set(name, { peer, risk })
    } else if (after.unreadSecrets?.includes(secret)) {
      const risk = `the Secret ${secret} may change the password of BGPPeer ${name}, and \`troupe plan\` cannot read the present one`
      changed.set(name, { peer, risk })
    }
  }
  return changed
}

const findSpec = (name: string, { cluster }: ClusterSide) =>
  cluster.configuration.peers.find((peer) => peer.name === name)?.spec

const bfdDefaults = {
  ...Object.fromEntries(Object.entries(bfdFields).map(([field, { fallback }]) => [field, fallback])),
  echoMode: false,
  passiveMode: false,
}

/** Groups a peer's settings under the words that a risk uses for them. The result holds the password, so never print it. */
function groupSettings(peer: Peer, side: ClusterSide) {
  const { name, from, multihop, bfd, isPasswordUnread } = peer
  const { password, ...session } = peer.session
  // `peer.session` lacks `myASN` and `disableMP`, which only the FRR backends may need.
  const { myASN, disableMP = false, passwordSecret } = findSpec(name, side) ?? {}
  const text = typeof password === "object" ? password.reveal() : password
  return {
    "session settings": { session, from, multihop, myASN, disableMP },
    password: { text, unreadSecret: isPasswordUnread && passwordSecret?.name },
    "BFD settings": bfd && { ...bfdDefaults, ...bfd },
  }
}

/** Returns the risk of each AddressSource that is deleted or asks differently, by its name, which is also that of its pool. */
function findSourceRisks(before: ClusterSide, after: ClusterSide): ReadonlyMap<string, string> {
  const risks = new Map<string, string>()
  for (const source of before.sources) {
    const { name } = source
    const next = after.sources.find((other) => other.name === name)
    if (next === undefined)
      risks.set(name, `AddressSource ${name} is deleted. Its pool stays, but nothing renews the addresses any more`)
    else if (!isDeepStrictEqual(selectRequest(source), selectRequest(next)))
      risks.set(name, `AddressSource ${name} asks the network in another way, and may get other addresses or none`)
  }
  return risks
}

/** Returns what a source asks of the network, with its defaults. The plan predicts what the other fields do to the pool. */
function selectRequest({ spec }: SourceObject) {
  const { pool: _pool, routerPrefix, dhcp, ...common } = getObjectAt(spec)
  const { spare: _spare, maximum: _maximum, ...request } = getObjectAt(dhcp)
  const prefixLength = getObjectAt(routerPrefix)["prefixLength"] ?? sourceDefaults.prefixLength
  return { common, dhcp: { sendFromSlotMac: false, ...request }, prefixLength }
}
