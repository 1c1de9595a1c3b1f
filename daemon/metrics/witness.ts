import type { WitnessStatus } from "../../actors/announcer/messages.ts"
import { type MetricsExporter, toSingleSample } from "./exporter.ts"

/** Exports the metrics of the witness, the Redis server that detects split brains. Does nothing if none is configured. */
export function exportWitnessMetrics(to: MetricsExporter, witness: WitnessStatus | undefined): void {
  if (witness === undefined) return
  const { up, claims, unclaimed, conflicts, yielded, counts } = witness
  const exportGauge = (name: string, help: string, value: number) =>
    to.gauge(`troupe_witness_${name}`, help, [], toSingleSample(value))
  const exportCounter = (name: string, help: string, value: number) =>
    to.counter(`troupe_witness_${name}`, help, [], toSingleSample(value))
  exportGauge("up", "1 if the witness is reachable, 0 if it is not", Number(up === true))
  exportGauge("claims", "Addresses that this node claims at the witness", claims)
  exportGauge("unclaimed", "Addresses that are not claimed because they exceed the limit", unclaimed)
  exportGauge(
    "conflicts",
    "Addresses of this node that another node also claims at the witness",
    conflicts.filter(({ ownEpoch }) => ownEpoch !== undefined).length,
  )
  exportGauge("left_addresses", "Addresses yielded to a node with a newer claim", yielded.length)
  exportCounter(
    "split_brains_total",
    "Split brains that the witness detected for addresses of this node",
    counts.splits,
  )
  exportCounter("failures_total", "Failed requests to the witness", counts.failures)
}
