import {
  hashIpAddress,
  type NodeClaimToKeepAnnouncingIp,
  gossipNodeMetaVersion,
  type GossipNodeMeta,
} from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { SpeakerClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectDownLinksAffectingLayer2 } from "../../decisions/announcement/down-links.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2StatusReport } from "../layer2/messages.ts"
import type { CachedServicesByKey } from "./cache.ts"
import { createIpOwnershipChangeLookup, type Layer2AddressTableState } from "./layer2-table.ts"
import type { KnownGossipMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/**
 * The state of the election policy `sticky`, which keeps an address on the node that answers for it. Each node publishes a
 * claim for such addresses in its gossip metadata, and the newest claim wins. `nodeMeta` is the metadata last sent.
 */
export interface LeaderStickinessState {
  /**
   * The addresses that this node claims under the election policy `sticky`. Undefined until addresses are first sent to the layer
   * 2 thread.
   */
  readonly claiming: ClaimsToKeepLeadership | undefined
  readonly nodeMeta: GossipNodeMeta | undefined
}

export const initialLeaderStickinessState: LeaderStickinessState = { claiming: undefined, nodeMeta: undefined }

/** An address that this node announces, and may keep even if a higher-ranked node returns (the election policy `sticky`). */
export interface AnnouncedIpWithStickyLeader {
  /** True if this node would win the election for the address if all nodes were alive and the policy `sticky` were off. */
  readonly isDefaultLeader: boolean
  /** True if this node has just taken the address over from a failed node. It then need not wait `claimAfterMs` to claim it. */
  readonly isTakenOver: boolean
}

/** This node's claims to keep announcing addresses under the election policy `sticky`, and the time of its next claim. */
export interface ClaimsToKeepLeadership {
  /** The claims by which this node keeps its addresses, most important first. Gossip sends only those that fit into NodeMeta. */
  readonly claims: readonly NodeClaimToKeepAnnouncingIp[]
  /** For each address, the time since which this node has announced it without interruption. */
  readonly sinceMs: ReadonlyMap<Ip, number>
  /** When this node will next claim an address under the election policy `sticky`. Infinity if no address awaits a claim. */
  readonly dueMs: number
}

/**
 * How long this node must announce an address before it claims the right to keep it under the election policy `sticky`. During a
 * gossip partition, two nodes may announce an address for up to 1.5 seconds. The one that backs off must not make a claim.
 */
const claimAfterMs = 2000
const maxEpoch = 65_535

/**
 * Computes this node's claims to addresses under the election policy `sticky`, which keeps an address on its current node. A new
 * claim gets a higher sequence number (epoch) than all known claims to the address. So when a network partition ends, the node
 * that took the address over keeps it.
 */
export function claimLeadershipOfAnnouncedIps(
  before: Pick<ClaimsToKeepLeadership, "claims" | "sinceMs">,
  announcedAddresses: ReadonlyMap<Ip, AnnouncedIpWithStickyLeader>,
  getOthersEpoch: (address: number) => number | undefined,
  nowMs: number,
): ClaimsToKeepLeadership {
  const claimed = new Map(before.claims.map(({ address, epoch }) => [address, epoch]))
  const sinceMs = new Map<Ip, number>()
  const claims = new Map<number, { readonly epoch: number; readonly isDefaultLeader: boolean }>()
  let dueMs = Number.POSITIVE_INFINITY
  for (const [ip, { isDefaultLeader, isTakenOver }] of announcedAddresses) {
    const since = before.sinceMs.get(ip) ?? nowMs
    sinceMs.set(ip, since)
    const address = hashIpAddress(ip)
    const epoch = claimed.get(address)
    if (epoch === undefined && !isTakenOver && nowMs < since + claimAfterMs) {
      dueMs = Math.min(dueMs, since + claimAfterMs)
      continue
    }
    const next = epoch ?? Math.min(maxEpoch, (getOthersEpoch(address) ?? 0) + 1)
    claims.set(address, {
      epoch: next,
      isDefaultLeader: isDefaultLeader && (claims.get(address)?.isDefaultLeader ?? true),
    })
  }
  // Sort the address claims by importance, because only the first ones may fit into the gossip metadata. First come addresses
  // that this node would lose without the election policy `sticky`. Among equals, existing claims precede new ones.
  const places = new Map(before.claims.map(({ address }, i) => [address, i]))
  const getPlace = (address: number) => places.get(address) ?? before.claims.length
  const inOrder = [...claims].sort(
    ([a, first], [b, second]) =>
      Number(first.isDefaultLeader) - Number(second.isDefaultLeader) || getPlace(a) - getPlace(b) || a - b,
  )
  return { claims: inOrder.map(([address, { epoch }]) => ({ address, epoch })), sinceMs, dueMs }
}

/**
 * How long a node waits after a takeover before it claims the address under the election policy `sticky`. The delay lets one
 * gossip update carry the claims to many addresses.
 */
export const leadershipClaimBatchDelayMs = 10

/** The inputs from which this node computes which addresses it claims under the election policy `sticky`. */
export interface LeaderStickinessInput {
  readonly nodeName: string
  readonly records: CachedServicesByKey
  readonly members: Pick<KnownGossipMembers, "byName" | "membership">
  readonly layer2: Layer2AddressTableState
  /** The addresses that this node withdrew because the split-brain witness shows that another node announced them later. */
  readonly yieldedToWitness: ReadonlySet<string>
}

/**
 * Computes the addresses that this node claims under the election policy `sticky`, which keeps an address on its current node.
 * All speakers must elect the same node, so even this node ignores its own claim until the claim is published through gossip.
 */
export function computeClaimsToKeepLeadership(
  before: ClaimsToKeepLeadership | undefined,
  input: LeaderStickinessInput,
  nowMs: number,
): ClaimsToKeepLeadership {
  const { nodeName, members } = input
  const epochs = new Map<number, number>()
  for (const { name, nodeMeta } of members.byName.values()) {
    if (name === nodeName) continue
    for (const { address, epoch } of nodeMeta?.claims ?? [])
      epochs.set(address, Math.max(epoch, epochs.get(address) ?? 0))
  }
  const claims = getOwnClaims(before, nodeName, members) ?? []
  const sinceMs = before?.sinceMs ?? new Map<Ip, number>()
  const held = findHeldAddresses(input, nowMs)
  return claimLeadershipOfAnnouncedIps({ claims, sinceMs }, held, (address) => epochs.get(address), nowMs)
}

/** Returns this node's address claims for the election policy `sticky`. After a restart, recovers them from gossip's NodeMeta. */
const getOwnClaims = (
  claiming: ClaimsToKeepLeadership | undefined,
  nodeName: string,
  { byName, membership }: LeaderStickinessInput["members"],
): GossipNodeMeta["claims"] =>
  claiming?.claims ??
  byName.get(nodeName)?.nodeMeta?.claims ??
  membership.received?.find(({ name }) => name === nodeName)?.nodeMeta?.claims

/** Returns the addresses with the election policy `sticky` that this node announces, or none if it has no usable interface. */
function findHeldAddresses(
  { records, layer2, yieldedToWitness }: LeaderStickinessInput,
  nowMs: number,
): ReadonlyMap<Ip, AnnouncedIpWithStickyLeader> {
  const held = new Map<Ip, AnnouncedIpWithStickyLeader>()
  if (layer2.report?.macs?.length === 0) return held
  const { isJustTaken, isYielded } = createIpOwnershipChangeLookup(layer2, nowMs)
  for (const { decided } of records.values()) {
    const { failoverRank, announcement } = decided ?? {}
    const [ip] = failoverRank?.ips ?? []
    if (failoverRank?.sticky === undefined || ip === undefined) continue
    // Under the election policy `sticky`, the node with the newest claim keeps an address. A node may claim an address only if it
    // is the elected announcer or has just taken the address over. Without this rule, two nodes would keep claiming the address
    // from each other after a network partition.
    const isTakenOver = isJustTaken(ip)
    const isLeader = announcement?.layer2?.interfacesMissing === false && !isYielded(ip) && !yieldedToWitness.has(ip)
    if (isTakenOver || isLeader) held.set(ip, { isDefaultLeader: failoverRank.sticky.isDefaultLeader, isTakenOver })
  }
  return held
}

/** Builds this node's gossip metadata. Returns undefined if it publishes none, or if the inputs are not known yet. */
export function buildOwnGossipMetadata(
  { claiming }: LeaderStickinessState,
  config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "livenessConfig">,
  members: LeaderStickinessInput["members"],
  report: Layer2StatusReport | undefined,
  isDrained: boolean,
  view: SpeakerClusterView | undefined,
): GossipNodeMeta | undefined {
  if (config.gossip === undefined || config.livenessConfig === undefined || report?.macs === undefined) return undefined
  // Under the election policy `sticky`, this node's NodeMeta holds its claims to addresses. After a restart, wait to learn the
  // old claims from gossip, because publishing new NodeMeta would overwrite them.
  if (claiming === undefined && members.membership.received === undefined) return undefined
  return omitUndefined({
    version: gossipNodeMetaVersion,
    macs: report.macs,
    subnets: report.subnets,
    downLinks: view && report.down && selectDownLinksAffectingLayer2(report.down, view),
    claims: getOwnClaims(claiming, config.nodeName, members),
    drained: isDrained || undefined,
    isLivenessOff: !config.livenessConfig.liveness || undefined,
  })
}
