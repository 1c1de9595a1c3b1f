import type { SplitBrainDetectionStatus } from "../../actors/announcer/messages.ts"
import { type MetricsExporter, toUnlabeledMetricSample } from "./exporter.ts"

/** Exports the metrics of the witness, the Redis server that detects split brains. Does nothing if none is configured. */
export function exportSplitBrainDetectorMetrics(
  exporter: MetricsExporter,
  witness: SplitBrainDetectionStatus | undefined,
): void {
  if (witness === undefined) return
  const { up, claims, unclaimed, conflicts, yielded, counts } = witness
  const exportGauge = (name: string, help: string, value: number) =>
    exporter.gauge(`troupe_witness_${name}`, help, [], toUnlabeledMetricSample(value))
  const exportCounter = (name: string, help: string, value: number) =>
    exporter.counter(`troupe_witness_${name}`, help, [], toUnlabeledMetricSample(value))
  exportGauge("up", "1 if the split-brain witness (Redis) is reachable, 0 if it is not", Number(up === true))
  exportGauge("claims", "Addresses that this node has recorded as its own in the split-brain witness (Redis)", claims)
  exportGauge(
    "unclaimed",
    "Addresses announced by this node that exceed the per-node limit of the split-brain witness (Redis) and are not recorded there",
    unclaimed,
  )
  exportGauge(
    "conflicts",
    "Addresses that both this node and another node have recorded as their own in the split-brain witness (Redis)",
    conflicts.filter(({ ownEpoch }) => ownEpoch !== undefined).length,
  )
  exportGauge(
    "left_addresses",
    "Addresses that this node stopped announcing because another node claimed them more recently in the split-brain witness (Redis)",
    yielded.length,
  )
  exportCounter(
    "split_brains_total",
    "Times that the split-brain witness (Redis) showed another node announcing one of this node's addresses",
    counts.splits,
  )
  exportCounter("failures_total", "Failed requests to the split-brain witness (Redis)", counts.failures)
}
