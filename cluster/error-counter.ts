import type { Log } from "../common/log.ts"

const PERIOD_MS = 60_000
/** The maximum number of distinct error reasons. It is only a safeguard, because the reasons come from a fixed list. */
const MAX_KINDS = 256

/** Counts errors by reason, and logs each reason at most once a minute. */
export class ErrorCounter {
  readonly #log: Log
  readonly #kinds = new Map<string, { total: number; unlogged: number; loggedMs: number }>()

  constructor(log: Log) {
    this.#log = log
  }

  record(kind: string, nowMs: number, message: string, fields: Readonly<Record<string, unknown>>): void {
    const entry = this.#kinds.get(kind) ?? { total: 0, unlogged: 0, loggedMs: -Infinity }
    if (this.#kinds.size < MAX_KINDS) this.#kinds.set(kind, entry)
    entry.total++
    entry.unlogged++
    if (nowMs - entry.loggedMs < PERIOD_MS) return
    this.#log.warn(message, { component: "Memberlist", ...fields, times: entry.unlogged })
    entry.unlogged = 0
    entry.loggedMs = nowMs
  }

  getTotals(): Record<string, number> {
    return Object.fromEntries([...this.#kinds].map(([kind, { total }]) => [kind, total]))
  }
}
