import { isDeepStrictEqual } from "node:util"
import { computeBackoffMs } from "../../common/backoff.ts"
import { type ClusterApi, type WriteOutcome, writeRefusedReason } from "../../config/cluster-api.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import {
  getIngressIps,
  predatesWrite,
  type PendingWrite,
  type DesiredServiceStatus,
} from "../../decisions/allocation/pending-write.ts"
import { buildFence, fenceConditionType, hasFence } from "../../decisions/allocation/fence.ts"
import { type DeadlineMessage, FenceDeadline } from "./fence-deadline.ts"
import type { StatusWriterMessage } from "./messages.ts"

/** Maximum number of concurrent status writes. */
const maxInFlight = 16
/** Further writes, for namespaces that have none in flight. A webhook that hangs for one namespace must not stop the others. */
const spareWrites = 16
const backoff = { minMs: 200, maxMs: 30_000, jitter: 0.2 }

export interface StatusWriterConfig {
  readonly api: ClusterApi
  /** Resolves when the API server has accepted a new renewal of the leader's Lease. */
  readonly renewLease?: () => Promise<void>
}

type Message =
  | StatusWriterMessage
  | DeadlineMessage
  | { readonly kind: "outcome"; readonly key: ServiceKey; readonly outcome: WriteOutcome }
  | { readonly kind: "retry"; readonly key: ServiceKey }

interface Entry extends PendingWrite {
  /**
   * The `resourceVersion` that the Service must still have for the write to succeed. It comes from the watch, or from this
   * actor's last write if that is newer.
   */
  readonly resourceVersion: string
  /** The addresses that the Service shows at `resourceVersion`, and whether it has the fence condition there. */
  readonly shown: readonly string[]
  readonly isFenced: boolean
  /** The phase of the Service's status write. After a failure it is `delayed` until the back-off ends or the Service changes. */
  readonly phase: "ready" | "in-flight" | "delayed" | "written"
  /** The newest desired status that arrived while a write was running. It is written next. */
  readonly next?: { readonly service: ParsedService; readonly desired: DesiredServiceStatus }
  /** True if the Service needs no further status write after the one that is in flight. */
  readonly isSettled: boolean
  readonly failures: number
}

interface WriterState {
  readonly api: ClusterApi
  readonly entries: Map<ServiceKey, Entry>
  /** The Services whose status is ready to be written, by namespace and in order. */
  readonly ready: Map<string, Set<ServiceKey>>
  readonly inFlight: Map<ServiceKey, Promise<void>>
  readonly writing: WorkQueueMeter
  readonly fences: FenceDeadline
}

/**
 * Writes Service statuses asynchronously. Each Service has at most one write in flight, and the latest decision wins.
 * Remembers writes until the watch shows them, so that a restarted Service actor can take them into account.
 */
export const statusWriterActor: Actor<StatusWriterConfig, WriterState, Message> = {
  kind: "writer",
  start: ({ api, renewLease }, context) => ({
    api,
    entries: new Map(),
    ready: new Map(),
    inFlight: new Map(),
    writing: createWorkQueueMeter(() => context.environment.clock.monotonicMs()),
    fences: new FenceDeadline(context, renewLease),
  }),
  receive(state, message, context) {
    const { entries } = state
    switch (message.kind) {
      case "set-desired-status":
        setDesired(state, message.service, message.desired)
        break
      case "fence":
        fence(state, message.service)
        if (entries.get(message.service.key)?.phase !== "written")
          state.fences.add(message.service.key, message.allocator)
        break
      case "fence-due":
      case "fence-renewed":
        state.fences.receive(message)
        break
      case "discard-write": {
        const entry = entries.get(message.key)
        if (entry?.phase === "in-flight") entries.set(message.key, { ...withoutNext(entry), isSettled: true })
        else removeEntry(state, message.key, context)
        break
      }
      case "pending-write":
        context.send(message.replyTo, getLatestPendingWrite(entries.get(message.key)))
        break
      case "event":
        state.api.recordEvent(message.event)
        break
      case "pool-status":
        state.api.writePoolStatus(message.status)
        break
      case "configuration-report":
        state.api.reportConfiguration({ component: "controller", condition: message.condition })
        break
      case "metrics":
        context.send(message.replyTo, { writing: state.writing.read(), workers: maxInFlight })
        break
      case "outcome":
        state.inFlight.delete(message.key)
        state.writing.end(message.key, isSuccess(message.outcome) ? "success" : "error")
        onWriteCompleted(state, message.key, message.outcome, context)
        break
      case "retry": {
        const entry = entries.get(message.key)
        if (entry?.phase === "delayed") makeReady(state, message.key, entry)
        break
      }
      default:
        return message satisfies never
    }
    startWrites(state, context)
    return state
  },
  /** Waits for running status writes, so that the next leading controller sees their results. */
  async stop({ inFlight }) {
    await Promise.allSettled(inFlight.values())
  },
}

