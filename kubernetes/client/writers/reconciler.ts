import { computeBackoffMs } from "../../../common/backoff.ts"
import { type Log, quietStartMs } from "../../../common/log.ts"
import { setLruEntry } from "../../../common/collections.ts"
import { type WorkQueueCounts, createWorkQueueMeter, type WorkResult } from "../../../common/work-meter.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { apiBackoff, type Time, urgentBackoff } from "../connection/time.ts"

/*
 * A failed write is retried after 0.25 s to 12 s, or after up to 5 minutes if the error is permanent. Repeated corrections
 * back off too, so that two conflicting writers do not overload the server.
 */

/**
 * A deduplicating work queue with workers, as in controller-runtime. A key is retried with exponential back-off if its reconcile
 * fails, or if another client keeps overwriting its object.
 */
export interface Reconciler {
  /**
   * Queues a key for reconciliation, because its desired state has changed. If the key is waiting to be retried after a failure,
   * it still waits for the full delay.
   */
  enqueue(key: string): void
  /** Queues a key for reconciliation, because its object in the cluster may have changed. */
  add(key: string): void
  counts(): ReconcilerCounts
  /** Empties the work queue and aborts the reconciles that are running. */
  forget(): void
  stop(): Promise<void>
}

/** The queue sizes and counters of a `Reconciler`. */
export interface ReconcilerCounts {
  /** The number of keys in the work queue that are waiting for a free worker. */
  readonly depth: number
  /** The number of keys that are waiting for a retry or are scheduled to be reconciled later. */
  readonly delayed: number
  readonly active: number
  readonly rounds: number
  /** The number of reconciles that wrote something. */
  readonly writes: number
  readonly retries: number
  readonly workers: number
  readonly work: WorkQueueCounts
}

/** The result of reconciling one key. It determines whether and when the key is retried. */
export type ReconcileResult =
  /** The reconcile succeeded. If `requeueAfterMs` is set, the key is requeued after this delay. */
  | { readonly kind: "done"; readonly hasWritten: boolean; readonly requeueAfterMs?: number }
  /** Another writer changed or deleted the object. */
  | { readonly kind: "conflict" }
  /** The reconcile failed. `isPermanent` marks an error that a quick retry cannot fix. */
  | { readonly kind: "failed"; readonly reason: string; readonly isPermanent: boolean; readonly retryAfterMs?: number }

export interface ReconcilerOptions {
  /** Describes the reconciled objects in log messages, for example `IPAddressPool statuses`. */
  readonly description: string
  readonly workers: number
  readonly reconcile: (key: string, signal: AbortSignal) => Promise<ReconcileResult>
  readonly log: Log
  readonly time: Time
}

/** The retry delays of one key in the work queue. */
interface BackOffState {
  failures: number
  /** How many times in a row the reconciler has rewritten the object because another client had overwritten it. */
  restored: number
  lastRestoredMs: number
  /** The earliest time at which a failed reconcile may be retried. */
  failedUntilMs: number
  /** The time until which writes are delayed because another client keeps overwriting the object. */
  undoneUntilMs: number
}

const maxBackOffKeys = 10_000
// If another client keeps overwriting an object, the reconciler restores the object this many times in a row without delay. After
// that, it waits, and the delay doubles each time.
const freeRestores = 8
const quietMs = 60_000
const maxPermanentBackoffMs = 300_000
const loggedReasons = 20

