import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { quoteText } from "../../common/plain-text.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { parseIp, type Ip } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HistoryCommand } from "../history/messages.ts"
import {
  type AllocationRequest,
  type PoolResponse,
  applyGrant,
  isAssigning,
  type ServiceAssignment,
} from "../../decisions/allocation/allocation-table.ts"
import { reconcileAllocation } from "../../decisions/allocation/decide.ts"
import { findCachedRefusal } from "./exhausted.ts"
import { splitAddresses } from "../../config/additional-ips.ts"
import { getStackFamily, hasSameAddresses } from "../../decisions/allocation/families.ts"
import { buildAllocationLogLines } from "./log-lines.ts"
import {
  type PendingWrite,
  getIngressIps,
  isWritePending,
  listUnconfirmed,
  predatesWrite,
  buildDesiredStatus,
  applyPendingWrite,
} from "../../decisions/allocation/pending-write.ts"
import type {
  AllocatorInternalMessage,
  PoolDirectory,
  PoolMessage,
  PoolReply,
  ServiceReconcileRequest,
  ServiceReconcileResult,
  StatusWriterMessage,
} from "./messages.ts"
import type { PendingEvent } from "../../decisions/allocation/events.ts"
import type { AllocationVerdict } from "../../decisions/allocation/outcome.ts"
import { type Assignment, releasesAddress } from "../../decisions/allocation/sharing.ts"
import {
  getRequestedIps,
  getRequestedPool,
  getRequestedPools,
  getSharingConstraints,
  poolAnnotation,
} from "../../decisions/allocation/request.ts"
import { abandonedEvent, addRemoval, isAbandoned, type Removals } from "../../decisions/allocation/removals.ts"
import { groupKept } from "../../decisions/allocation/may-have.ts"

/** The timeout for requests to a pool actor or the status writer actor. Both reply without I/O, so a timeout means a failure. */
const requestTimeoutMs = 10_000

export interface ServiceAllocationConfig {
  readonly key: ServiceKey
  readonly allocator: ActorRef<AllocatorInternalMessage>
  readonly writer: ActorRef<StatusWriterMessage>
  /** The actor that records decisions for `troupe history`. Absent if the history is off. */
  readonly history?: ActorRef<HistoryCommand>
}

interface ServiceState extends ServiceAllocationConfig {
  /** The addresses that the pools have allocated to this Service. */
  readonly assignment: ServiceAssignment | undefined
  /**
   * True if this actor knows all the addresses that are allocated to its Service. False after the actor restarts or an
   * allocation request goes unanswered.
   */
  readonly isCertain: boolean
  /** True if this Service may have a pending status update. The next reconcile must then check for one. */
  readonly hasPendingWrite: boolean
  /** The pools and addresses that the Service requested at the last decision. */
  readonly requested?: readonly string[]
  readonly removals?: Removals | undefined
  /** The Events of decisions that the Service does not show yet. */
  readonly heldEvents: readonly HeldEvent[]
}

interface HeldEvent {
  readonly uid: string
  readonly ingress: readonly string[]
  readonly event: PendingEvent
}

/** Only the Events of superseded decisions exceed this limit. */
const maxHeldEvents = 32

type Self = ActorContext<ServiceReconcileRequest>

/** Reconciles one LoadBalancer Service: requests addresses from the pools, and sends the status to the status writer actor. */
export const serviceAllocationActor: Actor<ServiceAllocationConfig, ServiceState, ServiceReconcileRequest> = {
  kind: "service",
  start(config, context) {
    context.send(config.allocator, { kind: "service-started", key: config.key })
    return { ...config, assignment: undefined, isCertain: false, hasPendingWrite: true, heldEvents: [] }
  },
  async receive(before, request, context) {
    const state = request.isFirst ? { ...before, isCertain: true } : before
    const pendingWrite = state.hasPendingWrite ? await fetchPendingWrite(state, request.service, context) : undefined
    // If the status writer has exited, the controller is stopping the allocator too. Abandon the reconcile without a reply.
    if (pendingWrite === "writer-exited") return state
    // A change of the Service voids the write. If its ports, sharing key or request have changed, the address is chosen anew.
    const isStanding =
      predatesWrite(pendingWrite, request.service) ||
      (pendingWrite !== undefined &&
        isDeepStrictEqual(state.assignment?.terms, getSharingConstraints(request.service)) &&
        isDeepStrictEqual(state.requested, listRequested(request.service)))
    const observed = {
      service: request.service,
      pendingWrite,
      effective: pendingWrite && isStanding ? applyPendingWrite(request.service, pendingWrite) : request.service,
    }
    const run = request.mode === "adopt" ? adopt : decideAndApply
    const [next, result] = await run(state, observed, request, context)
    const unconfirmed = [...listUnconfirmed(pendingWrite, request.service), ...(result.verdict?.decision.ingress ?? [])]
    context.send(request.replyTo, { ...result, unconfirmed })
    return next
  },
}

