import { minDrainMetaVersion } from "../../cluster/node-meta.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Layer2Address, Layer2Event } from "../layer2/messages.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { ShutdownPlan } from "./drain-messages.ts"
import type { ServiceRecords } from "./facts.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import { type KnownMembers, isLiveMember } from "./members.ts"
import type { DecisionResult } from "./service.ts"

/**
 * The state of a drain by command, or of a shutdown. The steps are:
 * 1. All Services are decided again.
 * 2. The layer 2 thread gets the addresses to hand over. It answers until the new leader announces, for at most two
 * seconds.
 * 3. Gossip spreads the drain, and the other speakers take over.
 * Meanwhile BGP routes get GRACEFUL_SHUTDOWN (RFC 8326), and are withdrawn 0.3 s later. A taint has the same effect,
 * but the other speakers learn of it from the API server.
 */
export interface DrainState {
  /** True if `troupe drain` drained this node. */
  readonly isDrained: boolean
  /** True once this node's gossip metadata shows the drain. */
  readonly isPublished: boolean
  /** True while the speaker shuts down. */
  readonly isLeaving: boolean
  /** The Services to decide before the drain is published. Undefined once it is published. */
  readonly waitingFor: Set<ServiceKey> | undefined
  /** The actor that waits for the `ShutdownPlan`, if any. */
  readonly replyTo: ActorRef<ShutdownPlan> | undefined
  /** The start time of each hand-over whose result the layer 2 thread has not reported, by address. */
  readonly handingOver: Map<string, number>
  /** Counts hand-overs that the new leader confirmed (`confirmed`), and those that timed out. */
  readonly handOvers: { confirmed: number; timeout: number }
}

/** Creates the drain state. Its collections and counters are mutated in place, because a drain may move 10,000 addresses. */
export const createDrainState = (): DrainState => ({
  isDrained: false,
  isPublished: false,
  isLeaving: false,
  waitingFor: undefined,
  replyTo: undefined,
  handingOver: new Map(),
  handOvers: { confirmed: 0, timeout: 0 },
})

/** Returns the Services that a drain waits for: those with a running actor, or none if nothing can be decided yet. */
export const listServicesToDecide = (records: ServiceRecords, canDecide: boolean): Set<ServiceKey> =>
  new Set(canDecide ? [...records].flatMap(([key, { starts }]) => (starts > 0 ? [key] : [])) : [])

/** Stops waiting for a Service if its decision already reflects the drain. */
export function recordDrainDecision(
  { waitingFor, isLeaving, isDrained }: DrainState,
  { key, input: { view } }: DecisionResult,
): void {
  const reflectsDrain =
    (view.leaving === true) === isLeaving && (view.drained?.has(view.nodeName) === true) === isDrained
  if (reflectsDrain) waitingFor?.delete(key)
}

/** Summarizes which Services other nodes take over at shutdown. */
export function planShutdown(records: ServiceRecords, { table }: Layer2TableState): ShutdownPlan {
  let handOverCount = 0
  const withoutSuccessor: ServiceKey[] = []
  for (const [key, { decided }] of records) {
    if (decided?.isStopping !== true) continue
    if (!decided.canHandOver) withoutSuccessor.push(key)
    else if (decided.ips.some((ip) => table.entries.get(ip)?.role === "handing-over")) handOverCount++
  }
  return { kind: "prepared", handOverCount, withoutSuccessor: withoutSuccessor.sort() }
}

/**
 * The time after which a hand-over counts as ended without a report. The layer 2 thread ends one after two seconds, but
 * it may crash before it reports that.
 */
const handOverWithinMs = 3000

/** Records the start of a hand-over when the table entry of an address changes from `before` to `after`. */
export function recordHandOverStart(
  { handingOver }: DrainState,
  ip: string,
  before: Layer2Address | undefined,
  after: Layer2Address | undefined,
  nowMs: number,
): void {
  if (after === undefined || after.role === "own") handingOver.delete(ip)
  else if (before?.role === "own") handingOver.set(ip, nowMs)
}

/** Records that a hand-over has completed or timed out. */
export function recordHandOverEnd({ handingOver, handOvers }: DrainState, { event }: Layer2Event): void {
  if (event.kind !== "handed-over") return
  handingOver.delete(event.ip)
  if (event.mac === undefined) handOvers.timeout++
  else handOvers.confirmed++
}

/** Returns true while this node still answers for an address whose leader is another node. */
export const isHandingOver = (
  { handingOver }: DrainState,
  { report }: Layer2TableState,
  ip: string,
  nowMs: number,
): boolean =>
  nowMs - (handingOver.get(ip) ?? Number.NEGATIVE_INFINITY) < handOverWithinMs ||
  report?.liveness?.handingOver?.includes(ip) === true

/** Returns the nodes that are drained by command, and the live speakers that do not support drains, such as MetalLB's. */
export function findDrainedNodes(
  { isDrained }: DrainState,
  { byName }: KnownMembers,
  nodeName: string,
): Pick<ClusterView, "drained" | "withoutDrainSupport"> {
  const drained = new Set<string>(isDrained ? [nodeName] : [])
  const withoutDrainSupport = new Set<string>()
  for (const { name, nodeMeta } of byName.values().filter(isLiveMember)) {
    if (name === nodeName) continue
    if (nodeMeta?.drained === true) drained.add(name)
    if (nodeMeta === undefined || nodeMeta.version < minDrainMetaVersion) withoutDrainSupport.add(name)
  }
  return omitUndefined({
    drained: drained.size > 0 ? drained : undefined,
    withoutDrainSupport: withoutDrainSupport.size > 0 ? withoutDrainSupport : undefined,
  })
}
