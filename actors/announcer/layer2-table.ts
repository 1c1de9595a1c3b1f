import type { Member as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import type {
  Layer2Entry,
  Layer2HandingOver,
  Layer2Happened,
  Layer2Report,
  Layer2Standby,
  Layer2Wire,
} from "../layer2/messages.ts"
import type { Standing } from "../../decisions/announcement/standing.ts"
import { withoutYielded } from "./yield-to-witness.ts"
import type { Announcements, Records } from "./facts.ts"
import { isLinkDown, type KnownMembers, livenessOf, stateOf } from "./members.ts"
import type { LastTold } from "./messages.ts"
import { addressesOf, successorOf } from "./service.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The table that the announcer sent to the layer 2 thread last, and the last report of that thread. */
export interface Layer2 {
  /** Undefined: this announcer has told the thread nothing yet. */
  readonly table: Table | undefined
  /** The table from the announcer before the last crash. The thread answers by that table until it gets a new one. */
  readonly before: LastTold
  /** The thread has started when there was nothing to tell. */
  readonly waits: boolean
  readonly report: Layer2Report | undefined
  /** Addresses taken from a silent leader, by when, until the report names them. Changed in place: there may be thousands. */
  readonly taken: Map<Ip, number>
  /** Addresses left to a node that comes before this one: likewise. */
  readonly yielded: Map<Ip, number>
}

export const nothingTold = (): Layer2 => ({
  table: undefined,
  before: {},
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
  return { ...layer2, report, taken: recent(layer2.taken), yielded: recent(layer2.yielded) }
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
  const reported = { taken: new Set<string>(report?.wire?.taken), yielded: new Set<string>(report?.wire?.yielded) }
  return {
    isTaken: (ip: Ip): boolean => reported.taken.has(ip) || isRecent(taken.get(ip), nowMs),
    isYielded: (ip: Ip): boolean => reported.yielded.has(ip) || isRecent(yielded.get(ip), nowMs),
  }
}

/**
 * Everything this node answers for. Services may share an address: it stays until the last of them goes, and is answered
 * on the interfaces of all of them.
 */
export function layer2Table(announcements: Announcements, standings: Standings = new Map()): readonly Layer2Entry[] {
  const byIp = new Map<string, "all" | Set<string>>()
  for (const { ips, layer2 } of announcements.values()) {
    if (layer2 === undefined || layer2.interfacesMissing) continue
    for (const ip of ips) {
      const known = byIp.get(ip)
      if (layer2.interfaces === "all" || known === "all") byIp.set(ip, "all")
      else byIp.set(ip, new Set([...(known ?? []), ...layer2.interfaces]))
    }
  }
  return [...byIp]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([ip, interfaces]) => {
      const { ahead = [], aheadIfGossipIsLate = [] } = standings.get(ip) ?? {}
      return {
        ip,
        interfaces: interfaces === "all" ? ("all" as const) : [...interfaces].sort(),
        ...(ahead.length > 0 && { ahead: ahead.slice(0, mostAhead) }),
        ...(aheadIfGossipIsLate.length > 0 && { aheadIfGossipIsLate: aheadIfGossipIsLate.slice(0, mostAhead) }),
      }
    })
}

/** By address. If several Services share an address, the first one's standing counts. */
export type Standings = ReadonlyMap<string, Standing>

/** Only the next two in line stand by; gossip is faster than the third. A node that has already taken over goes on. */
const mostAheadThatAnswer = 2
const mostAhead = 16

/**
 * The addresses that this node does not answer for now, but takes over when all nodes before it in the election are silent.
 */
export function layer2Standby(
  standings: Standings,
  entries: readonly Layer2Entry[],
  mayAnswer: (member: string) => boolean,
  taken: ReadonlySet<string>,
): readonly Layer2Standby[] {
  const answered = new Set(entries.map(({ ip }) => ip))
  return [...standings]
    .filter(([ip, { ahead }]) => !answered.has(ip) && ahead.length > 0)
    .filter(([ip, { ahead }]) => taken.has(ip) || ahead.filter(mayAnswer).length <= mostAheadThatAnswer)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([ip, { interfaces, ahead, interfacesOf }]) => ({
      ip,
      interfaces,
      ahead: ahead.slice(0, mostAhead),
      ...(interfacesOf && { interfacesOf }),
    }))
}

/** What the announcer tells the layer 2 thread: the addresses to answer for, and how to watch the other speakers. */
export interface Table {
  readonly entries: readonly Layer2Entry[]
  readonly wire?: Layer2Wire
}

