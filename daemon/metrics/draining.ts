import type { PassCounts } from "../../common/pass-table.ts"
import type { DrainingStatus } from "../../decisions/draining/status.ts"
import type { MetricsExporter } from "./exporter.ts"

/** Exports the metrics of connection draining. Does nothing if it is off. */
export function exportDrainingMetrics(exporter: MetricsExporter, status: DrainingStatus | undefined): void {
  if (status === undefined) return
  const labels = ["family", "interface"] as const
  exporter.gauge(
    "troupe_connection_draining_active",
    "1 if this node can pass the packets of open connections to another node after an IP address moves, and otherwise 0. The metric is absent while connection draining is off",
    labels,
    status.links.map((link) => [[link.family, link.interface], Number(link.problem === undefined)]),
  )
  const listCounts = (kind: keyof PassCounts) =>
    status.links.flatMap(({ family, interface: name, packets }) =>
      packets === undefined ? [] : [[[family, name], packets[kind]] as const],
    )
  exporter.counter(
    "troupe_connection_draining_packets_total",
    "Packets that this node passed to other nodes because it does not know their TCP connection",
    labels,
    listCounts("passed"),
  )
  exporter.counter(
    "troupe_connection_draining_limited_packets_total",
    "Packets of unknown connections that this node did not pass to other nodes, because too many such packets arrived for their IP address",
    labels,
    listCounts("limited"),
  )
}
