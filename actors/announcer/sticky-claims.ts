import { hashAddress, type NodeMetaClaim, nodeMetaVersion, type NodeMeta } from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectRelevantDownLinks } from "../../decisions/announcement/down-links.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import type { ServiceRecords } from "./facts.ts"
import { findOwnershipChanges, type Layer2TableState } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/**
 * The state of the election policy `sticky`, and the node metadata last sent to gossip. A node claims the addresses
 * that it answers for, and elections rank the newest claim first.
 */
export interface StickyClaims {
  /** This node's claims and their timing. Undefined before the first layer 2 table is published. */
  readonly claiming: StickyClaimState | undefined
  readonly nodeMeta: NodeMeta | undefined
}

export const initialStickyClaims: StickyClaims = { claiming: undefined, nodeMeta: undefined }

/** An address with the policy `sticky` that this node answers for. */
export interface StickyAddress {
  /** True if this node would also lead without any claim, with all nodes alive. */
  readonly isDefaultLeader: boolean
  /** True after a take-over from a failed leader. Such an address is claimed at once. */
  readonly isTakenOver: boolean
}

/** This node's `sticky` claims, and the times that decide when it makes new ones. */
export interface StickyClaimState {
  /** This node's claims, most important first, because the gossip metadata drops claims that do not fit. */
  readonly claims: readonly NodeMetaClaim[]
  /** For each address, the time since which this node has announced it without interruption. */
  readonly sinceMs: ReadonlyMap<Ip, number>
  /** The time at which this node's next claim is due, or infinity. */
  readonly dueMs: number
}

/**
 * The delay before this node claims an address. In a gossip partition, one of two leaders on a segment yields within
 * 1.5 seconds. An earlier claim would outlast the partition.
 */
const claimAfterMs = 2000
const maxEpoch = 65_535

/**
 * Computes this node's claims. A new claim gets a higher epoch than any known claim, so after a partition the node that
 * took the address over wins.
 */
export function advanceStickyClaims(
  before: Pick<StickyClaimState, "claims" | "sinceMs">,
  held: ReadonlyMap<Ip, StickyAddress>,
  getOthersEpoch: (address: number) => number | undefined,
  nowMs: number,
): StickyClaimState {
  const claimed = new Map(before.claims.map(({ address, epoch }) => [address, epoch]))
  const sinceMs = new Map<Ip, number>()
  const claims = new Map<number, { readonly epoch: number; readonly isDefaultLeader: boolean }>()
  let dueMs = Number.POSITIVE_INFINITY
  for (const [ip, { isDefaultLeader, isTakenOver }] of held) {
    const since = before.sinceMs.get(ip) ?? nowMs
    sinceMs.set(ip, since)
    const address = hashAddress(ip)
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
  // Existing claims keep their position. If one were dropped from the metadata, its address would move.
  const places = new Map(before.claims.map(({ address }, i) => [address, i]))
  const getPlace = (address: number) => places.get(address) ?? before.claims.length
  const inOrder = [...claims].sort(
    ([a, first], [b, second]) =>
      Number(first.isDefaultLeader) - Number(second.isDefaultLeader) || getPlace(a) - getPlace(b) || a - b,
  )
  return { claims: inOrder.map(([address, { epoch }]) => ({ address, epoch })), sinceMs, dueMs }
}

/** The delay between a take-over and its `sticky` claim, so that several take-overs are claimed in one update. */
export const takeoverClaimDelayMs = 10

/** The facts from which this node's `sticky` claims are computed. */
export interface StickyClaimInput {
  readonly nodeName: string
  readonly records: ServiceRecords
  readonly members: Pick<KnownMembers, "byName" | "membership">
  readonly layer2: Layer2TableState
  /** Addresses that this node leads but yields, because the witness has a newer claim from another node. */
  readonly yieldedToWitness: ReadonlySet<string>
}

/**
 * Computes the claims to publish. Elections use only published claims, also on this node, so all speakers have the same
 * input.
 */
export function computeStickyClaims(
  before: StickyClaimState | undefined,
  facts: StickyClaimInput,
  nowMs: number,
): StickyClaimState {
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
  return advanceStickyClaims({ claims, sinceMs }, held, (address) => epochs.get(address), nowMs)
}

/** Returns this node's claims. After a restart of the announcer, they are read back from gossip. */
const getOwnClaims = (
  claiming: StickyClaimState | undefined,
  nodeName: string,
  { byName, membership }: StickyClaimInput["members"],
): NodeMeta["claims"] =>
  claiming?.claims ??
  byName.get(nodeName)?.nodeMeta?.claims ??
  membership.received?.find(({ name }) => name === nodeName)?.nodeMeta?.claims

/** Returns the `sticky` addresses that this node answers for. A node without a link holds none. */
function findHeldAddresses(
  { records, layer2, yieldedToWitness }: StickyClaimInput,
  nowMs: number,
): ReadonlyMap<Ip, StickyAddress> {
  const held = new Map<Ip, StickyAddress>()
  if (layer2.report?.macs?.length === 0) return held
  const { isJustTaken, isYielded } = findOwnershipChanges(layer2, nowMs)
  for (const { decided } of records.values()) {
    const { failoverRank, announcement } = decided ?? {}
    const [ip] = failoverRank?.ips ?? []
    if (failoverRank?.sticky === undefined || ip === undefined) continue
    // Only a new take-over renews the claim. Otherwise both sides of a partitioned segment would raise their epochs forever.
    const isTakenOver = isJustTaken(ip)
    const isLeader = announcement?.layer2?.interfacesMissing === false && !isYielded(ip) && !yieldedToWitness.has(ip)
    if (isTakenOver || isLeader) held.set(ip, { isDefaultLeader: failoverRank.sticky.isDefaultLeader, isTakenOver })
  }
  return held
}

/** Builds this node's gossip metadata. Returns undefined if it publishes none, or if the inputs are not known yet. */
export function buildOwnNodeMeta(
  { claiming }: StickyClaims,
  config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "livenessConfig">,
  members: StickyClaimInput["members"],
  report: Layer2Report | undefined,
  isDrained: boolean,
  view: ClusterView | undefined,
): NodeMeta | undefined {
  if (config.gossip === undefined || config.livenessConfig === undefined || report?.macs === undefined) return undefined
  // Wait for gossip, which has the claims of the previous announcer.
  if (claiming === undefined && members.membership.received === undefined) return undefined
  return omitUndefined({
    version: nodeMetaVersion,
    macs: report.macs,
    subnets: report.subnets,
    downLinks: view && report.down && selectRelevantDownLinks(report.down, view),
    claims: getOwnClaims(claiming, config.nodeName, members),
    drained: isDrained || undefined,
    isLivenessOff: !config.livenessConfig.liveness || undefined,
  })
}
