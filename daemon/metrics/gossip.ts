import type { GossipCounters } from "../../cluster/messages.ts"
import type { Exporter } from "./exporter.ts"

/** Nothing where there is no gossip. */
export function gossipMetrics(to: Exporter, counters: GossipCounters | undefined): void {
  if (counters === undefined) return
  to.counter(
    "troupe_gossip_refused_total",
    "Gossip messages and connections that were not taken, and what else went wrong with them, by reason",
    ["reason"],
    Object.entries(counters.faults).map(([reason, count]) => [[reason], count]),
  )
}
