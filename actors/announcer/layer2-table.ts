import type { Member as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { interfacesOf } from "../../decisions/announcement/interfaces.ts"
import type { DesiredState } from "../../supervision/desired-state.ts"
import { mergeReports } from "../layer2/counts.ts"
import type { Layer2Address, Layer2Happened, Layer2Header, Layer2Report } from "../layer2/messages.ts"
import type { Facts } from "./facts.ts"
import { type KnownMembers, livenessOf, stateOf } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The table that the announcer sent to the layer 2 thread last, and the last report of that thread. */
export interface Layer2 {
  /** Until it is published, this holds the table of the previous announcer, by which the thread still answers. */
  readonly table: DesiredState<Layer2Header, Ip, Layer2Address>
  /** The thread has started when there was nothing to tell. */
  readonly waits: boolean
  readonly report: Layer2Report | undefined
  /** Addresses taken from a silent leader, by when, until the report names them. Changed in place: there may be thousands. */
  readonly taken: Map<Ip, number>
  /** Addresses left to a node that comes before this one: likewise. */
  readonly yielded: Map<Ip, number>
}

export const nothingTold = (table: Layer2["table"]): Layer2 => ({
  table,
  waits: false,
  report: undefined,
  taken: new Map(),
  yielded: new Map(),
})

/** How long what has just changed hands counts before the thread's report has to name it too. */
const reportWithinMs = 1500

const isRecent = (atMs: number | undefined, nowMs: number): boolean =>
  nowMs - (atMs ?? Number.NEGATIVE_INFINITY) < reportWithinMs

/** What was remembered until this report names it is forgotten. */
export function withReport(layer2: Layer2, report: Layer2Report, nowMs: number): Layer2 {
  const recent = (noted: ReadonlyMap<Ip, number>) => new Map([...noted].filter(([, atMs]) => isRecent(atMs, nowMs)))
  return {
    ...layer2,
    report: mergeReports(layer2.report, report),
    taken: recent(layer2.taken),
    yielded: recent(layer2.yielded),
  }
}

/** The thread's report comes up to 1 s later; until then remember it here. */
export function noteTakeover({ taken, yielded }: Layer2, { happening }: Layer2Happened, nowMs: number): void {
  if (happening.what !== "taken-over" && happening.what !== "yielded") return
  const ip = parseIp(happening.ip)
  if (ip === undefined) return
  const [from, to] = happening.what === "yielded" ? [taken, yielded] : [yielded, taken]
  from.delete(ip)
  to.set(ip, nowMs)
}

/** The addresses that changed hands on the wire, by the thread's report or since. */
export function changedHands({ report, taken, yielded }: Layer2, nowMs: number) {
  const reported = new Set<string>(report?.wire?.yielded)
  return {
    isJustTaken: (ip: Ip): boolean => isRecent(taken.get(ip), nowMs),
    isYielded: (ip: Ip): boolean => reported.has(ip) || isRecent(yielded.get(ip), nowMs),
  }
}

/** The facts that table entries are made from, besides the previous entry. */
export interface TableFacts {
  readonly config: Pick<AnnouncerConfig, "wire">
  readonly facts: Pick<Facts, "records" | "byAddress">
  /** Addresses that this node leads, and leaves to another node because of the witness. */
  readonly yieldedToWitness: ReadonlySet<string>
  /** The result of `takenIn`. */
  readonly taken: ReadonlySet<Ip>
  /** Addresses whose hand-over has not ended. */
  readonly handingOver: ReadonlyMap<string, unknown>
}

/**
 * Returns the table entry of an address, or undefined if this node has no role for it. A shared address stays until its last
 * Service goes, and is answered on the interfaces of all its Services.
 */
export function tableEntry(
  ip: Ip,
  before: Layer2Address | undefined,
  { config, facts, yieldedToWitness, taken, handingOver }: TableFacts,
): Layer2Address | undefined {
  const outcomes = facts.byAddress
    .get(ip)
    .flatMap((key) => facts.records.get(key)?.decided ?? [])
    .filter(({ layer2Ips }) => layer2Ips.includes(ip))
  const announced = outcomes.flatMap(({ announcement }) =>
    announcement?.layer2?.interfacesMissing === false ? [announcement.layer2] : [],
  )
  const standing = outcomes.find((outcome) => outcome.standing !== undefined)?.standing
  const ahead = standing?.ahead.length === 0 ? undefined : standing?.ahead
  if (announced.length > 0 && !yieldedToWitness.has(ip)) {
    return omitUndefined({
      role: "own",
      interfaces: interfacesOf(announced),
      ahead,
      aheadIfGossipIsLate: standing?.aheadIfGossipIsLate,
    })
  }
  if (standing !== undefined && ahead !== undefined && (standing.isDistant !== true || taken.has(ip))) {
    return omitUndefined({
      role: "standby",
      interfaces: standing.interfaces,
      ahead,
      interfacesOf: standing.interfacesOf,
    })
  }
  // If no other node leads, or this one cannot serve any more, the thread stops answering at once.
  if (before === undefined || (before.role === "standby" && !handingOver.has(ip)) || config.wire === undefined)
    return undefined
  return outcomes.some(({ canHandOver }) => canHandOver)
    ? { role: "handing-over", interfaces: before.interfaces }
    : undefined
}

/** Returns the settings of the layer 2 thread that belong to no address. */
export function tableHeader(
  config: AnnouncerConfig,
  byName: KnownMembers["byName"],
  { snapshot }: ClusterView,
): Layer2Header {
  const { nodeName: self, wire, gossip } = config
  if (wire === undefined) return {}
  if (gossip === undefined) return { wire: { self, liveness: false, strangers: "defend", members: [] } }
  const covering = [...snapshot.pools.values()].flatMap(({ l2Advertisements }) =>
    l2Advertisements.filter(({ nodes }) => nodes.has(self)),
  )
  return {
    wire: omitUndefined({
      self,
      liveness: livenessOf(config, { byName }) === "on",
      strangers: wire.strangers,
      members: [...byName.values()].filter(({ name }) => name !== self).flatMap(onWire),
      watchesNodesOn: covering.length > 0 ? interfacesOf(covering) : undefined,
      gossip,
    }),
  }
}

/** Returns the addresses that this node took over from failed nodes. */
export const takenIn = ({ taken, report }: Layer2): ReadonlySet<Ip> =>
  new Set([...taken.keys(), ...(report?.wire?.taken ?? []).flatMap((text) => parseIp(text) ?? [])])

function onWire(member: Member): WireMember[] {
  const address = parseIp(member.address)
  if (address === undefined) return []
  const { name, port, mark } = member
  return [{ name, address, port, macs: mark?.macs ?? [], state: stateOf(member) }]
}
