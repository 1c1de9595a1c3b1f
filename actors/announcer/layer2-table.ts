import type { SegmentGossipMember as WireMember } from "../../cluster/liveness/state.ts"
import type { GossipMember } from "../../cluster/messages.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { mergeAdvertisementInterfaces } from "../../decisions/announcement/interfaces.ts"
import type { DesiredState } from "../../supervision/desired-state.ts"
import { mergeLayer2Reports } from "../layer2/counts.ts"
import type { Layer2AddressRole, Layer2Event, Layer2TableSettings, Layer2Report } from "../layer2/messages.ts"
import type { AnnouncerFacts } from "./facts.ts"
import { type KnownGossipMembers, decideFastFailoverState, toLayer2MemberState } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The table of addresses that the layer 2 thread should answer for, and the thread's latest report. */
export interface Layer2TableState {
  /**
   * The addresses that the layer 2 thread should answer for. After a restart of the announcer, it holds the restored table
   * until a new one is published.
   */
  readonly table: DesiredState<Layer2TableSettings, Ip, Layer2AddressRole>
  /** True if the layer 2 thread has started and still waits for its first address table. */
  readonly isWaiting: boolean
  readonly report: Layer2Report | undefined
  /**
   * The time at which this node recently took over each address. It covers the delay until the layer 2 thread's next report.
   * Mutated in place.
   */
  readonly taken: Map<Ip, number>
  /**
   * The time at which this node recently yielded each address to another host. It covers the delay until the layer 2 thread's
   * next report. Mutated in place.
   */
  readonly yielded: Map<Ip, number>
}

export const createLayer2TableState = (table: Layer2TableState["table"]): Layer2TableState => ({
  table,
  isWaiting: false,
  report: undefined,
  taken: new Map(),
  yielded: new Map(),
})

/** How long the announcer remembers that an address was taken over or yielded. By then the layer 2 thread's report shows it. */
const reportWithinMs = 1500

const isRecent = (atMs: number | undefined, nowMs: number): boolean =>
  nowMs - (atMs ?? Number.NEGATIVE_INFINITY) < reportWithinMs

/**
 * Stores the layer 2 thread's periodic report. Forgets take-overs and yields of addresses that are older than `reportWithinMs`.
 */
export function withLayer2Report(layer2: Layer2TableState, report: Layer2Report, nowMs: number): Layer2TableState {
  const keepRecent = (times: ReadonlyMap<Ip, number>) => new Map([...times].filter(([, atMs]) => isRecent(atMs, nowMs)))
  return {
    ...layer2,
    report: mergeLayer2Reports(layer2.report, report),
    taken: keepRecent(layer2.taken),
    yielded: keepRecent(layer2.yielded),
  }
}

/**
 * Records that this node took over an address or yielded it to another host. The layer 2 thread's periodic report shows the
 * change only up to one second later.
 */
export function recordAddressOwnershipChange(
  { taken, yielded }: Layer2TableState,
  { event }: Layer2Event,
  nowMs: number,
): void {
  if (event.kind !== "taken-over" && event.kind !== "yielded") return
  const ip = parseIp(event.ip)
  if (ip === undefined) return
  const [from, to] = event.kind === "yielded" ? [taken, yielded] : [yielded, taken]
  from.delete(ip)
  to.set(ip, nowMs)
}

/** Returns two functions that test whether this node has just taken an address over, or has yielded it to another host. */
export function createAddressOwnershipChecks({ report, taken, yielded }: Layer2TableState, nowMs: number) {
  const reported = new Set<string>(report?.liveness?.yielded)
  return {
    isJustTaken: (ip: Ip): boolean => isRecent(taken.get(ip), nowMs),
    isYielded: (ip: Ip): boolean => reported.has(ip) || isRecent(yielded.get(ip), nowMs),
  }
}