const listRequested = (service: ParsedService) => [...getRequestedPools(service), ...getRequestedIps(service)]

/**
 * Returns the status update that the controller has issued for a Service, if the watched Service does not show that
 * update yet.
 * @throws {Error} if the status writer actor does not reply in time.
 */
async function fetchPendingWrite(
  state: ServiceState,
  service: ParsedService,
  context: Self,
): Promise<PendingWrite | undefined | "writer-exited"> {
  const { key, writer } = state
  const reply = await context.ask<StatusWriterMessage, PendingWrite | undefined>(
    writer,
    (replyTo) => ({ kind: "pending-write", key, replyTo }),
    requestTimeoutMs,
  )
  if (!reply.ok && reply.error.kind === "exit") return "writer-exited"
  // Without a reply, the Service's latest status is unknown. Crash this actor, so that the reconcile is retried.
  if (!reply.ok)
    throw new Error(
      `internal error: the component that writes Service statuses did not reply, so the controller will process Service ${key} again`,
    )
  const pendingWrite = reply.value
  if (pendingWrite === undefined || isWritePending(pendingWrite, service)) return pendingWrite
  context.send(writer, { kind: "discard-write", key })
  return undefined
}

interface ObservedService {
  readonly service: ParsedService
  readonly pendingWrite: PendingWrite | undefined
  /** The Service as it will be once the pending status update, if any, has been applied. */
  readonly effective: ParsedService
}
type Outcome = Omit<ServiceReconcileResult, "unconfirmed">
type Reconciled = readonly [ServiceState, Outcome]

const toResult = (
  kind: ServiceReconcileResult["kind"],
  state: ServiceState,
  verdict?: AllocationVerdict,
  hasReleasedAddress = false,
): Outcome => ({
  kind,
  assignment: state.assignment,
  isCertain: state.isCertain,
  hasReleasedAddress,
  verdict,
})

/** Tells the IPAddressPools to mark a Service's existing addresses as in use. */
async function adopt(
  state: ServiceState,
  observed: ObservedService,
  { pools }: ServiceReconcileRequest,
  context: Self,
): Promise<Reconciled> {
  // After a restart, this actor knows no addresses, so read them from the Service's status.
  const wanted = state.assignment ?? readAssignment(observed.effective)
  const byPool = wanted && groupKept(observed.effective, pools.definitions, wanted.addresses)
  if (wanted === undefined || byPool === undefined) {
    // `isCertain` means that this actor knows every address that the pools have allocated to the Service.
    // The actor now forgets the Service's addresses without releasing them.
    // So it stays certain only if it had no addresses to forget.
    const isCertain = state.isCertain && state.assignment === undefined
    const next = { ...state, assignment: undefined, isCertain }
    return [next, toResult("done", next)]
  }

  const { terms } = wanted
  const adopted = new Map<string, readonly Ip[]>()
  for (const [{ name }, addresses] of byPool) {
    const reply = await context.ask<PoolMessage, PoolReply>(
      getPoolRef(pools, name),
      (replyTo) => ({ kind: "mark-in-use", sharing: terms, addresses, replyTo }),
      requestTimeoutMs,
    )
    if (!reply.ok || reply.value.kind !== "response" || !reply.value.response.ok) {
      // This needs no retry: a pool that restarts has all its Services adopt again.
      const next = { ...state, assignment: undefined, isCertain: false }
      return [next, toResult("done", next)]
    }
    adopted.set(name, addresses)
  }

  const next = { ...state, assignment: { ...wanted, byPool: adopted } }
  return [next, toResult("done", next)]
}

/** Reads the assigned addresses from a Service's status. Returns undefined if the status has no valid assignment. */
export function readAssignment(service: ParsedService): Assignment | undefined {
  const ingress = getIngressIps(service)
  if (service.type !== "LoadBalancer" || !getStackFamily(splitAddresses(ingress).main).ok) return undefined
  return { terms: getSharingConstraints(service), addresses: ingress.flatMap((ip) => parseIp(ip) ?? []) }
}

