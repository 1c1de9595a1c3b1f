import { setImmediate } from "node:timers/promises"
import type { Metric } from "prom-client"
import Registry from "prom-client/lib/registry.js"
import { toChunks } from "../../common/collections.ts"
import type { HistogramSamples, MetricSamples, MetricsExporter } from "./exporter.ts"
import { exportProcessMetrics } from "./process.ts"

interface Header {
  readonly type: "gauge" | "counter" | "histogram"
  readonly name: string
  readonly help: string
  readonly labels: readonly string[]
}

/** Some consecutive series of a family. `labels` has the label values of one series after the other. */
interface Batch {
  readonly labels: readonly string[]
  readonly values: readonly number[]
  text?: Uint8Array
}

interface Family {
  readonly header: Header
  readonly comments: Uint8Array
  /** No series is in them twice. */
  readonly batches: readonly Batch[]
}

/** The families of the last scrape. Few series change between two scrapes, so most of their text is used again. */
export interface ScrapeCache {
  families?: ReadonlyMap<string, Family>
}

/** Counts series, and lets the event loop run after each `sliceSeries` of them. */
type Stepper = (series: number) => Promise<void> | undefined

/** Up to 5 ms of work. The election and BGP's reaction to BFD wait for this thread. */
const sliceSeries = 1_000
/** So few series are rendered at once that their garbage dies young, which saves full collections. */
const batchSeries = 50
/** For each series without this field, the registry adds an entry to a WeakMap. */
const sharedLabels = {}
/** Text stays outside the heap, where that of a large scrape would soon cause a full collection. */
const encoder = new TextEncoder()
const emptyLine = encoder.encode("\n\n")

/** Returns the metrics from `collect` and those of the process, in Prometheus' text format. */
export async function scrape(
  collect: (exporter: MetricsExporter) => Promise<void> | void,
  cache: ScrapeCache = {},
): Promise<Buffer> {
  const exported = new Map<string, readonly [Header, MetricSamples]>()
  function add(header: Header, samples: MetricSamples): void {
    if (exported.has(header.name)) throw new Error(`internal error: the metric ${header.name} is exported twice`)
    exported.set(header.name, [header, samples])
  }
  const exporter: MetricsExporter = {
    gauge: (name, help, labels, samples) => add({ type: "gauge", name, help, labels }, samples),
    counter: (name, help, labels, samples) => add({ type: "counter", name, help, labels }, samples),
    histogram: (name, help, labels, samples) =>
      add({ type: "histogram", name, help, labels: [...labels, "le"] }, toBuckets(samples)),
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
  const families = new Map<string, Family>()
  const parts: Uint8Array[] = []
  for (const [header, samples] of exported.values()) {
    const family = await render(header, samples, cache.families?.get(header.name), step)
    families.set(header.name, family)
    parts.push(family.comments)
    for (const { text } of family.batches) if (text !== undefined) parts.push(text)
    parts.push(emptyLine)
  }
  cache.families = families
  // No empty line follows the last family.
  return Buffer.concat(parts).subarray(0, -1)
}

async function render(
  header: Header,
  samples: MetricSamples,
  last: Family | undefined,
  step: Stepper,
): Promise<Family> {
  const known = last && isSameHeader(last.header, header) ? last : undefined
  let batches = await toBatches(header, samples, known?.batches, step)
  if (batches.some(({ labels }, i) => labels !== known?.batches[i]?.labels))
    batches = await merge(header, batches, step)

  const comments = known?.comments ?? (await format(header, []))
  for (const batch of batches) {
    if (batch.text !== undefined) continue
    batch.text = (await format(header, listSamples(header, batch))).subarray(comments.length)
    await step(batch.values.length)
  }
  return { header, comments, batches }
}

/** Unlike `===`, `Object.is` need not read a string from memory to find it equal to itself. */
const isSameList = <T>(a: readonly T[], b: readonly T[]): boolean =>
  a.length === b.length && a.every((item, i) => Object.is(item, b[i]))

const isSameHeader = (a: Header, b: Header): boolean =>
  a.type === b.type && a.help === b.help && isSameList(a.labels, b.labels)

/** Returns the `known` batch at each position where nothing has changed, and its list of labels where only values have. */
async function toBatches(
  header: Header,
  samples: MetricSamples,
  known: readonly Batch[] | undefined,
  step: Stepper,
): Promise<readonly Batch[]> {
  const batches: Batch[] = []
  for (const chunk of toChunks(samples, batchSeries)) {
    const labels: string[] = []
    for (const sample of chunk) for (let i = 0; i < header.labels.length; i++) labels.push(sample[0][i] ?? "")
    const values = chunk.map((sample) => sample[1])
    const last = known?.[batches.length]
    const hasSameSeries = last?.values.length === values.length && isSameList(last.labels, labels)
    if (!hasSameSeries) batches.push({ labels, values })
    else batches.push(isSameList(last.values, values) ? last : { labels: last.labels, values })
    const pause = step(chunk.length)
    if (pause !== undefined) await pause
  }
  return batches
}

const listSamples = ({ labels: { length } }: Header, { labels, values }: Batch) =>
  values.map((value, i) => [labels.slice(i * length, (i + 1) * length), value] as const)

/** Prometheus refuses a series that appears twice. So the last sample of a gauge counts, and others are summed. */
async function merge(header: Header, batches: readonly Batch[], step: Stepper): Promise<readonly Batch[]> {
  const seen = new Set<string>()
  let count = 0
  for (const batch of batches) {
    for (const [labels] of listSamples(header, batch)) seen.add(labels.join("\0"))
    count += batch.values.length
    await step(batch.values.length)
  }
  if (seen.size === count) return batches

  const merged = new Map<string, readonly [readonly string[], number]>()
  for (const batch of batches) {
    for (const [labels, value] of listSamples(header, batch)) {
      const key = labels.join("\0")
      merged.set(key, [labels, value + (header.type === "gauge" ? 0 : (merged.get(key)?.[1] ?? 0))])
    }
    await step(batch.values.length)
  }
  return toBatches(header, merged.values(), batches, step)
}

/** Returns the family's comments, followed by the samples. */
async function format({ labels: names, ...header }: Header, samples: MetricSamples): Promise<Uint8Array> {
  const values = Array.from(samples, ([texts, value]) => {
    const labels: Record<string, string> = {}
    for (const [i, name] of names.entries()) labels[name] = texts[i] ?? ""
    if (header.type !== "histogram") return { labels, sharedLabels, value }
    const { le, ...others } = labels
    const isTotal = le === "sum" || le === "count"
    return {
      metricName: `${header.name}_${isTotal ? le : "bucket"}`,
      labels: isTotal ? others : labels,
      sharedLabels,
      value,
    }
  })
  // The values are known already. prom-client's Gauge and Counter would validate and hash each one again, which costs time and
  // memory (docs/dependencies.md). Its Histogram accepts only single observations.
  const registry = new Registry()
  registry.registerMetric({ name: header.name, get: () => ({ ...header, values }) } as unknown as Metric)
  return encoder.encode(await registry.getSingleMetricAsString(header.name))
}

/** Adds the label `le`: the bound of a cumulative bucket, or else `sum` or `count`. */
function* toBuckets(samples: HistogramSamples): MetricSamples {
  for (const [labels, { bounds, counts, sum }] of samples) {
    let below = 0
    for (let i = 0; i < counts.length; i++) {
      below += counts[i] ?? 0
      yield [[...labels, String(bounds[i] ?? "+Inf")], below]
    }
    yield [[...labels, "sum"], sum]
    yield [[...labels, "count"], below]
  }
}
