import type { GossipCounters } from "../../cluster/messages.ts"
import type { MetricsExporter } from "./exporter.ts"

/** Exports the gossip metrics, unless `counters` is undefined. */
export function exportGossipMetrics(to: MetricsExporter, counters: GossipCounters | undefined): void {
  if (counters === undefined) return
  to.counter(
    "troupe_gossip_refused_total",
    "Rejected gossip messages and connections, and gossip errors, by reason",
    ["reason"],
    Object.entries(counters.errors).map(([reason, count]) => [[reason], count]),
  )
}
