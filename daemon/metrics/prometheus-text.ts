import prom from "prom-client"
import type { Histogram } from "../../common/work-meter.ts"
import type { MetricsExporter } from "./exporter.ts"
import { exportGoProcessMetrics, exportProcessMetrics } from "./process.ts"

/** Renders the metrics from `collect` and those of the process in Prometheus' text format. */
export async function renderMetricsText(collect: (exporter: MetricsExporter) => Promise<void> | void): Promise<string> {
  const registry = new prom.Registry()
  const toLabels = (names: readonly string[], values: readonly string[]) =>
    Object.fromEntries(names.map((name, i) => [name, values[i] ?? ""]))
  const exporter: MetricsExporter = {
    gauge(name, help, labels, samples) {
      const gauge = new prom.Gauge({ name, help, labelNames: [...labels], registers: [registry] })
      for (const [values, value] of samples) gauge.set(toLabels(labels, values), value)
    },
    counter(name, help, labels, samples) {
      const counter = new prom.Counter({ name, help, labelNames: [...labels], registers: [registry] })
      for (const [values, value] of samples) counter.inc(toLabels(labels, values), value)
    },
    histogram(name, help, labels, samples) {
      const all = [...samples].map(([values, value]) => [toLabels(labels, values), value] as const)
      registry.registerMetric(new PrecomputedHistogram({ name, help, labelNames: [...labels], registers: [] }, all))
    },
  }
  await collect(exporter)
  exportGoProcessMetrics(exporter)
  return `${await registry.metrics()}${await exportProcessMetrics()}`
}

/** A histogram with precomputed buckets. prom-client's `Histogram` accepts only individual observations. */
class PrecomputedHistogram extends prom.Histogram {
  readonly #options: prom.HistogramConfiguration<string>
  readonly #samples: readonly (readonly [Labels, Histogram])[]

  constructor(options: prom.HistogramConfiguration<string>, samples: readonly (readonly [Labels, Histogram])[]) {
    super(options)
    this.#options = options
    this.#samples = samples
  }

  async getForPromString() {
    const { name, help } = this.#options
    const values = this.#samples.flatMap(([labels, value]) => toHistogramLines(name, labels, value))
    return { name, help, type: "histogram", values }
  }
}
type Labels = Readonly<Record<string, string>>

/** Converts a histogram to Prometheus samples, whose buckets are cumulative. */
function toHistogramLines(name: string, labels: Labels, { bounds, counts, sum }: Histogram) {
  let below = 0
  const buckets = counts.map((count, i) => {
    below += count
    return { metricName: `${name}_bucket`, labels: { ...labels, le: String(bounds[i] ?? "+Inf") }, value: below }
  })
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: sum },
    { metricName: `${name}_count`, labels, value: below },
  ]
}
