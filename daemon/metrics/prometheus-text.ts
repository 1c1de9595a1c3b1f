import type { MetricSamples, MetricsExporter } from "./exporter.ts"
import { exportProcessMetrics } from "./process.ts"

/** Returns the metrics from `collect` and those of the process, in Prometheus' text format 0.0.4. */
export async function scrape(collect: (exporter: MetricsExporter) => Promise<void> | void): Promise<string> {
  const families: string[] = []
  const addFamily = (type: string, name: string, help: string, lines: readonly string[]) =>
    void families.push(`# HELP ${name} ${escapeText(help, /[\\\n]/g)}\n# TYPE ${name} ${type}\n${lines.join("")}`)
  const exporter: MetricsExporter = {
    gauge: (name, help, labels, samples) =>
      addFamily(
        "gauge",
        name,
        help,
        formatSamples(name, labels, samples, (_, last) => last),
      ),
    counter: (name, help, labels, samples) =>
      addFamily(
        "counter",
        name,
        help,
        formatSamples(name, labels, samples, (sum, value) => sum + value),
      ),
    histogram(name, help, labels, samples) {
      const lines = [...samples].flatMap(([values, { bounds, counts, sum }]) => {
        let below = 0
        const buckets = counts.map((count, i) => {
          below += count
          return formatLine(
            formatSeries(`${name}_bucket`, [...labels, "le"], [...values, `${bounds[i] ?? "+Inf"}`]),
            below,
          )
        })
        const total = (suffix: string, value: number) => formatLine(formatSeries(name + suffix, labels, values), value)
        return [...buckets, total("_sum", sum), total("_count", below)]
      })
      addFamily("histogram", name, help, lines)
    },
  }
  await collect(exporter)
  exportProcessMetrics(exporter)
  return families.join("\n")
}

/** Samples with equal labels are merged, because Prometheus refuses a series that appears twice. */
function formatSamples(
  name: string,
  labels: readonly string[],
  samples: MetricSamples,
  merge: (earlier: number, value: number) => number,
): string[] {
  const bySeries = new Map<string, number>()
  for (const [values, value] of samples) {
    const series = formatSeries(name, labels, values)
    bySeries.set(series, merge(bySeries.get(series) ?? 0, value))
  }
  return Array.from(bySeries, ([series, value]) => formatLine(series, value))
}

function formatSeries(name: string, labels: readonly string[], values: readonly string[]): string {
  if (labels.length === 0) return name
  return `${name}{${labels.map((label, i) => `${label}="${escapeText(values[i] ?? "", /[\\\n"]/g)}"`).join()}}`
}

const formatLine = (series: string, value: number): string =>
  `${series} ${Math.abs(value) === Number.POSITIVE_INFINITY ? (value > 0 ? "+Inf" : "-Inf") : value}\n`

const escapeText = (text: string, special: RegExp): string =>
  text.replace(special, (character) => (character === "\n" ? "\\n" : `\\${character}`))
