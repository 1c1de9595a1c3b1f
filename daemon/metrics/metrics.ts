import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import type { EventCounts } from "../../kubernetes/client/writers/events.ts"
import { deadLetterReasons } from "../../supervision/counters.ts"
import type { ActorSystem } from "../../supervision/system.ts"
import { countDroppedLines } from "../log-output.ts"
import { type MetricsExporter, toSingleSample, toSamplesByKey } from "./exporter.ts"
import { exportRequestMetrics } from "./request.ts"

/** Exports the metric `troupe_events_total`, which counts Kubernetes Events as written, suppressed, aggregated or lost. */
export function exportEventMetrics(exporter: MetricsExporter, counts: EventCounts): void {
  exporter.counter(
    "troupe_events_total",
    "Kubernetes Events by outcome: written, suppressed by the rate limit, gathered into a summary Event, or lost",
    ["outcome"],
    toSamplesByKey(counts),
  )
}

/** Exports MetalLB's four `metallb_k8s_client_*` metrics. */
export function exportClientMetrics(
  exporter: MetricsExporter,
  client: {
    readonly updates: number
    readonly updateErrors: number
    readonly configuration: { readonly loaded: boolean; readonly stale: boolean } | undefined
  },
): void {
  exporter.counter(
    "metallb_k8s_client_updates_total",
    "Number of k8s object updates that have been processed",
    [],
    toSingleSample(client.updates),
  )
  exporter.counter(
    "metallb_k8s_client_update_errors_total",
    "Number of k8s object updates that failed for some reason",
    [],
    toSingleSample(client.updateErrors),
  )

  if (client.configuration === undefined) return
  exporter.gauge(
    "metallb_k8s_client_config_loaded_bool",
    "1 if the MetalLB configuration was successfully loaded at least once",
    [],
    toSingleSample(client.configuration.loaded),
  )
  exporter.gauge(
    "metallb_k8s_client_config_stale_bool",
    "1 if running on a stale configuration, because the latest config failed to load",
    [],
    toSingleSample(client.configuration.stale),
  )
}

/** Exports the metrics that the controller and the speaker have in common: actor counters and Kubernetes API requests. */
export function exportCommonMetrics(
  exporter: MetricsExporter,
  system: ActorSystem,
  cluster: Pick<ApiClient, "server" | "counters">,
): void {
  const { actors, restarts } = system.counters()
  exporter.counter(
    "troupe_log_dropped_lines_total",
    "Log lines that were dropped because the output was full or closed",
    [],
    toSingleSample(countDroppedLines()),
  )

  exporter.gauge(
    "troupe_actors",
    "Number of internal parts (actors) that run in this process. For example, each BGP session has one actor",
    [],
    toSingleSample(actors),
  )
  exporter.counter(
    "troupe_actor_restarts_total",
    "Times that an internal part (actor) of this process was restarted after a crash",
    [],
    toSingleSample(restarts),
  )
  exporter.counter(
    "troupe_dead_letters_total",
    "Messages between internal parts (actors) of this process that could not be delivered, by reason",
    ["reason"],
    toSamplesByKey(system.deadLetters(), deadLetterReasons),
  )

  exportRequestMetrics(exporter, new URL(cluster.server).host, cluster.counters())
}
