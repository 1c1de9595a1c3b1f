import { createHistogram } from "../../common/work-meter.ts"
import type { MetricsExporter } from "./exporter.ts"
import type { HandlerResponse, HttpHandler, RequestHead } from "../http/serve.ts"

/** The histogram buckets for webhook latency, in seconds. They are Prometheus' default buckets, as in controller-runtime. */
const bounds: readonly number[] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** The HTTP handlers of the webhooks, and a function that exports their request metrics. */
export interface InstrumentedWebhooks {
  readonly handler: HttpHandler
  readonly refuse: (head: RequestHead) => HandlerResponse | undefined
  readonly exportMetrics: (exporter: MetricsExporter) => void
}

/** Wraps the webhook handlers with controller-runtime's metrics. Unknown paths are not counted. */
export function instrumentWebhooks(
  handle: HttpHandler,
  refuse: (head: RequestHead) => HandlerResponse | undefined,
): InstrumentedWebhooks {
  const inFlight = new Map<string, number>()
  const requests = new Map<string, Map<number, number>>()
  const seconds = new Map<string, ReturnType<typeof createHistogram>>()

  function count(path: string, status: number, durationMs: number): void {
    const byStatus = requests.get(path) ?? new Map<number, number>()
    byStatus.set(status, (byStatus.get(status) ?? 0) + 1)
    requests.set(path, byStatus)
    const durations = seconds.get(path) ?? createHistogram(bounds)
    durations.observe(durationMs / 1000)
    seconds.set(path, durations)
  }

  function addInFlight(path: string, more: 1 | -1): void {
    const now = (inFlight.get(path) ?? 0) + more
    // Do not keep counters for unknown URL paths. Otherwise requests for random paths could use up memory.
    if (now === 0 && !requests.has(path)) inFlight.delete(path)
    else inFlight.set(path, now)
  }

  return {
    async handler(request) {
      const sinceMs = performance.now()
      addInFlight(request.path, 1)
      try {
        const response = await handle(request)
        if (response !== undefined) count(request.path, response.status, performance.now() - sinceMs)
        return response
      } finally {
        addInFlight(request.path, -1)
      }
    },

    refuse(head) {
      const refused = refuse(head)
      if (refused !== undefined && refused.status !== 404) count(head.path, refused.status, 0)
      return refused
    },

    exportMetrics(exporter) {
      exporter.counter(
        "controller_runtime_webhook_requests_total",
        "Total number of admission requests by HTTP status code.",
        ["webhook", "code"],
        [...requests].flatMap(([path, byStatus]) =>
          [...byStatus].map(([status, count]) => [[path, String(status)], count] as const),
        ),
      )
      exporter.gauge(
        "controller_runtime_webhook_requests_in_flight",
        "Current number of admission requests being served.",
        ["webhook"],
        [...inFlight].map(([path, count]) => [[path], count]),
      )
      exporter.histogram(
        "controller_runtime_webhook_latency_seconds",
        "Histogram of the latency of processing admission requests",
        ["webhook"],
        [...seconds].map(([path, durations]) => [[path], durations.read()]),
      )
    },
  }
}
