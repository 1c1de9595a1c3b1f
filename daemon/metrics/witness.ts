import type { WitnessStatus } from "../../actors/announcer/messages.ts"
import { type MetricsExporter, toSingleSample } from "./exporter.ts"

/** Exports the metrics of the witness, the Redis server that detects split brains. Does nothing if none is configured. */
export function exportWitnessMetrics(exporter: MetricsExporter, status: WitnessStatus | undefined): void {
  if (status === undefined) return
  const { up, claims, unclaimed, conflicts, counts } = status
  const exportGauge = (name: string, help: string, value: number) =>
    exporter.gauge(`troupe_witness_${name}`, help, [], toSingleSample(value))
  const exportCounter = (name: string, help: string, value: number) =>
    exporter.counter(`troupe_witness_${name}`, help, [], toSingleSample(value))

  exportGauge("up", "1 if the Redis server that detects split brains is reachable, 0 if it is not", Number(up === true))
  exportGauge(
    "claims",
    "Addresses that this node announces and has recorded in Redis. Speakers compare these records to detect a split brain, in which two nodes announce one address",
    claims,
  )
  exportGauge(
    "unclaimed",
    "Addresses that this node announces but does not record in Redis, because it has reached the limit per node. Redis cannot detect whether a second node also announces them",
    unclaimed,
  )
  exportGauge(
    "conflicts",
    "Addresses that both this node and another node announce, according to the Redis server that detects split brains",
    conflicts.length,
  )

  exportCounter(
    "split_brains_total",
    "Split brains detected through Redis, in which another node announced one of this node's addresses",
    counts.splits,
  )
  exportCounter("failures_total", "Failed requests to the Redis server that detects split brains", counts.failures)
}
