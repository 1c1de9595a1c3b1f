import { type WorkCounts, workMeter, type WorkResult } from "../../common/work-meter.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ApiFailure } from "./failure.ts"
import type { Log } from "./log.ts"
import { backOffMs, type Time } from "./time.ts"

/**
 * A queue of keys without duplicates, and a few workers that make each of them true. A key that fails is tried again for
 * ever, later and later; one that has to be restored again and again, because somebody undoes it, waits as well.
 */
export interface Reconciler {
  /** Something else is wanted: makes it true soon. Does not shorten the wait of a key that fails. */
  want(key: string): void
  /** The object may have changed: looks whether it is still as wanted, and restores it if not. */
  add(key: string): void
  counts(): ReconcilerCounts
  /** Drops what waits and what is under way. */
  forget(): void
  stop(): Promise<void>
}

export interface ReconcilerCounts {
  /** Ready to be worked on, now. */
  readonly depth: number
  /** Waiting out a failure, a fight with another writer, or for the watch, now. */
  readonly delayed: number
  readonly active: number
  readonly rounds: number
  /** Rounds that changed something. */
  readonly writes: number
  readonly retries: number
  readonly workers: number
  readonly work: WorkCounts
}

export type Reconciled =
  /** `againMs`: to look once more, whatever happens. */
  | { readonly kind: "done"; readonly wrote: boolean; readonly againMs?: number }
  /** Somebody wrote it first, or took it away. */
  | { readonly kind: "conflict" }
  /** `lasting`: asking again soon will not help. */
  | { readonly kind: "failed"; readonly reason: string; readonly lasting: boolean; readonly retryAfterMs?: number }

export interface ReconcilerOptions {
  /** For the log: `statuses of pools`. */
  readonly what: string
  readonly workers: number
  readonly reconcile: (key: string, signal: AbortSignal) => Promise<Reconciled>
  readonly log: Log
  readonly time: Time
}

/** What is remembered of a key's past. */
interface Past {
  failures: number
  /** How often in a row it was written although nothing else was wanted: somebody had undone it. */
  restored: number
  lastRestoredMs: number
  /** Not to be begun before. */
  failedUntilMs: number
  /** Not to be restored before. */
  undoneUntilMs: number
}

const rememberedKeys = 10_000
// So many in a row are ordinary life; each one more doubles the wait.
const freeRestores = 8
const quietMs = 60_000
const lastingCapMs = 300_000
const loggedReasons = 20

