import type { Histogram } from "../../common/work-meter.ts"

/** Collects the metrics for one Prometheus scrape. Every scrape reads current values from the actors. */
export interface MetricsExporter {
  /** Exports a gauge. Each sample lists its label values in the order of `labels`. */
  readonly gauge: (name: string, help: string, labels: readonly string[], samples: MetricSamples) => void
  readonly counter: (name: string, help: string, labels: readonly string[], samples: MetricSamples) => void
  /** Exports a histogram. All samples must have the same bucket bounds. */
  readonly histogram: (name: string, help: string, labels: readonly string[], samples: HistogramSamples) => void
}

export type HistogramSamples = Iterable<readonly [labels: readonly string[], value: Histogram]>

/** A scrape reads them later, in slices. So a long list should be an iterator. */
export type MetricSamples = Iterable<readonly [labels: readonly string[], value: number]>

/** Returns the sample of a metric without labels. A boolean becomes 1 or 0. */
export const toSingleSample = (value: number | boolean): MetricSamples => [[[], Number(value)]]

/**
 * Returns one sample per entry of `counts`, for a metric with one label. Each of `keys` has a sample even without an entry,
 * because Prometheus sees no increase in a series that begins at 1.
 */
export function* toSamplesByKey<Key extends string>(
  counts: Readonly<Partial<Record<Key, number>>>,
  keys: readonly NoInfer<Key>[] = [],
): MetricSamples {
  for (const key of new Set([...keys, ...(Object.keys(counts) as Key[])])) yield [[key], counts[key] ?? 0]
}
