import {
  hashIpAddress,
  type StickyAddressClaim,
  gossipNodeMetaVersion,
  type NodeMeta,
} from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { SpeakerClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectDownLinksAffectingLayer2 } from "../../decisions/announcement/down-links.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2StatusReport } from "../layer2/messages.ts"
import type { AnnouncerServiceRecords } from "./facts.ts"
import { createIpTakenOrYieldedPredicates, type Layer2AddressTableState } from "./layer2-table.ts"
import type { KnownGossipMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/**
 * The state of the election policy `sticky`, which keeps an address on the node that answers for it. Each node publishes a
 * claim for such addresses in its gossip metadata, and the newest claim wins. `nodeMeta` is the metadata last sent.
 */
export interface StickyLayer2ElectionState {
  /** The addresses that this node asks to keep announcing. Undefined until the layer 2 thread gets its first address table. */
  readonly claiming: OwnStickyElectionClaims | undefined
  readonly nodeMeta: NodeMeta | undefined
}

export const initialStickyLayer2ElectionState: StickyLayer2ElectionState = { claiming: undefined, nodeMeta: undefined }

/** An address that this node answers for and that uses the election policy `sticky`. */
export interface StickyElectionAddress {
  /** True if this node is the address's normal leader, which wins the election with all nodes alive and without `sticky`. */
  readonly isDefaultLeader: boolean
  /** True if this node has just taken the address over from a failed node. It then claims it without the usual delay. */
  readonly isTakenOver: boolean
}

/** The addresses that this node claims under the election policy `sticky`, and when further claims are due. */
export interface OwnStickyElectionClaims {
  /** The addresses that this node asks to keep announcing, most important first. Only those that fit are sent by gossip. */
  readonly claims: readonly StickyAddressClaim[]
  /** For each address, the time since which this node has announced it without interruption. */
  readonly sinceMs: ReadonlyMap<Ip, number>
  /** When this node will next claim an address under the election policy `sticky`. Infinity if no address awaits a claim. */
  readonly dueMs: number
}

/**
 * How long this node must announce an address before claiming it under the election policy `sticky`. During a gossip partition,
 * two nodes may announce the same address for up to 1.5 seconds. The delay ensures that the one that backs off makes no claim.
 */
const claimAfterMs = 2000
const maxEpoch = 65_535

/**
 * Computes this node's claims to addresses under the election policy `sticky`, which keeps an address on its current node. A new
 * claim gets a higher sequence number (epoch) than all known claims to the address. So when a network partition ends, the node
 * that took the address over keeps it.
 */
export function claimAnnouncedIpsUnderStickyPolicy(
  before: Pick<OwnStickyElectionClaims, "claims" | "sinceMs">,
  announcedAddresses: ReadonlyMap<Ip, StickyElectionAddress>,
  getOthersEpoch: (address: number) => number | undefined,
  nowMs: number,
): OwnStickyElectionClaims {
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
  // Sort the `sticky` claims by importance, because gossip metadata has limited space and the end of the list may be cut off.
  // Addresses that would move to another node without a claim come first. Among equals, existing claims precede new ones.
  const places = new Map(before.claims.map(({ address }, i) => [address, i]))
  const getPlace = (address: number) => places.get(address) ?? before.claims.length
  const inOrder = [...claims].sort(
    ([a, first], [b, second]) =>
      Number(first.isDefaultLeader) - Number(second.isDefaultLeader) || getPlace(a) - getPlace(b) || a - b,
  )
  return { claims: inOrder.map(([address, { epoch }]) => ({ address, epoch })), sinceMs, dueMs }
}

/** The delay between taking over an address and making a `sticky` claim to it, so that one gossip update carries many claims. */
export const stickyPolicyTakeoverClaimDelayMs = 10

/** The inputs for computing which addresses this node claims under the election policy `sticky`. */
export interface StickyPolicyAddressClaimInput {
  readonly nodeName: string
  readonly records: AnnouncerServiceRecords
  readonly members: Pick<KnownGossipMembers, "byName" | "membership">
  readonly layer2: Layer2AddressTableState
  /** The addresses that this node stopped announcing because the split-brain witness has a newer claim from another node. */
  readonly yieldedToWitness: ReadonlySet<string>
}

/**
 * Computes the addresses that this node claims under the election policy `sticky`, which keeps an address on its current node.
 * A claim takes effect only once it is published through gossip, even on this node, so that all speakers elect the same leader.
 */
export function computeStickyPolicyAddressClaims(
  before: OwnStickyElectionClaims | undefined,
  facts: StickyPolicyAddressClaimInput,
  nowMs: number,
): OwnStickyElectionClaims {
  const { nodeName, members } = facts
  const epochs = new Map<number, number>()
  for (const { name, nodeMeta } of members.byName.values()) {
    if (name === nodeName) continue
    for (const { address, epoch } of nodeMeta?.claims ?? [])
      epochs.set(address, Math.max(epoch, epochs.get(address) ?? 0))
  }
  const claims = getOwnClaims(before, nodeName, members) ?? []
  const sinceMs = before?.sinceMs ?? new Map<Ip, number>()
  const held = findHeldAddresses(facts, nowMs)
  return claimAnnouncedIpsUnderStickyPolicy({ claims, sinceMs }, held, (address) => epochs.get(address), nowMs)
}

/** Returns this node's address claims under the election policy `sticky`. After a restart, they come from gossip. */
const getOwnClaims = (
  claiming: OwnStickyElectionClaims | undefined,
  nodeName: string,
  { byName, membership }: StickyPolicyAddressClaimInput["members"],
): NodeMeta["claims"] =>
  claiming?.claims ??
  byName.get(nodeName)?.nodeMeta?.claims ??
  membership.received?.find(({ name }) => name === nodeName)?.nodeMeta?.claims

/** Returns the addresses with the election policy `sticky` that this node announces, or none if it has no usable interface. */
function findHeldAddresses(
  { records, layer2, yieldedToWitness }: StickyPolicyAddressClaimInput,
  nowMs: number,
): ReadonlyMap<Ip, StickyElectionAddress> {
  const held = new Map<Ip, StickyElectionAddress>()
  if (layer2.report?.macs?.length === 0) return held
  const { isJustTaken, isYielded } = createIpTakenOrYieldedPredicates(layer2, nowMs)
  for (const { decided } of records.values()) {
    const { failoverRank, announcement } = decided ?? {}
    const [ip] = failoverRank?.ips ?? []
    if (failoverRank?.sticky === undefined || ip === undefined) continue
    // Under the election policy `sticky`, the node with the newest claim keeps an address. Claim an address that was taken over
    // only if the take-over is recent. Otherwise, after a network partition, two nodes would keep claiming it from each other.
    const isTakenOver = isJustTaken(ip)
    const isLeader = announcement?.layer2?.interfacesMissing === false && !isYielded(ip) && !yieldedToWitness.has(ip)
    if (isTakenOver || isLeader) held.set(ip, { isDefaultLeader: failoverRank.sticky.isDefaultLeader, isTakenOver })
  }
  return held
}

/** Builds this node's gossip metadata. Returns undefined if it publishes none, or if the inputs are not known yet. */
export function buildOwnGossipMetadata(
  { claiming }: StickyLayer2ElectionState,
  config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "livenessConfig">,
  members: StickyPolicyAddressClaimInput["members"],
  report: Layer2StatusReport | undefined,
  isDrained: boolean,
  view: SpeakerClusterView | undefined,
): NodeMeta | undefined {
  if (config.gossip === undefined || config.livenessConfig === undefined || report?.macs === undefined) return undefined
  // After a restart, wait until gossip reports this node's earlier `sticky` claims. Publishing now would overwrite them.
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
