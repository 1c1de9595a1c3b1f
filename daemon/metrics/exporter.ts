import type { Histogram } from "../../common/work-meter.ts"

/** The numbers that every daemon exports. Each scrape reads what is; nothing is kept beside the actors. */
export interface Exporter {
  /** `labels` in the order of the names given to `gauge` or `counter`. */
  readonly gauge: (name: string, help: string, labels: readonly string[], samples: Samples) => void
  readonly counter: (name: string, help: string, labels: readonly string[], samples: Samples) => void
  /** All samples have the same bounds. */
  readonly histogram: (name: string, help: string, labels: readonly string[], samples: HistogramSamples) => void
}

export type HistogramSamples = Iterable<readonly [labels: readonly string[], value: Histogram]>

export type Samples = Iterable<readonly [labels: readonly string[], value: number]>