export function startReconciler({ what, workers, reconcile, log, time }: ReconcilerOptions): Reconciler {
  const ready = new Set<string>()
  const delayed = new Map<string, { readonly atMs: number; readonly cancel: () => void }>()
  const active = new Set<string>()
  const dirty = new Set<string>()
  /** Something else is wanted than what was written last. */
  const wanted = new Set<string>()
  const pasts = new Map<string, Past>()
  const running = new Set<Promise<void>>()
  const failing = new Set<string>()
  const reasons = new Set<string>()
  const counts = { rounds: 0, writes: 0, retries: 0 }
  const meter = workMeter(() => time.monotonicMs())
  let stopped = false
  let current = new AbortController()

  function want(key: string): void {
    if (stopped) return
    wanted.add(key)
    add(key)
  }

  function add(key: string): void {
    if (stopped) return
    if (active.has(key)) return void dirty.add(key)
    const { failedUntilMs = 0, undoneUntilMs = 0 } = pasts.get(key) ?? {}
    const waitMs = Math.max(failedUntilMs, wanted.has(key) ? 0 : undoneUntilMs) - time.monotonicMs()
    if (waitMs > 0) return later(key, waitMs)
    delayed.get(key)?.cancel()
    delayed.delete(key)
    ready.add(key)
    meter.add(key)
    // Not in the caller's turn: a burst of wishes is one round.
    queueMicrotask(pump)
  }

  function later(key: string, delayMs: number): void {
    const atMs = time.monotonicMs() + delayMs
    const before = delayed.get(key)
    // A look that is due tomorrow does not hold up one that is due in half a minute.
    if (ready.has(key) || (before !== undefined && before.atMs <= atMs)) return
    before?.cancel()
    const cancel = time.after(delayMs, () => {
      delayed.delete(key)
      ready.add(key)
      meter.add(key)
      pump()
    })
    delayed.set(key, { atMs, cancel })
  }

  function pump(): void {
    for (const key of ready) {
      if (active.size >= workers) return
      ready.delete(key)
      active.add(key)
      meter.begin(key)
      const round = work(key, current).finally(() => running.delete(round))
      running.add(round)
    }
  }

  async function work(key: string, during: AbortController): Promise<void> {
    const restoring = !wanted.delete(key)
    const result = await attempt(key, during.signal)
    active.delete(key)
    meter.end(key, resultOf(result))
    const again = dirty.delete(key)
    if (!during.signal.aborted) settle(key, result, restoring)
    if (again) add(key)
    pump()
  }

  async function attempt(key: string, signal: AbortSignal): Promise<Reconciled> {
    counts.rounds++
    try {
      return await reconcile(key, signal)
    } catch (error) {
      log.error(`writing the ${what} failed`, { key, error })
      return { kind: "failed", reason: "an error of our own", lasting: true }
    }
  }

  function settle(key: string, result: Reconciled, restoring: boolean): void {
    const past = pasts.get(key) ?? { failures: 0, restored: 0, lastRestoredMs: 0, failedUntilMs: 0, undoneUntilMs: 0 }
    const nowMs = time.monotonicMs()
    if (result.kind === "done") {
      past.failures = 0
      recovered(key)
      if (result.wrote) {
        counts.writes++
        if (restoring) {
          past.restored = nowMs - past.lastRestoredMs > quietMs ? 1 : past.restored + 1
          past.lastRestoredMs = nowMs
          const beyond = past.restored - freeRestores
          if (beyond > 0) past.undoneUntilMs = nowMs + backOffMs(beyond, time.random())
        }
      }
      if (result.againMs !== undefined) later(key, result.againMs)
    } else {
      counts.retries++
      if (!restoring) wanted.add(key)
      const capMs = result.kind === "failed" && result.lasting ? lastingCapMs : undefined
      const waitMs = backOffMs(past.failures++, time.random(), capMs)
      const atLeastMs = result.kind === "failed" ? (result.retryAfterMs ?? 0) : 0
      past.failedUntilMs = nowMs + Math.max(waitMs, atLeastMs)
      if (result.kind === "failed") failed(key, result.reason)
      later(key, past.failedUntilMs - nowMs)
    }
    remember(key, past)
  }

  function failed(key: string, reason: string): void {
    failing.add(key)
    if (reasons.has(reason) || reasons.size >= loggedReasons) return
    reasons.add(reason)
    log.warn(`cannot write the ${what}; trying again`, { key, reason })
  }

  function recovered(key: string): void {
    if (!failing.delete(key) || failing.size > 0) return
    reasons.clear()
    log.info(`the ${what} can be written again`)
  }

  function remember(key: string, past: Past): void {
    pasts.delete(key)
    if (past.failures > 0 || past.restored > 0) pasts.set(key, past)
    const [oldest] = pasts.keys()
    if (pasts.size > rememberedKeys && oldest !== undefined) pasts.delete(oldest)
  }

  function forget(): void {
    current.abort()
    current = new AbortController()
    for (const { cancel } of delayed.values()) cancel()
    for (const set of [ready, delayed, dirty, wanted, pasts, failing, reasons]) set.clear()
    meter.drop()
  }

  return {
    want,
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
      stopped = true
      forget()
      await Promise.all(running)
    },
  }
}

function resultOf(result: Reconciled): WorkResult {
  if (result.kind !== "done") return "error"
  return result.againMs === undefined ? "success" : "requeue_after"
}

/** What a refused or failed request means for the key that it was made for. */
export function failedBy(error: ApiFailure): Reconciled {
  if (error.kind === "unreachable") return { kind: "failed", reason: error.message, lasting: false }
  // A kind that is not installed is 404 too; whoever watches it has said so.
  if (error.status === 409 || error.status === 404) return { kind: "conflict" }
  const { status, message, retryAfterMs } = error
  const lasting = status < 500 && status !== 408 && status !== 429
  return omitUndefined({ kind: "failed", reason: message, lasting, retryAfterMs })
}
