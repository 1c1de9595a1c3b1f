import type { DrainingStatus } from "../../decisions/draining/status.ts"
import type { MetricsExporter } from "./exporter.ts"

/** Exports the metrics of connection draining. Does nothing if it is off. */
export function exportDrainingMetrics(exporter: MetricsExporter, status: DrainingStatus | undefined): void {
  if (status === undefined) return
  exporter.gauge(
    "troupe_connection_draining_active",
    "1 if this node can pass packets to another node, otherwise 0. Absent while connection draining is off",
    ["family"],
    status.families.map(({ family, problem }) => [[family], Number(problem === undefined)]),
  )
  exporter.counter(
    "troupe_connection_draining_packets_total",
    "Packets of unknown connections that this node has passed to other nodes",
    ["family"],
    status.families.flatMap(({ family, passedPackets }) =>
      passedPackets === undefined ? [] : [[[family], passedPackets] as const],
    ),
  )
}
