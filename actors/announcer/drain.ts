import { drainVersion } from "../../cluster/speaker-mark.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Layer2Address, Layer2Happened } from "../layer2/messages.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Prepared } from "./drain-messages.ts"
import type { Records } from "./facts.ts"
import type { Layer2 } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import type { Decided } from "./service.ts"

/**
 * This node is drained by command, or its speaker is about to end. Then, in this order:
 *
 * 1. All Services are decided anew. `decision/electorate.ts` says which nodes may take over.
 * 2. The layer 2 thread is told which addresses it hands over. It goes on answering for each until it hears the next node,
 *    for two seconds at most (`cluster/liveness/ownership.ts`).
 * 3. Gossip tells the other speakers of the drain, and they take the addresses over.
 *
 * Meanwhile BGP peers hear that the routes are about to go (`../session/routes.ts`), and 0.3 s later they are withdrawn. A
 * taint does the same, but there the API server tells the other speakers.
 */
export interface Drain {
  /** By `troupe drain`. */
  readonly drained: boolean
  /** Gossip was told so. */
  readonly marked: boolean
  /** The speaker is about to end. */
  readonly leaving: boolean
  /** Services that have to be decided before the others may know. Undefined: the others know. */
  readonly waitingFor: Set<ServiceKey> | undefined
  /** Who is told when this node is ready to be left. */
  readonly replyTo: ActorRef<Prepared> | undefined
  /** Addresses that the layer 2 thread was told to hand over, by when, until it says what became of them. */
  readonly handingOver: Map<string, number>
  /** Addresses handed over so far: `heard` to be taken by another node, or given up without hearing one. */
  readonly handOvers: { heard: number; unheard: number }
}

/** `waitingFor`, `handingOver` and `handOvers` are changed in place: ten thousand addresses may go at once. */
export const notDraining = (): Drain => ({
  drained: false,
  marked: false,
  leaving: false,
  waitingFor: undefined,
  replyTo: undefined,
  handingOver: new Map(),
  handOvers: { heard: 0, unheard: 0 },
})

/** All Services that have an actor. Nothing is waited for while nothing can be decided. */
export const allToDecide = (records: Records, canDecide: boolean): Set<ServiceKey> =>
  new Set(canDecide ? [...records].flatMap(([key, { starts }]) => (starts > 0 ? [key] : [])) : [])

/** A Service was decided, or is none of ours any more. */
export function noteDecided({ waitingFor, leaving, drained }: Drain, { key, on: { view } }: Decided): void {
  const isNew = (view.leaving === true) === leaving && (view.drained?.has(view.nodeName) === true) === drained
  if (isNew) waitingFor?.delete(key)
}

/** The answer to a speaker that is about to end: who takes over what this node announced. */
export function preparedBy(records: Records, { table }: Layer2): Prepared {
  let followed = 0
  const alone: ServiceKey[] = []
  for (const [key, { decided }] of records) {
    if (decided?.isStopping !== true) continue
    if (!decided.canHandOver) alone.push(key)
    else if (decided.ips.some((ip) => table.entries.get(ip)?.role === "handing-over")) followed++
  }
  return { kind: "prepared", followed, alone: alone.sort() }
}

/** The thread gives up after two seconds; it may have died meanwhile, and then it says nothing. */
const handOverWithinMs = 3000

/** Records the start of a hand-over when the table entry of an address changes from `before` to `after`. */
export function noteHandOver(
  { handingOver }: Drain,
  ip: string,
  before: Layer2Address | undefined,
  after: Layer2Address | undefined,
  nowMs: number,
): void {
  if (after === undefined || after.role === "own") handingOver.delete(ip)
  else if (before?.role === "own") handingOver.set(ip, nowMs)
}

/** The layer 2 thread has handed an address over, or has given up waiting for the node that takes it. */
export function noteHandedOver({ handingOver, handOvers }: Drain, { happening }: Layer2Happened): void {
  if (happening.what !== "handed-over") return
  handingOver.delete(happening.ip)
  if (happening.mac === undefined) handOvers.unheard++
  else handOvers.heard++
}

export const isHandingOver = ({ handingOver }: Drain, { report }: Layer2, ip: string, nowMs: number): boolean =>
  nowMs - (handingOver.get(ip) ?? Number.NEGATIVE_INFINITY) < handOverWithinMs ||
  report?.wire?.handingOver?.includes(ip) === true

/** Nodes that are drained by their own word, and living speakers that ignore drains, as MetalLB's do. */
export function drainsIn(
  { drained: own }: Drain,
  { byName }: KnownMembers,
  nodeName: string,
): Pick<ClusterView, "drained" | "unaware"> {
  const drained = new Set<string>(own ? [nodeName] : [])
  const unaware = new Set<string>()
  for (const { name, state, mark } of byName.values()) {
    if (name === nodeName || (state !== "alive" && state !== "suspect")) continue
    if (mark?.drained === true) drained.add(name)
    if (mark === undefined || mark.version < drainVersion) unaware.add(name)
  }
  return omitUndefined({
    drained: drained.size > 0 ? drained : undefined,
    unaware: unaware.size > 0 ? unaware : undefined,
  })
}
