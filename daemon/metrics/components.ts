import type { HistoryMetrics } from "../../actors/history/messages.ts"
import { type MetricsExporter, type MetricSamples, toSingleSample, toSamplesByKey } from "./exporter.ts"
import type { GossipCounters } from "../../cluster/messages.ts"

/** Exports how many entries of the history did not reach its file. */
export function exportHistoryMetrics(exporter: MetricsExporter, { lost }: HistoryMetrics): void {
  exporter.counter(
    "troupe_history_lost_total",
    "Number of entries for the command troupe history that this Pod could not write to disk",
    [],
    toSingleSample(lost),
  )
}

/** Exports the gossip metrics, unless `counters` is undefined. */
export function exportGossipMetrics(exporter: MetricsExporter, counters: GossipCounters | undefined): void {
  if (counters === undefined) return
  const help =
    "Number of rejected messages, rejected connections and errors in gossip, the protocol with which the speakers check each other. The label reason says what was wrong"
  exporter.counter("troupe_gossip_refused_total", help, ["reason"], toSamplesByKey(counters.errors))
}

/** Exports the number of requests to run diagnostic probes, by outcome. */
export function exportProbeMetrics(exporter: MetricsExporter, samples: MetricSamples): void {
  const help = "Requests from `troupe diagnose` that ask this speaker to test a Service over the network, by outcome"
  exporter.counter("troupe_probe_requests_total", help, ["outcome"], samples)
}

/** Exports how often each thread has lost its real-time scheduling priority for using too much CPU. */
export function exportRealtimeMetrics(exporter: MetricsExporter, samples: MetricSamples): void {
  exporter.counter(
    "troupe_realtime_stepdowns_total",
    "Times that a thread temporarily lost its real-time priority because it used too much CPU",
    ["thread"],
    samples,
  )
}

/** Exports the number of webhook requests, labeled by URL path and outcome. */
export function exportWebhookMetrics(exporter: MetricsExporter, samples: MetricSamples): void {
  exporter.counter(
    "troupe_webhook_requests_total",
    "Webhook requests from the API server, by path and outcome",
    ["path", "outcome"],
    samples,
  )
}
