import { addressTag, type MarkClaim, markVersion, type SpeakerMark } from "../../cluster/speaker-mark.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { relevantDownLinks } from "../../decisions/announcement/down-links.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import type { Records } from "./facts.ts"
import { changedHands, type Layer2 } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/**
 * The policy `sticky` keeps an address on the node that answers for it. That node claims the address in gossip, and the
 * election puts the newest claim first (`decision/election.ts`). Beside the claims: what this node said of itself last.
 */
export interface StickyClaims {
  /** Undefined: not known yet. */
  readonly claiming: Claiming | undefined
  readonly mark: SpeakerMark | undefined
}

export const nothingClaimed: StickyClaims = { claiming: undefined, mark: undefined }

/** An address with the policy `sticky` that this node answers for. */
export interface Held {
  /** This node would lead without any claim, if all nodes were alive. */
  readonly usual: boolean
  /** Taken over on the wire from a silent leader. That is certain at once, so the claim need not wait. */
  readonly taken: boolean
}

export interface Claiming {
  /** The most important first: gossip cuts off what it has no room for. */
  readonly claims: readonly MarkClaim[]
  /** Since when each address is answered for without a break. */
  readonly sinceMs: ReadonlyMap<Ip, number>
  /** When to look again; infinity: nothing will change by itself. */
  readonly dueMs: number
}

/**
 * When gossip is cut, each side elects a leader. If they hear each other on the wire, one of them gives way within a
 * second and a half. A claim that it had made before that would outlast the cut.
 */
const claimAfterMs = 2000
const mostEpoch = 65_535

/**
 * The claims that this node should make. A new claim gets a higher epoch than any that another node, alive or dead, is
 * known to have. So if two nodes claim an address after a partition, the one that took it from the other has the higher
 * epoch.
 */
export function nextClaims(
  before: Pick<Claiming, "claims" | "sinceMs">,
  held: ReadonlyMap<Ip, Held>,
  othersEpoch: (address: number) => number | undefined,
  nowMs: number,
): Claiming {
  const claimed = new Map(before.claims.map(({ address, epoch }) => [address, epoch]))
  const sinceMs = new Map<Ip, number>()
  const claims = new Map<number, { readonly epoch: number; readonly usual: boolean }>()
  let dueMs = Number.POSITIVE_INFINITY
  for (const [ip, { usual, taken }] of held) {
    const since = before.sinceMs.get(ip) ?? nowMs
    sinceMs.set(ip, since)
    const address = addressTag(ip)
    const epoch = claimed.get(address)
    if (epoch === undefined && !taken && nowMs < since + claimAfterMs) {
      dueMs = Math.min(dueMs, since + claimAfterMs)
      continue
    }
    const next = epoch ?? Math.min(mostEpoch, (othersEpoch(address) ?? 0) + 1)
    claims.set(address, { epoch: next, usual: usual && (claims.get(address)?.usual ?? true) })
  }
  // A claim that has room in gossip keeps it: if it were pushed out, its address would move.
  const places = new Map(before.claims.map(({ address }, i) => [address, i]))
  const placeOf = (address: number) => places.get(address) ?? before.claims.length
  const inOrder = [...claims].sort(
    ([a, one], [b, other]) => Number(one.usual) - Number(other.usual) || placeOf(a) - placeOf(b) || a - b,
  )
  return { claims: inOrder.map(([address, { epoch }]) => ({ address, epoch })), sinceMs, dueMs }
}

/** A node that leaves gives many addresses to others at once: they are claimed together, after this time. */
export const claimTakenAfterMs = 10

/** What the claims of this node are made of. */
export interface ClaimFacts {
  readonly nodeName: string
  readonly records: Records
  readonly members: Pick<KnownMembers, "byName" | "membership">
  readonly layer2: Layer2
  /** Addresses that this node leads, and leaves to another node because of the witness. */
  readonly yieldedToWitness: ReadonlySet<string>
}

/**
 * What this node keeps by the policy `sticky`, to be said in gossip. Only what stands in gossip counts in elections, for
 * this node too: so all speakers decide from the same facts.
 */
export function claimsOf(before: Claiming | undefined, facts: ClaimFacts, nowMs: number): Claiming {
  const { nodeName, members } = facts
  const epochs = new Map<number, number>()
  for (const { name, mark } of members.byName.values()) {
    if (name === nodeName) continue
    for (const { address, epoch } of mark?.claims ?? []) epochs.set(address, Math.max(epoch, epochs.get(address) ?? 0))
  }
  const claims = ownClaims(before, nodeName, members) ?? []
  const sinceMs = before?.sinceMs ?? new Map<Ip, number>()
  return nextClaims({ claims, sinceMs }, heldIn(facts, nowMs), (address) => epochs.get(address), nowMs)
}

/** Before this announcer has claimed anything: what gossip knows from an announcer before it. */
const ownClaims = (
  claiming: Claiming | undefined,
  nodeName: string,
  { byName, membership }: ClaimFacts["members"],
): SpeakerMark["claims"] =>
  claiming?.claims ??
  byName.get(nodeName)?.mark?.claims ??
  membership.heard?.find(({ name }) => name === nodeName)?.mark?.claims

/** Without a link nothing is held, whatever gossip says to a node that hears nobody. */
function heldIn({ records, layer2, yieldedToWitness }: ClaimFacts, nowMs: number): ReadonlyMap<Ip, Held> {
  const held = new Map<Ip, Held>()
  if (layer2.report?.macs?.length === 0) return held
  const { isJustTaken, isYielded } = changedHands(layer2, nowMs)
  for (const { decided } of records.values()) {
    const { standing, announcement } = decided ?? {}
    const [ip] = standing?.ips ?? []
    if (standing?.sticky === undefined || ip === undefined) continue
    // A lasting take-over must not renew the claim, or both sides of a cut segment would outbid each other for ever.
    const taken = isJustTaken(ip)
    const leads = announcement?.layer2?.interfacesMissing === false && !isYielded(ip) && !yieldedToWitness.has(ip)
    if (taken || leads) held.set(ip, { usual: standing.sticky.usual, taken })
  }
  return held
}

/**
 * What this node says of itself in gossip: by which MACs it announces, in which subnets it is, and what it claims.
 * Undefined: it says nothing, or not yet.
 */
export function markOfOurs(
  { claiming }: StickyClaims,
  config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "wire">,
  members: ClaimFacts["members"],
  report: Layer2Report | undefined,
  drained: boolean,
  view: ClusterView | undefined,
): SpeakerMark | undefined {
  if (config.gossip === undefined || config.wire === undefined || report?.macs === undefined) return undefined
  // An announcer before this one may have claimed addresses: gossip tells first which.
  if (claiming === undefined && members.membership.heard === undefined) return undefined
  return omitUndefined({
    version: markVersion,
    macs: report.macs,
    subnets: report.subnets,
    downLinks: view && report.down && relevantDownLinks(report.down, view),
    claims: ownClaims(claiming, config.nodeName, members),
    drained: drained || undefined,
    deaf: !config.wire.liveness || undefined,
  })
}
