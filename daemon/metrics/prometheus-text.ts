import { setImmediate } from "node:timers/promises"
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
  readonly sharedLabels?: Labels
  readonly value: number
}

interface Family {
  readonly type: "gauge" | "counter" | "histogram"
  readonly name: string
  readonly help: string
  readonly read: (step: Stepper) => Promise<Iterable<Series>>
}

/** Counts series, and lets the event loop run after each `sliceSeries` of them. */
type Stepper = (series: number) => Promise<void> | undefined

/** About 5 ms of work. The election and BGP's reaction to BFD wait for this thread. */
const sliceSeries = 1_000
/** So few series are rendered at once that their garbage dies young, which saves full collections. */
const batchSeries = 50
/** For each series without this field, the registry adds an entry to a WeakMap. */
const sharedLabels: Labels = {}

/** Returns the metrics from `collect` and those of the process, in Prometheus' text format. */
export async function scrape(collect: (exporter: MetricsExporter) => Promise<void> | void): Promise<string> {
  const families = new Map<string, Family>()
  function add(family: Family): void {
    if (families.has(family.name)) throw new Error(`internal error: the metric ${family.name} is exported twice`)
    families.set(family.name, family)
  }
  const addSamples =
    (type: "gauge" | "counter"): MetricsExporter["gauge"] =>
    (name, help, labels, samples) =>
      add({ type, name, help, read: async (step) => toSeries(labels, await merge(samples, type === "counter", step)) })
  const exporter: MetricsExporter = {
    gauge: addSamples("gauge"),
    counter: addSamples("counter"),
    histogram(name, help, labels, samples) {
      const series = [...samples].flatMap(([values, histogram]) => toBuckets(name, toLabels(labels, values), histogram))
      add({ type: "histogram", name, help, read: async () => series })
    },
  }
  await collect(exporter)
  exportProcessMetrics(exporter)

  let done = sliceSeries
  const step: Stepper = (series) => {
    done += series
    if (done < sliceSeries) return undefined
    done = 0
    return setImmediate()
  }
  const parts: string[] = []
  for (const family of families.values()) parts.push(...(await render(family, step)), "\n\n")
  // No empty line follows the last family.
  return parts.join("").slice(0, -1)
}

async function render({ read, ...header }: Family, step: Stepper): Promise<readonly string[]> {
  const series = await read(step)
  // The values are known already. prom-client's Gauge and Counter would validate and hash each one again, which costs time and
  // memory (docs/dependencies.md). Its Histogram accepts only single observations.
  const registry = new Registry()
  const metric = { ...header, values: [] as readonly Series[] }
  registry.registerMetric({ name: header.name, get: () => metric } as unknown as Metric)
  const comments = await registry.getSingleMetricAsString(header.name)
  const parts = [comments]
  for (const batch of toBatches(series)) {
    metric.values = batch
    parts.push((await registry.getSingleMetricAsString(header.name)).slice(comments.length))
    await step(batch.length)
  }
  return parts
}

function* toBatches(all: Iterable<Series>): Iterable<readonly Series[]> {
  let batch: Series[] = []
  for (const series of all) {
    if (batch.push(series) < batchSeries) continue
    yield batch
    batch = []
  }
  yield batch
}

function toLabels(names: readonly string[], values: readonly string[]): Labels {
  const labels: Record<string, string> = {}
  for (const [i, name] of names.entries()) labels[name] = values[i] ?? ""
  return labels
}

/** Prometheus refuses a series that appears twice. So samples with equal labels are summed, or else the last one counts. */
async function merge(samples: MetricSamples, isSum: boolean, step: Stepper): Promise<MetricSamples> {
  const byLabels = new Map<string, readonly [readonly string[], number]>()
  for (const [values, value] of samples) {
    const key = values.join("\0")
    const earlier = isSum ? (byLabels.get(key)?.[1] ?? 0) : 0
    byLabels.set(key, [values, earlier + value])
    const pause = step(1)
    if (pause !== undefined) await pause
  }
  return byLabels.values()
}

function* toSeries(names: readonly string[], samples: MetricSamples): Iterable<Series> {
  for (const [values, value] of samples) yield { labels: toLabels(names, values), sharedLabels, value }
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
