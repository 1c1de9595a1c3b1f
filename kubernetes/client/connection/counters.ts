import { type Histogram, createHistogram } from "../../../common/work-meter.ts"
import type { Verb } from "./verbs.ts"

/** The histogram buckets in seconds, as in Kubernetes' own `rest_client_request_duration_seconds`. */
const latencyBounds: readonly number[] = [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60]

/** The count and the latency of the API requests that have the same verb, resource and status code. */
export interface RequestCounter {
  readonly verb: Verb
  readonly resource: string
  /** The HTTP status code, or `unreachable` if there was no response. */
  readonly code: string
  readonly count: number
  /** A histogram of the time from sending a request until its response headers arrived. */
  readonly seconds: Histogram
}

/** Creates counters of API requests by verb, resource and status code. There are few such combinations, so memory is bounded. */
export function createRequestCounters(): {
  count(verb: Verb, resource: string, code: string, seconds: number): void
  read(): readonly RequestCounter[]
} {
  type Counter = Omit<RequestCounter, "count" | "seconds"> & { readonly seconds: ReturnType<typeof createHistogram> }
  const counters = new Map<string, Counter>()
  return {
    count(verb, resource, code, seconds) {
      const key = `${verb} ${resource} ${code}`
      const counter = counters.get(key) ?? { verb, resource, code, seconds: createHistogram(latencyBounds) }
      counter.seconds.observe(seconds)
      counters.set(key, counter)
    },
    read: () =>
      [...counters.values()].map((counter) => {
        const seconds = counter.seconds.read()
        return { ...counter, seconds, count: seconds.counts.reduce((sum, count) => sum + count, 0) }
      }),
  }
}
