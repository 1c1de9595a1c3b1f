import type { ControllerFlags } from "./flags/daemon.ts"
import type { DeadNodesConfig } from "../actors/dead-nodes/dead-nodes.ts"
import type { DeadNodesStatus } from "../actors/dead-nodes/messages.ts"
import { parseDurationMs } from "../common/duration.ts"
import { UserError } from "../common/user-error.ts"
import { type MetricsExporter, toSingleSample } from "./metrics/exporter.ts"

/**
 * Parses the `--dead-node-*` flags.
 * @throws {UserError} if one is invalid.
 */
export function readDeadNodeOptions(flags: ControllerFlags): Omit<DeadNodesConfig, "api" | "isLeader"> {
  const mode = flags.text("dead-node-endpoints")
  if (mode !== "report" && mode !== "fence")
    throw new UserError(
      `--dead-node-endpoints must be "report" (only report dead nodes) or "fence" (also mark their Pods not ready), got ${JSON.stringify(mode)}`,
    )
  const after = flags.text("dead-node-after")
  const afterMs = parseDurationMs(after)
  if (afterMs === undefined || afterMs < 0)
    throw new UserError(`--dead-node-after must be a duration such as 5s, got ${JSON.stringify(after)}`)
  return {
    shouldFence: mode === "fence",
    limits: { afterMs, atOnce: flags.number("dead-node-limit") },
    // The speakers have the same metrics port. Firewalls open it to Pods, and it answers if only gossip is blocked.
    probePorts: [flags.number("ml-bindport"), flags.number("port")].filter((port) => port > 0),
    nodeName: flags.text("node-name") || undefined,
  }
}

/** Exports the metrics about nodes that the controller considers dead. Does nothing if `status` is undefined. */
export function exportDeadNodeMetrics(exporter: MetricsExporter, status: DeadNodesStatus | undefined): void {
  if (status === undefined) return
  const dead = status.nodes.filter(({ dead }) => dead).length
  exporter.gauge(
    "troupe_dead_nodes",
    "Nodes that the controller currently considers dead, based on reports from the speakers",
    [],
    toSingleSample(dead),
  )
  exporter.counter(
    "troupe_node_deaths_total",
    "Times that the controller declared a node dead",
    [],
    toSingleSample(status.deaths),
  )
  exporter.counter(
    "troupe_node_returns_total",
    "Times that a node recovered after it was declared dead",
    [],
    toSingleSample(status.returns),
  )
}