/** Starts a reconciler with an empty queue. An exception in `reconcile` is logged and counts as a permanent failure. */
export function startReconciler({ description, workers, reconcile, log, time }: ReconcilerOptions): Reconciler {
  const ready = new Set<string>()
  const delayed = new Map<string, { readonly atMs: number; readonly cancel: () => void }>()
  const active = new Set<string>()
  const dirty = new Set<string>()
  /** The keys of the objects whose desired state has changed since they were last written to the API server. */
  const changedKeys = new Set<string>()
  const backOffs = new Map<string, BackOffState>()
  const running = new Set<Promise<void>>()
  const failing = new Set<string>()
  const reasons = { info: new Set<string>(), warn: new Set<string>() }
  const counts = { rounds: 0, writes: 0, retries: 0 }
  const meter = createWorkQueueMeter(() => time.monotonicMs())
  const quietUntilMs = time.monotonicMs() + quietStartMs
  let isStopped = false
  let current = new AbortController()

  function enqueue(key: string): void {
    if (isStopped) return
    changedKeys.add(key)
    add(key)
  }

  function add(key: string): void {
    if (isStopped) return
    if (active.has(key)) return void dirty.add(key)
    const { failedUntilMs = 0, undoneUntilMs = 0 } = backOffs.get(key) ?? {}
    const waitMs = Math.max(failedUntilMs, changedKeys.has(key) ? 0 : undoneUntilMs) - time.monotonicMs()
    if (waitMs > 0) return requeueAfter(key, waitMs)
    delayed.get(key)?.cancel()
    delayed.delete(key)
    ready.add(key)
    meter.add(key)
    // Deferred, so that a burst of changes causes one reconcile.
    queueMicrotask(startWorkers)
  }

  function requeueAfter(key: string, delayMs: number): void {
    const atMs = time.monotonicMs() + delayMs
    const before = delayed.get(key)
    // Do nothing if the key is already queued, or is scheduled to be requeued no later than `atMs`.
    if (ready.has(key) || (before !== undefined && before.atMs <= atMs)) return
    before?.cancel()
    const cancel = time.after(delayMs, () => {
      delayed.delete(key)
      ready.add(key)
      meter.add(key)
      startWorkers()
    })
    delayed.set(key, { atMs, cancel })
  }

  function startWorkers(): void {
    for (const key of ready) {
      if (active.size >= workers) return
      ready.delete(key)
      active.add(key)
      meter.begin(key)
      const round = processKey(key, current).finally(() => running.delete(round))
      running.add(round)
    }
  }

  async function processKey(key: string, during: AbortController): Promise<void> {
    const isRepair = !changedKeys.delete(key)
    const result = await attempt(key, during.signal)
    active.delete(key)
    meter.end(key, toWorkResult(result))
    const isDirty = dirty.delete(key)
    if (!during.signal.aborted) handleResult(key, result, isRepair)
    if (isDirty) add(key)
    startWorkers()
  }

  async function attempt(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    counts.rounds++
    try {
      return await reconcile(key, signal)
    } catch (error) {
      log.error(`writing the ${description} failed`, { key, error })
      return { kind: "failed", reason: "internal error", isPermanent: true }
    }
  }

  function handleResult(key: string, result: ReconcileResult, isRepair: boolean): void {
    const backOff = backOffs.get(key) ?? {
      failures: 0,
      restored: 0,
      lastRestoredMs: 0,
      failedUntilMs: 0,
      undoneUntilMs: 0,
    }
    const nowMs = time.monotonicMs()

    if (result.kind === "done") {
      backOff.failures = 0
      logRecovery(key)
      if (result.hasWritten) counts.writes++
      if (result.hasWritten && isRepair) recordRepair(backOff, nowMs)
      if (result.requeueAfterMs !== undefined) requeueAfter(key, result.requeueAfterMs)
    } else {
      counts.retries++
      if (!isRepair) changedKeys.add(key)
      const maxMs = result.kind === "failed" && result.isPermanent ? maxPermanentBackoffMs : urgentBackoff.maxMs
      const waitMs = computeBackoffMs({ ...apiBackoff, maxMs }, backOff.failures++, time.random())
      const minDelayMs = result.kind === "failed" ? (result.retryAfterMs ?? 0) : 0
      backOff.failedUntilMs = nowMs + Math.max(waitMs, minDelayMs)
      if (result.kind === "failed")
        logFailure(key, result.reason, nowMs < quietUntilMs && !result.isPermanent ? "info" : "warn")
      requeueAfter(key, backOff.failedUntilMs - nowMs)
    }

    if (backOff.failures > 0 || backOff.restored > 0) setLruEntry(backOffs, key, backOff, maxBackOffKeys)
    else backOffs.delete(key)
  }

  /** Delays the next repair of an object that another client keeps overwriting. */
  function recordRepair(backOff: BackOffState, nowMs: number): void {
    backOff.restored = nowMs - backOff.lastRestoredMs > quietMs ? 1 : backOff.restored + 1
    backOff.lastRestoredMs = nowMs
    const beyond = backOff.restored - freeRestores
    if (beyond > 0) backOff.undoneUntilMs = nowMs + computeBackoffMs(apiBackoff, beyond, time.random())
  }

  function logFailure(key: string, reason: string, level: "info" | "warn"): void {
    failing.add(key)
    const logged = reasons[level]
    if (logged.has(reason) || logged.size >= loggedReasons) return
    logged.add(reason)
    log[level](`failed to write the ${description}, will retry`, { key, reason })
  }

  function logRecovery(key: string): void {
    if (!failing.delete(key) || failing.size > 0) return
    for (const logged of Object.values(reasons)) logged.clear()
    log.info(`recovered from the failure to write the ${description}`)
  }

  function forget(): void {
    current.abort()
    current = new AbortController()
    for (const { cancel } of delayed.values()) cancel()
    for (const set of [ready, delayed, dirty, changedKeys, backOffs, failing, ...Object.values(reasons)]) set.clear()
    meter.drop()
  }

  return {
    enqueue,
    add,
    forget,
    counts: () => ({
      depth: ready.size,
      delayed: delayed.size,
      active: active.size,
      ...counts,
      workers,
      work: meter.read(),
    }),
    async stop() {
      isStopped = true
      forget()
      await Promise.all(running)
    },
  }
}

function toWorkResult(result: ReconcileResult): WorkResult {
  if (result.kind !== "done") return "error"
  return result.requeueAfterMs === undefined ? "success" : "requeue_after"
}

/** Converts a failed API request to a `ReconcileResult`, which determines whether and when the reconcile is retried. */
export function toReconcileResult(error: ApiFailure): ReconcileResult {
  if (error.kind === "unreachable") return { kind: "failed", reason: error.message, isPermanent: false }
  // Treat 404 as a conflict too: the object was deleted, or its CRD is missing.
  if (error.status === 409 || error.status === 404) return { kind: "conflict" }
  const { status, message, retryAfterMs } = error
  const isPermanent = status < 500 && status !== 408 && status !== 429
  return omitUndefined({ kind: "failed", reason: message, isPermanent, retryAfterMs })
}
