import type { NatStatus } from "../../decisions/nat/status.ts"
import { type MetricsExporter, toSingleSample } from "./exporter.ts"

export function exportNatMetrics(exporter: MetricsExporter, status: NatStatus | undefined): void {
  if (status === undefined) return
  exporter.gauge(
    "troupe_avoided_node",
    "1 for each dead node whose Pods this node avoids",
    ["dead_node"],
    status.avoidance.nodes.map((node) => [[node], 1]),
  )
  exporter.gauge(
    "troupe_ping_addresses",
    "Service addresses for which this node answers ping",
    [],
    toSingleSample(status.ping.addresses),
  )
}
