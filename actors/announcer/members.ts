import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { SegmentMember as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import type { DownLinks, NodeMeta } from "../../cluster/node-meta.ts"
import type { NodeFacts } from "../../config/facts.ts"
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
  /** The time of the last push/pull request, by member. */
  readonly lastSyncMs: ReadonlyMap<string, number>
}

/**
 * The member list that elections use. After a start, gossip knows only this node, which would then lead every address.
 * So elections keep the previous list until gossip has found all speaker Pods, or until a time-out.
 */
export interface GossipMembership {
  /** The live speakers that elections count. */
  readonly speakers: ReadonlySet<string> | "unknown"
  /** The newest list from gossip, accepted or not. Undefined if gossip has not reported since it started. */
  readonly received?: readonly Member[]
  /** True once the start-up wait is over. */
  readonly isSettled: boolean
}

export const initialMembership: GossipMembership = { speakers: "unknown", isSettled: false }

export const initialMembers: KnownMembers = {
  speakerAddresses: undefined,
  joined: undefined,
  membership: initialMembership,
  byName: new Map(),
  lastSyncMs: new Map(),
}

/** Restarts the start-up wait after a restart of the gossip thread. */
export const restartMembership = ({ speakers }: GossipMembership): GossipMembership => ({ speakers, isSettled: false })

/**
 * Stores a member list, and accepts it if it is complete or the start-up wait is over. `speakerAddresses` is undefined
 * until the Pods are listed.
 */
export function receiveMembers(
  membership: GossipMembership,
  received: readonly Member[],
  speakerAddresses: readonly string[] | undefined,
): GossipMembership {
  if (!membership.isSettled && !listsAllSpeakers(received, membership.speakers, speakerAddresses))
    return { ...membership, received }
  return acceptMembers({ ...membership, received })
}

/** Ends the start-up wait and uses the current member list. */
export function acceptMembers({ speakers, received }: GossipMembership): GossipMembership {
  if (received === undefined) return { speakers, isSettled: false }
  return { speakers: new Set(received.filter(isLiveMember).map(({ name }) => name)), received, isSettled: true }
}

/**
 * Returns true for an alive or suspect member. As in MetalLB, a suspect stays a candidate until it is declared dead,
 * because all speakers must agree on the candidates.
 */
export const isLiveMember = ({ state }: Member): boolean => state === "alive" || state === "suspect"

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
 * Handles a member that announces an address of this node. One of the two has missed a drain or a claim, and gossip's
 * periodic push/pull takes 30 seconds or more. `syncWith` names the member for an immediate push/pull. It is undefined
 * for other events, and after a recent request.
 */
export function withContestedAddresses(
  members: KnownMembers,
  { event }: Layer2Event,
  nowMs: number,
): { readonly next: KnownMembers; readonly syncWith: string | undefined } {
  if (event.kind !== "contested") return { next: members, syncWith: undefined }
  const { by } = event
  const lastSyncMs = new Map([...members.lastSyncMs].filter(([, atMs]) => nowMs - atMs < syncIntervalMs))
  // Send one push/pull request per member, however many addresses it contests.
  if (lastSyncMs.has(by)) return { next: members, syncWith: undefined }
  return { next: { ...members, lastSyncMs: lastSyncMs.set(by, nowMs) }, syncWith: by }
}

/** Maps a gossip state to alive, left or dead. A suspect counts as alive. */
export const toSegmentMemberState = (member: Member): WireMember["state"] =>
  isLiveMember(member) ? "alive" : member.state === "left" ? "left" : "dead"

/** Returns the links that are down on each live member, by member name, or undefined if there are none. */
export function collectDownLinks({ byName }: KnownMembers): ReadonlyMap<string, DownLinks> | undefined {
  const found = new Map<string, DownLinks>()
  for (const [name, member] of byName)
    if (member.nodeMeta?.downLinks !== undefined && isLiveMember(member)) found.set(name, member.nodeMeta.downLinks)
  return found.size === 0 ? undefined : found
}

/**
 * Returns whether fast fail-over is on, or the reason why it is off. All live speakers must support it, or one would
 * keep answering after a take-over. Returns undefined if it is not configured.
 */
export function decideLiveness(
  config: Pick<AnnouncerConfig, "livenessConfig" | "gossip">,
  { byName }: Pick<KnownMembers, "byName">,
): "on" | { readonly off: string } | undefined {
  if (config.livenessConfig === undefined) return undefined
  if (config.gossip === undefined) return { off: "gossip is disabled" }
  if (!config.livenessConfig.liveness) return { off: "disabled on this speaker" }
  if (byName.size === 0) return { off: "gossip is starting" }
  const sendsHeartbeats = ({ nodeMeta }: Member) => nodeMeta !== undefined && nodeMeta.isLivenessOff !== true
  const other = byName.values().find((member) => isLiveMember(member) && !sendsHeartbeats(member))
  return other === undefined ? "on" : { off: `${other.name} does not send heartbeats` }
}

/**
 * Applies an accepted member list. `byName` also keeps dead members whose Node exists, and keeps its identity if it is
 * unchanged.
 */
export function withMembership(
  members: KnownMembers,
  membership: GossipMembership,
  nodes: ReadonlyMap<string, NodeFacts>,
  nodeName: string,
): KnownMembers {
  const { received, isSettled } = membership
  const { byName, speakerAddresses } = members
  if (received === undefined || !isSettled) return { ...members, membership }
  const next = new Map<string, Member>()
  const names = new Set(received.map(({ name }) => name))
  for (const [name, member] of byName) {
    if (!names.has(name) && nodes.has(name)) next.set(name, { ...member, state: "dead" })
  }
  for (const member of received) {
    const nodeMeta = mergeNodeMeta(member, byName.get(member.name)?.nodeMeta)
    next.set(member.name, nodeMeta === undefined ? member : { ...member, nodeMeta })
  }
  const port = received.find(({ name }) => name === nodeName)?.port
  for (const member of buildMembersFromPods(nodes, speakerAddresses, port)) {
    if (!next.has(member.name)) next.set(member.name, member)
  }
  const inOrder = new Map([...next].sort(([a], [b]) => (a < b ? -1 : 1)))
  return { ...members, membership, byName: isDeepStrictEqual(byName, inOrder) ? byName : inOrder }
}

/**
 * Returns the nodes that have a speaker Pod, as dead members. A speaker that gossip never listed may be in a separate
 * gossip ring, and its announcements are not address conflicts.
 */
function buildMembersFromPods(
  nodes: ReadonlyMap<string, NodeFacts>,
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

/** Returns a member's metadata. A restarted or dead member keeps its previous subnets and claims. */
function mergeNodeMeta(member: Member, before: NodeMeta | undefined): NodeMeta | undefined {
  const { nodeMeta } = member
  if (nodeMeta === undefined) return isLiveMember(member) ? undefined : before
  const subnets = nodeMeta.subnets ?? before?.subnets
  const claims = nodeMeta.claims ?? before?.claims
  return omitUndefined({ ...nodeMeta, subnets, claims })
}
