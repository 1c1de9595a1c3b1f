import type { WorkQueueCounts } from "../../common/work-meter.ts"
import type { ReconcilerCounts } from "../../kubernetes/client/writers/reconciler.ts"
import type { MetricsExporter, MetricSamples } from "./exporter.ts"

/** The counters of one work queue. `name` is the name of the equivalent controller in MetalLB. */
export interface WorkQueueMetrics {
  readonly name: string
  readonly counts: WorkQueueCounts
  /** The number of queue items that can be processed concurrently. */
  readonly workers: number
  /** True for a reconciler that has no work queue. Its reconcile metrics are exported, but no work queue metrics. */
  readonly isUnqueued?: boolean
}

/** Converts a reconciler's counters to the metrics of the work queue `name`. */
export const toWorkQueueMetrics = (name: string, { work, workers }: ReconcilerCounts): WorkQueueMetrics => ({
  name,
  counts: work,
  workers,
})

/** Exports the work queue and reconcile metrics of client-go and controller-runtime. */
export function exportWorkQueueMetrics(exporter: MetricsExporter, allQueues: readonly WorkQueueMetrics[]): void {
  const queues = allQueues.filter(({ isUnqueued }) => isUnqueued !== true)
  const labels = ["name", "controller"]
  const toQueueSamples = (value: (counts: WorkQueueCounts) => number): MetricSamples =>
    queues.map(({ name, counts }) => [[name, name], value(counts)])

  exporter.gauge(
    "workqueue_depth",
    "Current depth of workqueue by workqueue and priority",
    [...labels, "priority"],
    // The third label of `workqueue_depth`, `priority`, is always empty, as in MetalLB.
    queues.map(({ name, counts }) => [[name, name, ""], counts.depth]),
  )
  exporter.counter(
    "workqueue_adds_total",
    "Total number of adds handled by workqueue",
    labels,
    toQueueSamples(({ adds }) => adds),
  )
  exporter.counter(
    "workqueue_retries_total",
    "Total number of retries handled by workqueue",
    labels,
    toQueueSamples(({ results }) => results.error + results.requeue_after),
  )

  exporter.gauge(
    "workqueue_unfinished_work_seconds",
    "Total seconds spent so far on this work queue's reconciliations that are still running. A growing value means that one is stuck",
    labels,
    toQueueSamples(({ unfinishedSeconds }) => unfinishedSeconds),
  )
  exporter.gauge(
    "workqueue_longest_running_processor_seconds",
    "Age in seconds of this work queue's oldest reconciliation that is still running",
    labels,
    toQueueSamples(({ longestRunningSeconds }) => longestRunningSeconds),
  )

  exporter.histogram(
    "workqueue_queue_duration_seconds",
    "How long in seconds an item stays in workqueue before being requested",
    labels,
    queues.map(({ name, counts }) => [[name, name], counts.queueSeconds]),
  )
  exporter.histogram(
    "workqueue_work_duration_seconds",
    "How long in seconds processing an item from workqueue takes",
    labels,
    queues.map(({ name, counts }) => [[name, name], counts.workSeconds]),
  )

  exportReconcileMetrics(exporter, allQueues)
}

function exportReconcileMetrics(exporter: MetricsExporter, all: readonly WorkQueueMetrics[]): void {
  exporter.counter(
    "controller_runtime_reconcile_total",
    "Total number of reconciliations per controller",
    ["controller", "result"],
    all.flatMap(({ name, counts }) =>
      Object.entries(counts.results).map(([result, count]) => [[name, result], count] as const),
    ),
  )

  const toControllerSamples = (value: (work: WorkQueueMetrics) => number): MetricSamples =>
    all.map((work) => [[work.name], value(work)])
  exporter.counter(
    "controller_runtime_reconcile_errors_total",
    "Total number of reconciliation errors per controller",
    ["controller"],
    toControllerSamples(({ counts }) => counts.results.error),
  )
  exporter.gauge(
    "controller_runtime_active_workers",
    "Number of currently used workers per controller",
    ["controller"],
    toControllerSamples(({ counts }) => counts.active),
  )
  exporter.gauge(
    "controller_runtime_max_concurrent_reconciles",
    "Maximum number of concurrent reconciles per controller",
    ["controller"],
    toControllerSamples(({ workers }) => workers),
  )

  exporter.histogram(
    "controller_runtime_reconcile_time_seconds",
    "Length of time per reconciliation per controller",
    ["controller"],
    all.map(({ name, counts }) => [[name], counts.reconcileSeconds]),
  )
}
