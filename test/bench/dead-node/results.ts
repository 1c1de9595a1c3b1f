import type { NodeLossResult } from "./loss.ts"

const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0
const seconds = (ms: number): number => Number((ms / 1000).toFixed(2))
const formatMedianAndMax = (numbers: readonly number[]): string => `${median(numbers)} (${Math.max(...numbers)})`
const lastSeconds = ({ failedMs }: NodeLossResult): number => seconds(failedMs.at(-1) ?? 0)

/** The outcomes of all runs, by the name of the case. */
export class Results {
  readonly #byCase = new Map<string, readonly NodeLossResult[]>()

  /** Records a result and prints it. */
  add(name: string, outcome: NodeLossResult): void {
    this.#byCase.set(name, [...(this.#byCase.get(name) ?? []), outcome])
    const { requests, failedMs, reusedPortMs, notReadyMs } = outcome
    const last = failedMs.slice(-6).map((ms) => `${seconds(ms)} s${reusedPortMs.includes(ms) ? " (reused port)" : ""}`)
    const when = last.length > 0 ? `, the last ones after ${last.join(", ")}` : ""
    console.log(
      `${name}: Pod not ready after ${seconds(notReadyMs)} s; ${failedMs.length} of ${requests} failed${when}`,
    )
  }

  /** Returns the medians of a case: how many requests failed, and when the last of them was sent. */
  getMedians(name: string): { readonly failed: number; readonly lastSeconds: number } {
    const runs = this.#byCase.get(name) ?? []
    return { failed: median(runs.map(({ failedMs }) => failedMs.length)), lastSeconds: median(runs.map(lastSeconds)) }
  }

  print(): void {
    console.log("Medians, and in brackets the worst run:")
    console.table(Object.fromEntries([...this.#byCase].map(([name, runs]) => [name, rowOf(runs)])))
  }
}

const rowOf = (runs: readonly NodeLossResult[]) => ({
  runs: runs.length,
  "Pod not ready, s": formatMedianAndMax(runs.map(({ notReadyMs }) => seconds(notReadyMs))),
  "requests failed": formatMedianAndMax(runs.map(({ failedMs }) => failedMs.length)),
  "delayed by a second": formatMedianAndMax(runs.map(({ delayed }) => delayed)),
  "last failure, s": formatMedianAndMax(runs.map(lastSeconds)),
  "runs with a reused port": runs.filter(({ reusedPortMs }) => reusedPortMs.length > 0).length,
})
