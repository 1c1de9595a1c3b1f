import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import type { EventRecorderCounts } from "../../kubernetes/client/events.ts"
import type { ActorSystem } from "../../supervision/system.ts"
import { type MetricsExporter, toUnlabeledMetricSample, toLabeledMetricSamples } from "./exporter.ts"
import { exportApiRequestMetrics } from "./request.ts"

/** Returns the metrics that `fill` exports, in Prometheus' text format. The first call loads prom-client. */
export async function scrapeMetrics(fill: (to: MetricsExporter) => Promise<void> | void): Promise<string> {
  return (await import("./prometheus-text.ts")).renderMetricsText(fill)
}

/** Exports the Kubernetes Events by outcome. */
export function exportKubernetesEventMetrics(to: MetricsExporter, counts: EventRecorderCounts): void {
  to.counter(
    "troupe_events_total",
    "Kubernetes Events by outcome: written, suppressed (rate limit), gathered (aggregated) or lost",
    ["outcome"],
    toLabeledMetricSamples(counts),
  )
}

/** Exports MetalLB's four `metallb_k8s_client_*` metrics. */
export function exportK8sClientMetrics(
  to: MetricsExporter,
  client: {
    readonly updates: number
    readonly updateErrors: number
    readonly isLoaded: boolean
    readonly isStale: boolean
  },
): void {
  to.counter(
    "metallb_k8s_client_updates_total",
    "Number of k8s object updates that have been processed",
    [],
    toUnlabeledMetricSample(client.updates),
  )
  to.counter(
    "metallb_k8s_client_update_errors_total",
    "Number of k8s object updates that failed for some reason",
    [],
    toUnlabeledMetricSample(client.updateErrors),
  )
  to.gauge(
    "metallb_k8s_client_config_loaded_bool",
    "1 if the MetalLB configuration was successfully loaded at least once",
    [],
    toUnlabeledMetricSample(client.isLoaded),
  )
  to.gauge(
    "metallb_k8s_client_config_stale_bool",
    "1 if running on a stale configuration, because the latest config failed to load",
    [],
    toUnlabeledMetricSample(client.isStale),
  )
}

/** Exports the actor and API request metrics of both daemons. */
export function exportCommonDaemonMetrics(
  to: MetricsExporter,
  system: ActorSystem,
  cluster: Pick<ApiServerClient, "server" | "counters">,
): void {
  const { actors, messages, restarts } = system.counters()
  to.gauge("troupe_actors", "Running actors in all threads of this process", [], toUnlabeledMetricSample(actors))
  to.counter("troupe_messages_total", "Messages that actors have handled", [], toUnlabeledMetricSample(messages))
  to.counter(
    "troupe_actor_restarts_total",
    "Actors that were restarted after a crash",
    [],
    toUnlabeledMetricSample(restarts),
  )
  to.counter(
    "troupe_dead_letters_total",
    "Messages that could not be delivered, by reason",
    ["reason"],
    toLabeledMetricSamples(system.deadLetters()),
  )
  exportApiRequestMetrics(to, new URL(cluster.server).host, cluster.counters())
}