/** The inputs for computing an entry of the layer 2 address table. */
export interface Layer2TableFacts {
  readonly config: Pick<AnnouncerConfig, "livenessConfig">
  readonly facts: Pick<AnnouncerFacts, "records" | "byAddress">
  /** Addresses that this node won but does not announce, because the split-brain witness has a newer claim from another node. */
  readonly yieldedToWitness: ReadonlySet<string>
  /** The addresses that this node took over from failed nodes. */
  readonly taken: ReadonlySet<Ip>
  /** The addresses that this node is still handing over to their new leader. */
  readonly handingOver: ReadonlyMap<string, unknown>
}

/**
 * Returns the layer 2 table entry of an address, or undefined if this node neither announces it, stands by for it nor hands it
 * over. A shared address is announced on the interfaces of all its Services.
 */
export function buildLayer2TableEntry(
  ip: Ip,
  before: Layer2AddressRole | undefined,
  { config, facts, yieldedToWitness, taken, handingOver }: Layer2TableFacts,
): Layer2AddressRole | undefined {
  const outcomes = facts.byAddress
    .get(ip)
    .flatMap((key) => facts.records.get(key)?.decided ?? [])
    .filter(({ layer2Ips }) => layer2Ips.includes(ip))
  const announced = outcomes.flatMap(({ announcement }) =>
    announcement?.layer2?.interfacesMissing === false ? [announcement.layer2] : [],
  )
  const failoverRank = outcomes.find((outcome) => outcome.failoverRank !== undefined)?.failoverRank
  const ahead = failoverRank?.ahead.length === 0 ? undefined : failoverRank?.ahead
  if (announced.length > 0 && !yieldedToWitness.has(ip)) {
    return omitUndefined({
      role: "own",
      interfaces: mergeAdvertisementInterfaces(announced),
      ahead,
      aheadWithStaleGossip: failoverRank?.aheadWithStaleGossip,
    })
  }
  if (failoverRank !== undefined && ahead !== undefined && (failoverRank.isDistant !== true || taken.has(ip))) {
    return omitUndefined({
      role: "standby",
      interfaces: failoverRank.interfaces,
      ahead,
      interfacesOf: failoverRank.interfacesOf,
    })
  }
  // Without an entry, the layer 2 thread stops answering at once. Keep an entry only while another node is taking over.
  if (
    before === undefined ||
    (before.role === "standby" && !handingOver.has(ip)) ||
    config.livenessConfig === undefined
  )
    return undefined
  return outcomes.some(({ canHandOver }) => canHandOver)
    ? { role: "handing-over", interfaces: before.interfaces }
    : undefined
}

/** Returns the part of the layer 2 address table that applies to all addresses: the fail-over and conflict settings. */
export function buildLayer2TableHeader(
  config: AnnouncerConfig,
  byName: KnownGossipMembers["byName"],
  { snapshot }: ClusterView,
): Layer2TableSettings {
  const { nodeName: self, livenessConfig, gossip } = config
  if (livenessConfig === undefined) return {}
  if (gossip === undefined) return { livenessConfig: { self, liveness: false, conflictPolicy: "defend", members: [] } }
  const covering = [...snapshot.pools.values()].flatMap(({ l2Advertisements }) =>
    l2Advertisements.filter(({ nodes }) => nodes.has(self)),
  )
  return {
    livenessConfig: omitUndefined({
      self,
      liveness: decideFastFailoverState(config, { byName }) === "on",
      conflictPolicy: livenessConfig.conflictPolicy,
      members: [...byName.values()].filter(({ name }) => name !== self).flatMap(toLivenessMember),
      watchesNodesOn: covering.length > 0 ? mergeAdvertisementInterfaces(covering) : undefined,
      gossip,
    }),
  }
}

/** Returns the addresses that this node took over from failed nodes. */
export const listTakenOverAddresses = ({ taken, report }: Layer2TableState): ReadonlySet<Ip> =>
  new Set([...taken.keys(), ...(report?.liveness?.taken ?? []).flatMap((text) => parseIp(text) ?? [])])

function toLivenessMember(member: GossipMember): WireMember[] {
  const address = parseIp(member.address)
  if (address === undefined) return []
  const { name, port, nodeMeta } = member
  return [{ name, address, port, macs: nodeMeta?.macs ?? [], state: toLayer2MemberState(member) }]
}