function fence(state: WriterState, service: ParsedService): void {
  const { key, resourceVersion } = service
  const entry = state.entries.get(key)
  // After a restart of the allocator, a write of this leader may be about to change the Service anyway.
  const isIdle = entry?.isSettled || (entry?.phase === "written" && entry.resourceVersion === resourceVersion)
  if (isIdle || !predatesWrite(getLatestPendingWrite(entry), service))
    setDesired(state, service, buildFence(getIngressIps(service), resourceVersion))
}

function setDesired(state: WriterState, service: ParsedService, desired: DesiredServiceStatus): void {
  const { entries } = state
  const entry = entries.get(service.key)
  if (entry === undefined || entry.uid !== service.uid) {
    if (entry?.phase === "in-flight") entries.set(service.key, { ...entry, next: { service, desired } })
    else makeReady(state, service.key, createEntry(service, desired))
    return
  }
  const current = { ...entry, isSettled: false }
  const isStale = entry.basedOn.includes(service.resourceVersion)
  if (isStale && isDeepStrictEqual(entry.next?.desired ?? entry.desired, desired)) entries.set(service.key, current)
  else if (entry.phase === "in-flight") entries.set(service.key, { ...current, next: { service, desired } })
  // The last write failed and the Service has not changed since, so keep waiting for the retry back-off to end.
  else if (isStale && entry.phase === "delayed")
    entries.set(service.key, { ...current, desired, baseIngresses: listPossibleIngresses(entry) })
  else makeReady(state, service.key, updateEntry(current, service, desired))
}

const createEntry = (service: ParsedService, desired: DesiredServiceStatus): Entry => ({
  uid: service.uid,
  desired,
  resourceVersion: service.resourceVersion,
  basedOn: [service.resourceVersion],
  shown: getIngressIps(service),
  isFenced: hasFence(service),
  baseIngresses: [getIngressIps(service)],
  isWritten: false,
  phase: "ready",
  isSettled: false,
  failures: 0,
})

/** Returns the entry that writes `desired`, which was decided on `service`. */
const updateEntry = (entry: Entry, service: ParsedService, desired: DesiredServiceStatus): Entry =>
  entry.basedOn.includes(service.resourceVersion) ? continueEntry(entry, desired) : createEntry(service, desired)

/** Returns the entry that writes `desired` on top of this actor's last write, which the watch may not show yet. */
function continueEntry(entry: Entry, desired: DesiredServiceStatus): Entry {
  const basedOn = [...new Set([...entry.basedOn, entry.resourceVersion])]
  const baseIngresses = listPossibleIngresses(entry)
  return { ...withoutNext(entry), desired, basedOn, baseIngresses, isWritten: false, phase: "ready", isSettled: false }
}

/** Returns a Service's newest pending status write. That write may still be queued behind an earlier one. */
function getLatestPendingWrite(entry: Entry | undefined): PendingWrite | undefined {
  if (entry?.next === undefined) return entry
  const { service, desired } = entry.next
  if (service.uid !== entry.uid) return createEntry(service, desired)
  const basedOn = [...new Set([...entry.basedOn, service.resourceVersion])]
  return { uid: entry.uid, desired, isWritten: false, basedOn, baseIngresses: listPossibleIngresses(entry) }
}

/**
 * Lists the possible current values of a Service's `status.loadBalancer.ingress`. Even a write that returned an error
 * may have been applied.
 */
const listPossibleIngresses = ({ baseIngresses, desired }: Entry) =>
  baseIngresses.some((base) => isDeepStrictEqual(base, desired.ingress))
    ? baseIngresses
    : [...baseIngresses, desired.ingress]

/**
 * Returns true if the fence condition must be written first. That is so before a Service's addresses change. It is also so if a
 * change was taken back, because a write that changes nothing would not void the earlier one.
 */
const mustFence = ({ shown, isFenced, desired, baseIngresses }: Entry): boolean =>
  !isFenced && (isDeepStrictEqual(shown, desired.ingress) ? baseIngresses.length > 1 : shown.length > 0)

function makeReady(state: WriterState, key: ServiceKey, entry: Entry): void {
  state.entries.set(key, { ...entry, phase: "ready" })
  const namespace = getNamespace(key)
  state.ready.set(namespace, (state.ready.get(namespace) ?? new Set<ServiceKey>()).add(key))
  state.writing.add(key)
}

function removeEntry(state: WriterState, key: ServiceKey, context: ActorContext<Message>): void {
  state.entries.delete(key)
  state.ready.get(getNamespace(key))?.delete(key)
  state.fences.remove(key)
  state.writing.drop(key)
  context.timers.cancel(`retry ${key}`)
}

