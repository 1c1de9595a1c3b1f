import type { ServiceKey } from "../../config/objects.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Layer2Address, Layer2Event } from "../layer2/messages.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { listForeignSpeakers } from "../../decisions/announcement/ring-rules.ts"
import type { ShutdownPlan } from "./drain-messages.ts"
import type { CachedServices } from "./cache.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import { type KnownMembers, listOtherSpeakers } from "./members.ts"
import type { DecisionResult } from "./service.ts"

/**
 * The progress of moving this node's addresses to other nodes, for `troupe drain` or a shutdown. See `docs/guides/drain.md`
 * for the steps.
 */
export interface DrainState {
  /** True if `troupe drain` drained this node. */
  readonly isDrained: boolean
  /** True once this node has published in its gossip metadata that it is drained. */
  readonly isPublished: boolean
  /** True while the speaker shuts down. */
  readonly isLeaving: boolean
  /**
   * The Services whose announcements do not yet reflect this node's drain, undrain or shutdown.
   * Undefined if no such change is in progress.
   */
  readonly waitingFor: Set<ServiceKey> | undefined
  /** The actor that requested the speaker's shutdown. The reply counts the Services that move to other nodes. */
  readonly replyTo: ActorRef<ShutdownPlan> | undefined
  /** When this node began to hand each address over to another node. An entry is removed when the hand-over ends or times out. */
  readonly handingOver: Map<string, number>
  readonly handoverCounts: { confirmed: number; timeout: number }
}

/** Creates the drain state. Its collections and counters are mutated in place, because a drain may move 10,000 addresses. */
export const createDrainState = (): DrainState => ({
  isDrained: false,
  isPublished: false,
  isLeaving: false,
  waitingFor: undefined,
  replyTo: undefined,
  handingOver: new Map(),
  handoverCounts: { confirmed: 0, timeout: 0 },
})

/**
 * Returns the Services that a node drain or shutdown waits for.
 * This node must first decide whether to stop announcing each one.
 */
export const listServicesToDecide = (records: CachedServices, canEvaluateServices: boolean): Set<ServiceKey> =>
  new Set(canEvaluateServices ? [...records].flatMap(([key, { starts }]) => (starts > 0 ? [key] : [])) : [])

/**
 * Marks one Service as handled during a node drain or shutdown.
 * Ignores an announcement decision that was computed before the drain or shutdown began.
 */
export function recordDrainDecision(drain: DrainState, decision: DecisionResult): void {
  const { waitingFor, isLeaving, isDrained } = drain
  const { view } = decision.inputs[0]
  const reflectsDrain =
    (view.leaving === true) === isLeaving && (view.drained?.has(view.nodeName) === true) === isDrained
  if (reflectsDrain) waitingFor?.delete(decision.key)
}

export function planShutdown(records: CachedServices, { table }: Layer2TableState): ShutdownPlan {
  let handoverCount = 0
  const withoutSuccessor: ServiceKey[] = []
  for (const [key, { decided }] of records) {
    const stopping = decided.filter(({ isStopping }) => isStopping)
    if (stopping.some(({ canHandOver }) => !canHandOver)) withoutSuccessor.push(key)
    const moving = stopping.flatMap(({ canHandOver, ips }) => (canHandOver ? ips : []))
    if (moving.some((ip) => table.entries.get(ip)?.role === "handing-over")) handoverCount++
  }
  return { kind: "prepared", handoverCount, withoutSuccessor: withoutSuccessor.sort() }
}

/** How long a handover counts as running without word from the layer 2 thread. A longer one is in that thread's report. */
const handoverWithinMs = 3000

export function recordHandoverStart(
  drain: DrainState,
  ip: string,
  oldRole: Layer2Address | undefined,
  newRole: Layer2Address | undefined,
  nowMs: number,
): void {
  if (newRole === undefined || newRole.role === "own") drain.handingOver.delete(ip)
  else if (oldRole?.role === "own") drain.handingOver.set(ip, nowMs)
}

export function recordHandoverEnd(drain: DrainState, message: Layer2Event): void {
  const { handingOver, handoverCounts } = drain
  const { event } = message
  if (event.kind !== "handed-over") return
  handingOver.delete(event.ip)
  if (event.mac === undefined) handoverCounts.timeout++
  else handoverCounts.confirmed++
}

/** Returns true while this node still answers ARP or NDP for an address that is moving to another node. */
export const isHandingOver = (
  { handingOver }: DrainState,
  { report }: Layer2TableState,
  ip: string,
  nowMs: number,
): boolean =>
  nowMs - (handingOver.get(ip) ?? Number.NEGATIVE_INFINITY) < handoverWithinMs ||
  report?.liveness?.handingOver?.includes(ip) === true

/** Returns the nodes that `troupe drain` has drained, and the live speakers that do not support drains, such as MetalLB's. */
export function findDrainedNodes(
  { isDrained }: DrainState,
  members: KnownMembers,
  nodeName: string,
): Pick<ClusterView, "drained" | "withoutDrainSupport"> {
  const drained = new Set<string>(isDrained ? [nodeName] : [])
  const others = listOtherSpeakers(members, nodeName)
  for (const { name, nodeMeta } of others) if (nodeMeta?.drained === true) drained.add(name)
  const unaware = listForeignSpeakers(others)
  return omitUndefined({
    drained: drained.size > 0 ? drained : undefined,
    withoutDrainSupport: unaware.length > 0 ? new Set(unaware) : undefined,
  })
}
