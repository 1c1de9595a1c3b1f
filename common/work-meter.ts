/** A histogram. `counts` has one bucket for each bound and one for larger values. The counts are not cumulative. */
export interface Histogram {
  readonly bounds: readonly number[]
  readonly counts: readonly number[]
  readonly sum: number
}

/** client-go's bucket bounds for queue and work durations, in seconds. */
const queueBounds: readonly number[] = [1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1, 10, 100, 1000]

/** controller-runtime's histogram bucket bounds for the duration of a reconcile, in seconds. */
const reconcileBounds: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45, 0.5, 0.6, 0.7, 0.8, 0.9, 1, 1.25, 1.5, 1.75, 2,
  2.5, 3, 3.5, 4, 4.5, 5, 6, 7, 8, 9, 10, 15, 20, 25, 30, 40, 50, 60,
]

/** The result of a reconcile, as controller-runtime labels it. `error` and `requeue_after` are retried. */
export type WorkResult = "success" | "error" | "requeue_after"

/** The metrics of one work queue, as client-go and controller-runtime define them. */
export interface WorkQueueCounts {
  /** The number of items that wait in the work queue. */
  readonly depth: number
  readonly active: number
  readonly adds: number
  readonly results: Readonly<Record<WorkResult, number>>
  readonly queueSeconds: Histogram
  readonly workSeconds: Histogram
  /** The durations of reconciles, in the buckets of `controller_runtime_reconcile_time_seconds`. */
  readonly reconcileSeconds: Histogram
  /** The total elapsed time of all reconciles that are still running. */
  readonly unfinishedSeconds: number
  readonly longestRunningSeconds: number
}

/** Records the metrics of a work queue. */
export interface WorkQueueMeter {
  /** Records that `key` was queued. Has no effect if it is in the queue already. */
  add(key: string): void
  /** Updates the queue metrics when a reconcile of `key` starts. A key that was never queued counts as queued just now. */
  begin(key: string): void
  end(key: string, result: WorkResult): void
  /** Stops tracking the work item `key`, whether it is queued or being reconciled. Without `key`, stops tracking all items. */
  drop(key?: string): void
  read(): WorkQueueCounts
}

/** Creates a WorkQueueMeter that reads a monotonic clock in milliseconds. */
export function createWorkQueueMeter(nowMs: () => number): WorkQueueMeter {
  const waiting = new Map<string, number>()
  const running = new Map<string, number>()
  const results: Record<WorkResult, number> = { success: 0, error: 0, requeue_after: 0 }
  const queue = createHistogram(queueBounds)
  const work = createHistogram(queueBounds)
  const reconcile = createHistogram(reconcileBounds)
  let adds = 0

  function add(key: string): void {
    if (waiting.has(key)) return
    waiting.set(key, nowMs())
    adds++
  }

  return {
    add,
    begin(key) {
      add(key)
      const now = nowMs()
      queue.observe((now - (waiting.get(key) ?? now)) / 1000)
      waiting.delete(key)
      running.set(key, now)
    },

    end(key, result) {
      const since = running.get(key)
      if (since === undefined) return
      running.delete(key)
      results[result]++
      const seconds = (nowMs() - since) / 1000
      work.observe(seconds)
      reconcile.observe(seconds)
    },

    drop(key) {
      for (const keys of [waiting, running])
        if (key === undefined) keys.clear()
        else keys.delete(key)
    },

    read() {
      const now = nowMs()
      const seconds = [...running.values()].map((since) => (now - since) / 1000)
      return {
        depth: waiting.size,
        active: running.size,
        adds,
        results: { ...results },
        queueSeconds: queue.read(),
        workSeconds: work.read(),
        reconcileSeconds: reconcile.read(),
        unfinishedSeconds: seconds.reduce((sum, age) => sum + age, 0),
        longestRunningSeconds: Math.max(0, ...seconds),
      }
    },
  }
}

/** Creates an empty histogram with ascending upper bounds. */
export function createHistogram(bounds: readonly number[]): { observe(value: number): void; read(): Histogram } {
  const counts: number[] = Array.from({ length: bounds.length + 1 }, () => 0)
  let sum = 0
  return {
    observe(value) {
      const slot = bounds.findIndex((bound) => value <= bound)
      const bucket = slot < 0 ? bounds.length : slot
      counts[bucket] = (counts[bucket] ?? 0) + 1
      sum += value
    },
    read: () => ({ bounds, counts: [...counts], sum }),
  }
}
