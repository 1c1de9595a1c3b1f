import type { DeadNodesConfig } from "../actors/dead-nodes/dead-nodes.ts"
import type { DeadNodesStatus } from "../actors/dead-nodes/messages.ts"
import { parseDurationMs } from "../common/duration.ts"
import { UserError } from "../common/user-error.ts"
import type { FlagValues } from "./flags/parse.ts"
import type { Exporter } from "./metrics/exporter.ts"

export function deadNodeOptions(flags: FlagValues): Pick<DeadNodesConfig, "fence" | "limits"> {
  const what = flags.text("dead-node-endpoints")
  if (what !== "report" && what !== "fence")
    throw new UserError(`dead-node-endpoints: ${JSON.stringify(what)} is neither report nor fence`)
  const after = flags.text("dead-node-after")
  const afterMs = parseDurationMs(after)
  if (afterMs === undefined || afterMs < 0)
    throw new UserError(`dead-node-after: ${JSON.stringify(after)} is no duration like 5s`)
  return { fence: what === "fence", limits: { afterMs, atOnce: flags.number("dead-node-limit") } }
}

export function deadNodeMetrics(to: Exporter, status: DeadNodesStatus | undefined): void {
  if (status === undefined) return
  const dead = status.nodes.filter(({ dead }) => dead).length
  to.gauge("troupe_dead_nodes", "Nodes that count as dead by what the speakers of other nodes say", [], [[[], dead]])
  to.counter("troupe_node_deaths_total", "Nodes that were taken for dead", [], [[[], status.deaths]])
  to.counter(
    "troupe_node_returns_total",
    "Nodes that were taken for dead and answered again",
    [],
    [[[], status.returns]],
  )
}