/** Chooses the addresses for a Service, requests them from the pool actors, and applies the result. */
async function decideAndApply(
  state: ServiceState,
  observed: ObservedService,
  { pools, hints }: ServiceReconcileRequest,
  context: Self,
): Promise<Reconciled> {
  const removals = countRemovals(state, observed, context)
  const abandoned = removals && isAbandoned(removals) ? { abandonedPool: removals.pool } : {}
  const steps = reconcileAllocation(observed.effective, pools.definitions, { ...hints, ...abandoned })
  let current: ServiceState = { ...state, removals }
  let step = steps.next()
  while (step.done !== true) {
    const cached = findCachedResponse(state, step.value, pools)
    const handled = cached
      ? { state: current, response: cached }
      : await sendRequest(current, step.value, pools, context)
    if (handled === undefined) {
      current = { ...current, isCertain: false }
      return [current, toResult("retry", current, undefined, mayHaveReleased(state, current))]
    }
    current = handled.state
    step = steps.next(handled.response)
  }

  const overwrittenBy = findOverwriter(state, observed)
  const held = sendEvents(state, observed.service, step.value, overwrittenBy, context)
  const hasPendingWrite = applyVerdict(current, observed, step.value, overwrittenBy, context)
  const { pool } = step.value.decision
  const first = pool === undefined ? undefined : { uid: observed.service.uid, pool, timesMs: [] }
  return [
    {
      ...current,
      removals: removals?.pool === pool ? removals : first,
      hasPendingWrite,
      heldEvents: hasPendingWrite ? held : [],
      requested: listRequested(observed.service),
    },
    toResult("done", current, step.value, mayHaveReleased(state, current)),
  ]
}

/** Counts it if the Service has lost the annotation that names its pool, and sends the Event when that has happened too often. */
function countRemovals(
  { key, writer, removals }: ServiceState,
  { service, pendingWrite }: ObservedService,
  context: Self,
): Removals | undefined {
  const { uid, annotations } = service
  // If the Service requests a pool, the annotation proves that a renamed or split pool has met the request.
  if (removals?.uid !== uid || getRequestedPool(service) !== "") return undefined
  if (pendingWrite !== undefined || annotations[poolAnnotation] === removals.pool) return removals
  const next = addRemoval(removals, context.environment.clock.monotonicMs())
  if (next !== removals && isAbandoned(next))
    context.send(writer, { kind: "event", event: { key, uid, component: "metallb-controller", ...abandonedEvent } })
  return next
}

/** Answers a request without its pool, if the pool is known to be full or the Service has just these addresses. */
function findCachedResponse(
  { isCertain, assignment }: ServiceState,
  request: AllocationRequest,
  { exhausted }: PoolDirectory,
): PoolResponse | undefined {
  if (request.kind === "release" || !isCertain) return undefined
  // Even a full pool lets a Service choose the address that it has there.
  if (!assignment?.byPool.has(request.pool)) return findCachedRefusal(exhausted, request)
  if (request.kind !== "assign" || !isDeepStrictEqual(assignment.terms, request.terms)) return undefined
  const { pool, addresses, otherPools = [], held = addresses } = request
  const isSame =
    isDeepStrictEqual(assignment.byPool.get(pool), addresses) &&
    assignment.byPool.keys().every((name) => name === pool || otherPools.includes(name))
  return isSame && addresses.every((ip) => held.includes(ip)) ? { ok: true, value: addresses } : undefined
}

/** Returns true if reconciling a Service may have freed an address or a port. */
const mayHaveReleased = (before: ServiceState, current: ServiceState): boolean =>
  !before.isCertain || releasesAddress(before.assignment, current.assignment)

/** Sends an allocation request to the actor of an address pool. Returns undefined if that actor is unavailable. */
async function sendRequest(
  state: ServiceState,
  request: AllocationRequest,
  pools: PoolDirectory,
  context: Self,
): Promise<{ readonly state: ServiceState; readonly response: PoolResponse } | undefined> {
  if (request.kind === "release")
    return { state: replaceAssignment(state, undefined, pools, context), response: { ok: true, value: [] } }
  const reply = await context.ask<PoolMessage, PoolReply>(
    getPoolRef(pools, request.pool),
    (replyTo) => ({ kind: "request", request, replyTo }),
    requestTimeoutMs,
  )
  if (!reply.ok || reply.value.kind === "not-ready") return undefined
  const { response } = reply.value
  if (!response.ok || !isAssigning(request)) return { state, response }
  const assignment = applyGrant(state.assignment, request, response.value)
  return { state: replaceAssignment(state, assignment, pools, context), response }
}

