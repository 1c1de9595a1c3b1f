import { isDeepStrictEqual } from "node:util"
import { computeBackoffMs } from "../../common/backoff.ts"
import type { Log } from "../../common/log.ts"
import { type ClusterApi, type WriteOutcome, writeRefusedReason } from "../../config/cluster-api.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { getIngressIps, predatesWrite, type DesiredServiceStatus } from "../../decisions/allocation/pending-write.ts"
import { buildBarrier } from "../../decisions/allocation/barrier.ts"
import {
  createEntry,
  decideAfterWrite,
  getLatestPendingWrite,
  isBarrierWrite,
  listPossibleIngresses,
  isBarrierDue,
  updateEntry,
  withoutNext,
  type WriteEntry,
} from "../../decisions/allocation/write-entry.ts"
import { type DeadlineMessage, BarrierDeadline } from "./barrier-deadline.ts"
import type { StatusWriterMessage } from "./messages.ts"

/** Maximum number of concurrent status writes. */
const maxInFlight = 16
/** Further writes, for namespaces that have none in flight. A webhook that hangs for one namespace must not stop the others. */
const spareWrites = 16
const backoff = { minMs: 200, maxMs: 30_000, jitter: 0.2 }
/** A Service that waits for the API server gets its address soon after the server's return. */
const outageBackoff = { ...backoff, maxMs: 12_000 }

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

interface WriterState {
  readonly api: ClusterApi
  readonly entries: Map<ServiceKey, WriteEntry>
  /** The Services whose status is ready to be written, by namespace and in order. */
  readonly ready: Map<string, Set<ServiceKey>>
  readonly inFlight: Map<ServiceKey, Promise<void>>
  readonly writing: WorkQueueMeter
  readonly barriers: BarrierDeadline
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
    barriers: new BarrierDeadline(context, renewLease),
  }),
  receive(state, message, context) {
    const { entries } = state
    switch (message.kind) {
      case "set-desired-status":
        setDesired(state, message.service, message.desired)
        break
      case "barrier":
        writeBarrier(state, message.service)
        if (entries.get(message.service.key)?.phase !== "written")
          state.barriers.add(message.service.key, message.allocator)
        break
      case "barrier-due":
      case "barrier-renewed":
        state.barriers.receive(message)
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
      case "pool-removed":
        state.api.forgetPoolStatus(message.name)
        break
      case "configuration-report":
        state.api.reportConfiguration({ component: "controller", condition: message.condition })
        break
      case "other-hosts":
        state.api.reportOtherHosts(message.hosts)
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

function writeBarrier(state: WriterState, service: ParsedService): void {
  const { key, resourceVersion } = service
  const entry = state.entries.get(key)
  // After a restart of the allocator, a write of this leader may be about to change the Service anyway.
  const isIdle = entry?.isSettled || (entry?.phase === "written" && entry.resourceVersion === resourceVersion)
  if (isIdle || !predatesWrite(getLatestPendingWrite(entry), service))
    setDesired(state, service, buildBarrier(getIngressIps(service), resourceVersion))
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

function makeReady(state: WriterState, key: ServiceKey, entry: WriteEntry): void {
  state.entries.set(key, { ...entry, phase: "ready" })
  const namespace = getNamespace(key)
  state.ready.set(namespace, (state.ready.get(namespace) ?? new Set<ServiceKey>()).add(key))
  state.writing.add(key)
}

function removeEntry(state: WriterState, key: ServiceKey, context: ActorContext<Message>): void {
  state.entries.delete(key)
  state.ready.get(getNamespace(key))?.delete(key)
  state.barriers.remove(key)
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

async function write(
  api: ClusterApi,
  key: ServiceKey,
  entry: WriteEntry,
  context: ActorContext<Message>,
): Promise<void> {
  const { uid, resourceVersion } = entry
  const desired = isBarrierDue(entry) ? buildBarrier(entry.shown, resourceVersion) : entry.desired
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
  reportOutcome(state.api, key, entry, outcome, context.log)
  if (entry.next === undefined) settleBarrier(state.barriers, key, entry, outcome)
  const after = decideAfterWrite(entry, outcome)
  switch (after.kind) {
    case "forget":
      return removeEntry(state, key, context)
    case "wait":
      state.entries.set(key, after.entry)
      return
    case "write":
      return makeReady(state, key, after.entry)
    case "retry":
      state.entries.set(key, after.entry)
      return scheduleRetry(state, key, entry.failures, outcome, context)
    default:
      return after satisfies never
  }
}

/** Logs the outcome. A refusal also becomes an Event, because the Service's owner may be able to remove its cause. */
function reportOutcome(api: ClusterApi, key: ServiceKey, entry: WriteEntry, outcome: WriteOutcome, log: Log): void {
  const fields = { service: key, ingress: entry.desired.ingress }
  const op = "updateServiceStatus"
  switch (outcome.kind) {
    case "written":
      if (!isBarrierWrite(entry)) log.info("updated service object", { event: "serviceUpdated", ...fields })
      return
    case "conflict":
    case "gone":
      return log.debug("the Service changed or was deleted before its status was written", {
        op,
        ...fields,
        outcome: outcome.kind,
      })
    case "failed":
      log.error("failed to update service", { op, ...fields, error: outcome.message })
      if (!outcome.isRefusal) return
      return api.recordEvent({
        key,
        uid: entry.uid,
        type: "Warning",
        reason: writeRefusedReason,
        message: `the API server refuses to write the Service's status: ${outcome.message}`,
        component: "metallb-controller",
      })
    default:
      return outcome satisfies never
  }
}

/** Ends the deadline of a Service's barrier if the outcome shows that the Service has changed or is gone. */
function settleBarrier(barriers: BarrierDeadline, key: ServiceKey, entry: WriteEntry, outcome: WriteOutcome): void {
  if (outcome.kind === "failed") return
  // The watch may never report this deletion.
  if (outcome.kind === "gone") return barriers.giveUp(key)
  // A mutating webhook can make a write change nothing. No watch event follows it.
  if (outcome.kind === "written" && outcome.resourceVersion === entry.resourceVersion) return
  // The watch will show the change to the allocator. A retry is no progress, because a tenant can time its success.
  barriers.remove(key, entry.failures === 0)
}

function scheduleRetry(
  state: WriterState,
  key: ServiceKey,
  failures: number,
  outcome: WriteOutcome,
  context: ActorContext<Message>,
): void {
  const failure = outcome.kind === "failed" ? outcome : undefined
  const random = context.environment.random.u32() / 2 ** 32
  const backoffMs = computeBackoffMs(failure?.isOutage ? outageBackoff : backoff, failures, random)
  const delayMs = Math.max(backoffMs, failure?.retryAfterMs ?? 0)
  if (failure?.isOutage) state.barriers.onOutage(key, delayMs)
  context.timers.set(`retry ${key}`, delayMs, { kind: "retry", key })
}

/** Returns true if the status was written or the Service no longer exists. */
const isSuccess = ({ kind }: WriteOutcome) => kind === "written" || kind === "gone"
