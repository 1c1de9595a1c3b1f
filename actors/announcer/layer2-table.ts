import type { SegmentMember as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { mergeInterfaces } from "../../decisions/announcement/interfaces.ts"
import type { DesiredState } from "../../supervision/desired-state.ts"
import { mergeFrameReports } from "../layer2/counts.ts"
import type { Layer2Address, Layer2Event, Layer2TableHeader, Layer2Report } from "../layer2/messages.ts"
import type { AnnouncerFacts } from "./facts.ts"
import { type KnownMembers, decideLiveness, toSegmentMemberState } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The desired state of the layer 2 thread, and its last report. */
export interface Layer2TableState {
  /** The address table. Until it is published, it holds the previous announcer's table, which the thread still uses. */
  readonly table: DesiredState<Layer2TableHeader, Ip, Layer2Address>
  /** True if the layer 2 thread started before there was an address table, and still waits for it. */
  readonly isWaiting: boolean
  readonly report: Layer2Report | undefined
  /**
   * The time at which this node took over each address that the layer 2 thread's report does not list yet. Mutated in
   * place.
   */
  readonly taken: Map<Ip, number>
  /**
   * The time at which this node yielded each address that the layer 2 thread's report does not list yet. Mutated in
   * place.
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

/** How long a take-over or yield is remembered if no report of the layer 2 thread lists it. */
const reportWithinMs = 1500

const isRecent = (atMs: number | undefined, nowMs: number): boolean =>
  nowMs - (atMs ?? Number.NEGATIVE_INFINITY) < reportWithinMs

/** Stores a report of the layer 2 thread, and drops the expired take-overs and yields. */
export function withLayer2Report(layer2: Layer2TableState, report: Layer2Report, nowMs: number): Layer2TableState {
  const keepRecent = (times: ReadonlyMap<Ip, number>) => new Map([...times].filter(([, atMs]) => isRecent(atMs, nowMs)))
  return {
    ...layer2,
    report: mergeFrameReports(layer2.report, report),
    taken: keepRecent(layer2.taken),
    yielded: keepRecent(layer2.yielded),
  }
}

/** Records a take-over or yield. The thread's report follows up to one second later. */
export function recordOwnershipChange(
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

/** Returns predicates for the addresses that this node has taken over or yielded. */
export function findOwnershipChanges({ report, taken, yielded }: Layer2TableState, nowMs: number) {
  const reported = new Set<string>(report?.liveness?.yielded)
  return {
    isJustTaken: (ip: Ip): boolean => isRecent(taken.get(ip), nowMs),
    isYielded: (ip: Ip): boolean => reported.has(ip) || isRecent(yielded.get(ip), nowMs),
  }
}

/** The facts from which an entry of the layer 2 address table is built, besides the previous entry. */
export interface Layer2TableFacts {
  readonly config: Pick<AnnouncerConfig, "livenessConfig">
  readonly facts: Pick<AnnouncerFacts, "records" | "byAddress">
  /** Addresses that this node leads but yields, because the witness has a newer claim from another node. */
  readonly yieldedToWitness: ReadonlySet<string>
  /** The addresses that this node took over from failed nodes. */
  readonly taken: ReadonlySet<Ip>
  /** The addresses that this node is still handing over to their new leader. */
  readonly handingOver: ReadonlyMap<string, unknown>
}

/**
 * Returns the table entry of an address, or undefined if this node has no role for it. A shared address stays until its last
 * Service is removed, and is announced on the interfaces of all its Services.
 */
export function buildLayer2TableEntry(
  ip: Ip,
  before: Layer2Address | undefined,
  { config, facts, yieldedToWitness, taken, handingOver }: Layer2TableFacts,
): Layer2Address | undefined {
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
      interfaces: mergeInterfaces(announced),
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
  // If no other node leads, or this one cannot serve any more, the thread stops answering at once.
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

/** Returns the settings of the layer 2 thread that belong to no address. */
export function buildLayer2TableHeader(
  config: AnnouncerConfig,
  byName: KnownMembers["byName"],
  { snapshot }: ClusterView,
): Layer2TableHeader {
  const { nodeName: self, livenessConfig, gossip } = config
  if (livenessConfig === undefined) return {}
  if (gossip === undefined) return { livenessConfig: { self, liveness: false, conflictPolicy: "defend", members: [] } }
  const covering = [...snapshot.pools.values()].flatMap(({ l2Advertisements }) =>
    l2Advertisements.filter(({ nodes }) => nodes.has(self)),
  )
  return {
    livenessConfig: omitUndefined({
      self,
      liveness: decideLiveness(config, { byName }) === "on",
      conflictPolicy: livenessConfig.conflictPolicy,
      members: [...byName.values()].filter(({ name }) => name !== self).flatMap(toLivenessMember),
      watchesNodesOn: covering.length > 0 ? mergeInterfaces(covering) : undefined,
      gossip,
    }),
  }
}

/** Returns the addresses that this node took over from failed nodes. */
export const listTakenOverAddresses = ({ taken, report }: Layer2TableState): ReadonlySet<Ip> =>
  new Set([...taken.keys(), ...(report?.liveness?.taken ?? []).flatMap((text) => parseIp(text) ?? [])])

function toLivenessMember(member: Member): WireMember[] {
  const address = parseIp(member.address)
  if (address === undefined) return []
  const { name, port, nodeMeta } = member
  return [{ name, address, port, macs: nodeMeta?.macs ?? [], state: toSegmentMemberState(member) }]
}