const getNamespace = (key: ServiceKey): string => key.slice(0, key.indexOf("/"))

function startWrites(state: WriterState, context: ActorContext<Message>): void {
  const { ready, inFlight, entries } = state
  for (const [namespace, keys] of ready) {
    if (inFlight.size >= maxInFlight + spareWrites) return
    for (const key of keys) {
      if (inFlight.size >= maxInFlight && inFlight.keys().some((other) => getNamespace(other) === namespace)) break
      keys.delete(key)
      const entry = entries.get(key)
      if (entry === undefined) continue
      state.writing.begin(key)
      entries.set(key, { ...entry, phase: "in-flight" })
      inFlight.set(key, write(state.api, key, entry, context))
    }
    if (keys.size === 0) ready.delete(namespace)
  }
}

async function write(api: ClusterApi, key: ServiceKey, entry: Entry, context: ActorContext<Message>): Promise<void> {
  const { uid, resourceVersion } = entry
  const desired = mustFence(entry) ? buildFence(entry.shown, resourceVersion) : entry.desired
  const outcome = await api
    .writeServiceStatus({ key, uid, resourceVersion, ...desired })
    .catch((error: unknown): WriteOutcome => ({ kind: "failed", message: String(error) }))
  context.send(context.self, { kind: "outcome", key, outcome })
}

function onWriteCompleted(
  state: WriterState,
  key: ServiceKey,
  outcome: WriteOutcome,
  context: ActorContext<Message>,
): void {
  const entry = state.entries.get(key)
  if (entry === undefined) return
  const { next } = entry
  const log = { service: key, ingress: entry.desired.ingress }
  const wasFence = mustFence(entry) || entry.desired.conditions[fenceConditionType] !== undefined
  if (outcome.kind === "written") {
    if (!wasFence) context.log.info("updated service object", { event: "serviceUpdated", ...log })
  } else if (outcome.kind === "failed")
    context.log.error("failed to update service", { op: "updateServiceStatus", ...log, error: outcome.message })
  else
    context.log.debug("the Service changed or was deleted before its status was written", {
      op: "updateServiceStatus",
      ...log,
      outcome: outcome.kind,
    })

  if (outcome.kind === "failed" && outcome.isRefusal)
    state.api.recordEvent({
      key,
      uid: entry.uid,
      type: "Warning",
      reason: writeRefusedReason,
      message: `the API server refuses to write the Service's status: ${outcome.message}`,
      component: "metallb-controller",
    })

  // The watch may never report this deletion.
  if (outcome.kind === "gone" && next === undefined) state.fences.giveUp(key)
  // A mutating webhook can make a write change nothing. No watch event follows it.
  const isUnchanged = outcome.kind === "written" && outcome.resourceVersion === entry.resourceVersion
  // The Service has changed, and the allocator must see how. A retry is no progress, because a tenant can time its success.
  if (outcome.kind !== "failed" && !isUnchanged && next === undefined) state.fences.remove(key, entry.failures === 0)
  if ((outcome.kind === "gone" || entry.isSettled) && next === undefined) return removeEntry(state, key, context)
  const after: Entry =
    outcome.kind === "written"
      ? {
          ...entry,
          phase: "written",
          isWritten: true,
          resourceVersion: outcome.resourceVersion,
          shown: wasFence ? entry.shown : entry.desired.ingress,
          isFenced: wasFence,
          failures: 0,
        }
      : { ...entry, phase: "delayed", failures: entry.failures + 1 }
  if (next === undefined && outcome.kind === "written" && mustFence(entry))
    return makeReady(state, key, continueEntry(after, entry.desired))
  if (next === undefined) state.entries.set(key, after)
  else {
    const isSameObject = next.service.uid === entry.uid
    const nextEntry = isSameObject
      ? updateEntry(after, next.service, next.desired)
      : createEntry(next.service, next.desired)
    if (outcome.kind === "written" || !nextEntry.basedOn.includes(entry.resourceVersion))
      return makeReady(state, key, nextEntry)
    state.entries.set(key, { ...nextEntry, phase: "delayed" })
  }
  if (outcome.kind === "written") return
  const backoffMs = computeBackoffMs(backoff, entry.failures, context.environment.random.u32() / 2 ** 32)
  const delayMs = Math.max(backoffMs, outcome.kind === "failed" ? (outcome.retryAfterMs ?? 0) : 0)
  if (outcome.kind === "failed" && outcome.isOutage) state.fences.onOutage(key, delayMs)
  context.timers.set(`retry ${key}`, delayMs, { kind: "retry", key })
}

/** Returns true if the status was written or the Service no longer exists. */
const isSuccess = ({ kind }: WriteOutcome) => kind === "written" || kind === "gone"

const withoutNext = ({ next: _next, ...entry }: Entry): Entry => entry