/** Replaces the Service's address assignment. Releases the Service's addresses in every pool that `next` does not use. */
function replaceAssignment(
  state: ServiceState,
  next: ServiceAssignment | undefined,
  pools: PoolDirectory,
  context: Self,
): ServiceState {
  const { key, assignment, isCertain } = state
  for (const name of (isCertain ? assignment?.byPool : pools.refs)?.keys() ?? []) {
    const pool = pools.refs.get(name)
    if (pool !== undefined && !next?.byPool.has(name)) context.send(pool, { kind: "release", key })
  }
  return { ...state, assignment: next, isCertain: true }
}

/**
 * Returns the field manager of another program that overwrote the addresses in a Service's status, or undefined if none
 * did.
 */
function findOverwriter({ assignment }: ServiceState, { service, pendingWrite }: ObservedService): string | undefined {
  if (assignment === undefined || pendingWrite !== undefined || service.type !== "LoadBalancer") return undefined
  // Another program removed the Service's addresses. Return "" because that program's name is unknown.
  if (service.ingress.length === 0) return ""
  return hasSameAddresses(getIngressIps(service), assignment.addresses) ? undefined : service.foreignStatusWriter
}

/** Sends the Events of each decision whose addresses the Service shows. Returns the others, whose write may still fail. */
function sendEvents(
  { key, writer, heldEvents }: ServiceState,
  service: ParsedService,
  { decision: { hasChanged, ingress, events } }: AllocationVerdict,
  overwrittenBy: string | undefined,
  context: Self,
): readonly HeldEvent[] {
  const { uid } = service
  const send = (event: PendingEvent) =>
    context.send(writer, { kind: "event", event: { key, uid, component: "metallb-controller", ...event } })
  const added = hasChanged ? events.map((event) => ({ uid, ingress, event })) : []
  const earlier = heldEvents.filter((held) => held.uid === uid && !added.some((one) => isDeepStrictEqual(one, held)))
  const waiting: HeldEvent[] = []
  for (const held of [...earlier, ...added])
    if (isDeepStrictEqual(held.ingress, getIngressIps(service))) send(held.event)
    else waiting.push(held)
  if (hasChanged && overwrittenBy) send(buildOverwrittenEvent(overwrittenBy))
  return waiting.slice(-maxHeldEvents)
}

/** Emits the log lines, history entry and Service status for a decision. Returns true if a status write is pending. */
function applyVerdict(
  state: ServiceState,
  observed: ObservedService,
  { decision, reasons }: AllocationVerdict,
  overwrittenBy: string | undefined,
  context: Self,
): boolean {
  const { key, writer, history } = state
  const { service, pendingWrite, effective } = observed
  // A reconcile that changes nothing is not logged or recorded.
  if (decision.hasChanged) {
    const before = getIngressIps(effective)
    for (const { level, message, fields } of buildAllocationLogLines(reasons, decision.events))
      context.log[level](message, { service: key, ...fields })
    if (decision.ingress.length === 0 && before.length > 0) {
      const message = "removed loadbalancer from service, services will be reprocessed"
      context.log.info(message, { event: "serviceUpdated", service: key })
    }
    if (history !== undefined) {
      const atMs = context.environment.clock.wallMs()
      const decided = { atMs, service: key, before, decision, reasons, overwrittenBy }
      context.send(history, omitUndefined<HistoryCommand>({ kind: "addresses-decided", ...decided }))
    }
  }
  const desired = buildDesiredStatus(service, effective, decision, predatesWrite(pendingWrite, service))
  if (desired !== undefined) context.send(writer, { kind: "set-desired-status", service, desired })
  else if (pendingWrite !== undefined) context.send(writer, { kind: "discard-write", key })
  return desired !== undefined
}

const buildOverwrittenEvent = (manager: string) =>
  ({
    type: "Warning",
    reason: "StatusOverwritten",
    message: `Another program (field manager ${quoteText(manager)}) overwrote status.loadBalancer. Disable it, or give each load balancer its own spec.loadBalancerClass.`,
  }) as const

function getPoolRef({ refs }: PoolDirectory, name: string) {
  const found = refs.get(name)
  if (found === undefined)
    throw new Error(`internal error: the component that allocates addresses from IPAddressPool ${name} is not running`)
  return found
}
