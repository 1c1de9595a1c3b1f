import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { SegmentMember as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import { type DownLinks, type NodeMeta, noPassGroup } from "../../cluster/node-meta.ts"
import { hasNotReadyTaint } from "../../config/node-taints.ts"
import type { ParsedNode } from "../../config/objects.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The speakers of the cluster: their Pods, their state in gossip, and their node metadata. */
export interface KnownMembers {
  /** The addresses of the speaker Pods. Undefined until they are listed. */
  readonly speakerAddresses: readonly string[] | undefined
  /** The Pod addresses that gossip was last asked to join. Undefined before the first join. */
  readonly joined: readonly string[] | undefined
  readonly membership: GossipMembership
  /** The last known state of each member. A dead member is kept while its Node exists. */
  readonly byName: ReadonlyMap<string, Member>
  /** The time at which this node last requested a gossip state exchange (push/pull) with each member. */
  readonly lastSyncMs: ReadonlyMap<string, number>
}

/**
 * The gossip member list that layer 2 elections use. After a start or restart, gossip knows only this node, which would win every
 * election. Elections therefore ignore the new list until it includes all speaker Pods or a timeout expires.
 */
export interface GossipMembership {
  readonly speakers: ReadonlySet<string> | "unknown"
  /** The newest gossip member list, even if elections do not use it yet. Undefined until the gossip thread first reports. */
  readonly received?: readonly Member[]
  /** False while a newly started speaker waits for gossip to discover the other speakers. */
  readonly hasDiscoveryEnded: boolean
  /** True while gossip's first attempt to join the other speakers has no result. */
  readonly isJoining?: boolean | undefined
}

export const initialMembership: GossipMembership = {
  speakers: "unknown",
  hasDiscoveryEnded: false,
}

export const initialMembers: KnownMembers = {
  speakerAddresses: undefined,
  joined: undefined,
  membership: initialMembership,
  byName: new Map(),
  lastSyncMs: new Map(),
}

/**
 * Marks the gossip member list as incomplete after gossip restarts. Layer 2 elections keep the old list until the new
 * one is complete.
 */
export const startDiscovery = ({ speakers }: GossipMembership): GossipMembership => ({
  speakers,
  hasDiscoveryEnded: false,
})

/**
 * Stores the latest gossip member list. Layer 2 elections use the list once it includes all speakers, or after a
 * timeout.
 */
export function receiveMembers(
  current: GossipMembership,
  latestMembers: readonly Member[],
  /** The IPs of all speaker Pods. Undefined until the Pods have been listed. */
  expectedSpeakerPodIps: readonly string[] | undefined,
): GossipMembership {
  const next = { ...current, received: latestMembers }
  if (!current.hasDiscoveryEnded && !listsAllSpeakers(latestMembers, current.speakers, expectedSpeakerPodIps))
    return next
  return endDiscovery(next)
}

/**
 * Returns true if this speaker is alone only because the speakers on Ready nodes have not replied yet.
 * On a slow node that takes many seconds, and an election would give it every address.
 */
export function awaitsFirstReply(
  { membership, speakerAddresses = [] }: KnownMembers,
  nodes: ReadonlyMap<string, ParsedNode>,
  nodeName: string,
): boolean {
  if (membership.isJoining !== true || membership.received?.length !== 1) return false
  const hasSpeaker = ({ internalIPs }: ParsedNode) => internalIPs.some((ip) => speakerAddresses.includes(ip))
  return nodes.values().some((node) => node.name !== nodeName && !hasNotReadyTaint(node) && hasSpeaker(node))
}

/** Elections then use the speakers found so far. */
export function endDiscovery(membership: GossipMembership): GossipMembership {
  const { speakers, received } = membership
  if (received === undefined) return { speakers, hasDiscoveryEnded: false }
  return {
    speakers: new Set(received.filter(isLiveMember).map(({ name }) => name)),
    received,
    hasDiscoveryEnded: true,
  }
}

/**
 * Returns true for an alive or suspect member. As in MetalLB, a suspect takes part in layer 2 elections until it is declared
 * dead, because all speakers must agree on the candidates.
 */
export const isLiveMember = ({ state }: Member): boolean => state === "alive" || state === "suspect"

/** Lists the live speakers of the other nodes. */
export const listOtherSpeakers = ({ byName }: KnownMembers, nodeName: string): readonly Member[] =>
  [...byName.values()].filter((member) => member.name !== nodeName && isLiveMember(member))

/** Returns true if gossip lists every expected speaker, alive or dead. */
function listsAllSpeakers(
  received: readonly Member[],
  before: GossipMembership["speakers"],
  speakerAddresses: readonly string[] | undefined,
): boolean {
  if (speakerAddresses === undefined) return false
  const names = new Set(received.map(({ name }) => name))
  const addresses = new Set(received.map(({ address }) => address))
  return (
    speakerAddresses.every((address) => addresses.has(address)) &&
    (before === "unknown" || [...before].every((name) => names.has(name)))
  )
}

const syncIntervalMs = 5_000

/**
 * Decides whether to start a gossip push/pull with a peer that announces the same address as this node. Such a conflict means
 * that one of the two has outdated state. The periodic push/pull could take 30 s or more to fix that.
 */
export function withContestedAddresses(
  members: KnownMembers,
  message: Layer2Event,
  nowMs: number,
): { readonly updatedMembers: KnownMembers; readonly peerToSyncWith: string | undefined } {
  const { event } = message
  if (event.kind !== "contested") return { updatedMembers: members, peerToSyncWith: undefined }
  const { by } = event
  const lastSyncMs = new Map([...members.lastSyncMs].filter(([, atMs]) => nowMs - atMs < syncIntervalMs))
  // One exchange is enough, even if many addresses are in conflict.
  if (lastSyncMs.has(by)) return { updatedMembers: members, peerToSyncWith: undefined }
  return { updatedMembers: { ...members, lastSyncMs: lastSyncMs.set(by, nowMs) }, peerToSyncWith: by }
}

export const toMemberState = (member: Member): WireMember["state"] =>
  isLiveMember(member) ? "alive" : member.state === "left" ? "left" : "dead"

/** Maps the name of each live gossip member to its links that are down. Returns undefined if no member reports such a link. */
export function collectDownLinks({ byName }: KnownMembers): ReadonlyMap<string, DownLinks> | undefined {
  const found = new Map<string, DownLinks>()
  for (const [name, member] of byName)
    if (member.nodeMeta?.downLinks !== undefined && isLiveMember(member)) found.set(name, member.nodeMeta.downLinks)
  return found.size === 0 ? undefined : found
}

/** Collects between which nodes connection draining works. */
export function collectPassGroups(
  members: KnownMembers,
  nodeName: string,
  ownGroup: number,
): ClusterView["passGroups"] {
  const groups = new Map<string, number>()
  for (const { name, nodeMeta } of members.byName.values()) {
    const group = name === nodeName ? ownGroup : nodeMeta?.passGroup
    if (group !== undefined && group !== noPassGroup) groups.set(name, group)
  }
  return groups.size === 0 ? undefined : groups
}

/** Returns undefined if heartbeats are not configured. */
export function decideLiveness(
  config: Pick<AnnouncerConfig, "livenessConfig" | "gossip">,
  { byName }: Pick<KnownMembers, "byName">,
): "on" | { readonly off: string } | undefined {
  if (config.livenessConfig === undefined) return undefined
  if (config.gossip === undefined) return { off: "gossip is disabled" }
  if (!config.livenessConfig.liveness) return { off: "this speaker runs with --layer2-liveness=false" }
  if (byName.size === 0) return { off: "gossip is starting" }
  const sendsHeartbeats = ({ nodeMeta }: Member) => nodeMeta !== undefined && nodeMeta.isLivenessOff !== true
  // Every live speaker must use heartbeats. One that does not would keep answering for an address after another node
  // took it over.
  const other = byName.values().find((member) => isLiveMember(member) && !sendsHeartbeats(member))
  return other === undefined ? "on" : { off: `node ${other.name} does not run a speaker with --layer2-liveness` }
}

/**
 * Stores the latest gossip member list. A member that has disappeared from the list is remembered as dead until its
 * Node is deleted.
 */
export function withMembership(
  members: KnownMembers,
  membership: GossipMembership,
  nodes: ReadonlyMap<string, ParsedNode>,
  nodeName: string,
): KnownMembers {
  const { received, hasDiscoveryEnded } = membership
  const { byName, speakerAddresses } = members
  if (received === undefined || !hasDiscoveryEnded) return { ...members, membership }
  const next = new Map<string, Member>()
  const names = new Set(received.map(({ name }) => name))
  for (const [name, member] of byName) {
    if (!names.has(name) && nodes.has(name)) next.set(name, { ...member, state: "dead" })
  }
  for (const member of received) next.set(member.name, withKnownMeta(member, byName.get(member.name)?.nodeMeta))
  const port = received.find(({ name }) => name === nodeName)?.port
  // Add the speakers that never joined gossip, so that their ARP and NDP replies are not attributed to an unknown
  // device.
  for (const member of buildMembersFromPods(nodes, speakerAddresses, port)) {
    if (!next.has(member.name)) next.set(member.name, member)
  }
  const inOrder = new Map([...next].sort(([a], [b]) => (a < b ? -1 : 1)))
  return { ...members, membership, byName: isDeepStrictEqual(byName, inOrder) ? byName : inOrder }
}

/** Builds a placeholder gossip member, marked as dead, for each node that has a speaker Pod. */
function buildMembersFromPods(
  nodes: ReadonlyMap<string, ParsedNode>,
  speakerAddresses: readonly string[] | undefined,
  port: number | undefined,
): readonly Member[] {
  if (port === undefined) return []
  const speakers = new Set(speakerAddresses)
  return [...nodes.values()].flatMap(({ name, internalIPs }): Member[] => {
    const address = internalIPs.find((ip) => speakers.has(ip))
    return address === undefined ? [] : [{ name, address, port, state: "dead" }]
  })
}

/**
 * Fills in what a member's metadata omits, such as its subnets, from its previous metadata. A member that omits nothing
 * stays the same object, which is quick to compare.
 */
export function withKnownMeta(member: Member, before: NodeMeta | undefined): Member {
  const { nodeMeta } = member
  if (before === undefined || nodeMeta?.subnets !== undefined) return member
  if (nodeMeta === undefined) return isLiveMember(member) ? member : { ...member, nodeMeta: before }
  // A speaker that has not reported its subnets does not know its interfaces yet.
  const { subnets, missingInterfaces } = before
  return { ...member, nodeMeta: omitUndefined({ ...nodeMeta, subnets, missingInterfaces }) }
}
