import { type FetchedHistory, mergeHistories } from "../../../actors/history/merge.ts"

const maxGaps = 10_000

/** Notes the times of which a daemon has left no records. One that is killed records nothing, not even its end. */
export class RecordGaps {
  /** Since when each daemon has not answered, in Unix milliseconds. */
  readonly #open = new Map<string, number>()
  #closed: readonly { readonly name: string; readonly fromMs: number; readonly toMs: number }[] = []

  open(name: string, atMs: number): void {
    if (!this.#open.has(name)) this.#open.set(name, atMs)
  }

  /** Call it with each response. A daemon that has not started anew has run all the time, and its records fill the gap. */
  close(name: string, response: FetchedHistory): void {
    const fromMs = this.#open.get(name)
    if (fromMs === undefined) return
    this.#open.delete(name)
    const toMs = mergeHistories([response]).findLast(({ type }) => type === "started")?.atMs
    if (toMs !== undefined) this.#closed = [...this.#closed, { name, fromMs, toMs }].slice(-maxGaps)
  }

  listAt(atMs: number): readonly string[] {
    return [
      ...this.#open.entries().flatMap(([name, fromMs]) => (fromMs <= atMs ? [name] : [])),
      ...this.#closed.flatMap(({ name, fromMs, toMs }) => (fromMs <= atMs && atMs < toMs ? name : [])),
    ]
  }
}
