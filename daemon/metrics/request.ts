import type { Histogram } from "../../common/work-meter.ts"
import type { RequestCounter } from "../../kubernetes/client/connection/counters.ts"
import { httpMethodsByVerb } from "../../kubernetes/client/connection/verbs.ts"
import type { MetricsExporter } from "./exporter.ts"

/** Exports the counts of Kubernetes API requests, both as client-go's metrics and as Troupe's per-resource metrics. */
export function exportRequestMetrics(
  exporter: MetricsExporter,
  host: string,
  requests: readonly RequestCounter[],
): void {
  const byOutcome = Map.groupBy(requests, ({ verb, code }) => `${httpMethodsByVerb[verb]} ${code}`)
  exporter.counter(
    "rest_client_requests_total",
    "Number of HTTP requests, partitioned by status code, method, and host.",
    ["code", "host", "method"],
    [...byOutcome].map(([key, group]) => {
      const [method = "", code = ""] = key.split(" ")
      // As in client-go, the `code` label is `<error>` for a request that got no response.
      return [[code === "unreachable" ? "<error>" : code, host, method], sum(group.map(({ count }) => count))]
    }),
  )

  exporter.histogram(
    "rest_client_request_duration_seconds",
    "Request latency in seconds. Broken down by verb, and host.",
    ["verb", "host"],
    [...Map.groupBy(requests, ({ verb }) => httpMethodsByVerb[verb])].flatMap(([method, group]) => {
      const [first, ...others] = group.map(({ seconds }) => seconds)
      return first === undefined ? [] : [[[method, host], others.reduce(mergeHistograms, first)] as const]
    }),
  )

  exporter.counter(
    "troupe_api_requests_total",
    "Requests to the Kubernetes API server",
    ["verb", "resource", "code"],
    requests.map(({ verb, resource, code, count }) => [[verb, resource, code], count]),
  )
}

const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0)

const mergeHistograms = (a: Histogram, b: Histogram): Histogram => ({
  bounds: a.bounds,
  counts: a.counts.map((count, i) => count + (b.counts[i] ?? 0)),
  sum: a.sum + b.sum,
})
