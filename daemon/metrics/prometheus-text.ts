import type { Metric } from "prom-client"
import Registry from "prom-client/lib/registry.js"
import type { Histogram } from "../../common/work-meter.ts"
import type { MetricSamples, MetricsExporter } from "./exporter.ts"
import { exportProcessMetrics } from "./process.ts"

type Labels = Readonly<Record<string, string>>

/** One line of a scrape, as prom-client's registry reads it. The name defaults to that of the family. */
interface Series {
  readonly metricName?: string
  readonly labels: Labels
  readonly value: number
}

/** Returns the metrics from `collect` and those of the process, in Prometheus' text format. */
export async function scrape(collect: (exporter: MetricsExporter) => Promise<void> | void): Promise<string> {
  const registry = new Registry()
  // The values are known already. prom-client's Gauge and Counter would validate and hash each one again, which costs time and
  // memory (docs/dependencies.md). Its Histogram accepts only single observations.
  const register = (type: string, name: string, help: string, values: readonly Series[]) =>
    registry.registerMetric({ name, get: () => ({ name, help, type, values }) } as unknown as Metric)
  const exporter: MetricsExporter = {
    gauge: (name, help, labels, samples) => register("gauge", name, help, toSeries(labels, samples, false)),
    counter: (name, help, labels, samples) => register("counter", name, help, toSeries(labels, samples, true)),
    histogram(name, help, labels, samples) {
      const series = [...samples].flatMap(([values, histogram]) => toBuckets(name, toLabels(labels, values), histogram))
      register("histogram", name, help, series)
    },
  }
  await collect(exporter)
  exportProcessMetrics(exporter)
  return registry.metrics()
}

const toLabels = (names: readonly string[], values: readonly string[]): Labels =>
  Object.fromEntries(names.map((name, i) => [name, values[i] ?? ""]))

/** Prometheus refuses a series that appears twice. So samples with equal labels are summed, or else the last one counts. */
function toSeries(names: readonly string[], samples: MetricSamples, isSum: boolean): readonly Series[] {
  const byLabels = new Map<string, Series>()
  for (const [values, value] of samples) {
    const key = values.join("\0")
    const earlier = isSum ? (byLabels.get(key)?.value ?? 0) : 0
    byLabels.set(key, { labels: toLabels(names, values), value: earlier + value })
  }
  return [...byLabels.values()]
}

/** Prometheus' buckets are cumulative. */
function toBuckets(name: string, labels: Labels, { bounds, counts, sum }: Histogram): readonly Series[] {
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