/** All that the table is made of, besides the table before it. */
export interface TableFacts {
  readonly config: AnnouncerConfig
  readonly records: Records
  readonly announcements: Announcements
  readonly byName: KnownMembers["byName"]
  /** Addresses that this node leads, and leaves to another node because of the witness. */
  readonly yieldedToWitness: ReadonlySet<string>
}

export function tableOf(
  layer2: Layer2,
  { config, records, announcements, byName, yieldedToWitness }: TableFacts,
): Table {
  const standings = standingsOf(records)
  const entries = layer2Table(withoutYielded(announcements, yieldedToWitness), standings)
  if (config.wire === undefined) return { entries }
  const handingOver = handingOverIn(layer2.table ?? layer2.before.table, records, config.nodeName, entries)
  if (config.gossip === undefined)
    return handingOver.length === 0 ? { entries } : { entries, wire: alone(config, handingOver) }
  const standby = layer2Standby(standings, entries, (name) => mayAnswer(byName.get(name)), takenIn(layer2))
  const [anyStanding] = standings.values()
  const isIdle = entries.length === 0 && standby.length === 0
  const wire: Layer2Wire = {
    self: config.nodeName,
    liveness: livenessOf(config, { byName }) === "on",
    strangers: config.wire.strangers,
    members: [...byName.values()].filter(({ name }) => name !== config.nodeName).flatMap(onWire),
    standby,
    ...(isIdle && anyStanding && { watchesNodesOn: anyStanding.interfaces }),
    ...(handingOver.length === 0 ? {} : { handingOver }),
    gossip: config.gossip,
  }
  return { entries, wire }
}

/** The addresses that this node took over from silent nodes. */
const takenIn = ({ taken, report }: Layer2): ReadonlySet<string> =>
  new Set<string>([...taken.keys(), ...(report?.wire?.taken ?? [])])

/**
 * What a thread that has just started is told. Before this announcer knows what the thread should do, that is what an
 * earlier announcer had told it: so an announcer and a thread that both die while the API server is away lose nothing.
 * Undefined: nothing is known. The new thread does not know which addresses it had taken from silent nodes, and gossip may
 * not know yet that this node leads them: so the table names them.
 */
export function tableAgain(layer2: Layer2): Table | undefined {
  const { table = layer2.before.table } = layer2
  if (table === undefined) return undefined
  const { entries, wire } = table
  if (wire === undefined) return { entries }
  const taken = takenIn(layer2)
  const still = wire.standby.flatMap(({ ip }) => (taken.has(ip) ? [ip] : []))
  return { entries, wire: { ...wire, ...(still.length > 0 && { taken: still }) } }
}

const alone = ({ nodeName }: AnnouncerConfig, handingOver: readonly Layer2HandingOver[]): Layer2Wire => ({
  self: nodeName,
  liveness: false,
  strangers: "defend",
  members: [],
  standby: [],
  handingOver,
})

/**
 * Addresses that this node answered for, and that another node leads now. The layer 2 thread answers for them until it hears
 * the new leader. It stops at once for an address that nobody leads, or that this node cannot serve any more.
 */
function handingOverIn(
  table: Table | undefined,
  records: Records,
  nodeName: string,
  entries: readonly Layer2Entry[],
): readonly Layer2HandingOver[] {
  const before = [...(table?.entries ?? []), ...(table?.wire?.handingOver ?? [])]
  if (before.length === 0) return []
  const kept = new Set(entries.map(({ ip }) => ip))
  const followed = new Set<string>()
  for (const { decided } of records.values()) {
    if (decided === undefined || successorOf(decided, nodeName) === undefined) continue
    for (const ip of addressesOf(decided)) followed.add(ip)
  }
  return before
    .filter(({ ip }) => !kept.has(ip) && followed.has(ip))
    .sort((a, b) => (a.ip < b.ip ? -1 : 1))
    .map(({ ip, interfaces }) => ({ ip, interfaces }))
}

function standingsOf(records: Records): Standings {
  const standings = new Map<string, Standing>()
  const inOrder = [...records].sort(([a], [b]) => (a < b ? -1 : 1))
  for (const [, { decided }] of inOrder) {
    const { standing } = decided ?? {}
    for (const ip of standing?.ips ?? []) if (standing !== undefined && !standings.has(ip)) standings.set(ip, standing)
  }
  return standings
}

const mayAnswer = (member: Member | undefined): boolean => stateOf(member) === "alive" && !isLinkDown(member)

function onWire(member: Member): WireMember[] {
  const address = parseIp(member.address)
  if (address === undefined) return []
  const { name, port, mark } = member
  const linkDown = isLinkDown(member) ? { linkDown: true as const } : {}
  return [{ name, address, port, macs: mark?.macs ?? [], ...linkDown, state: stateOf(member) }]
}
