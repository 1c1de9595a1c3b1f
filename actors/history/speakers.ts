import type { SourcedHistoryEntry } from "./merge.ts"

/** The time of which a speaker's records were read. Times are Unix milliseconds on this machine's clock. */
export interface Coverage {
  readonly name: string
  readonly fromMs: number
  /** Set if the speaker has stopped answering. */
  readonly untilMs?: number
  /** Times at which it answered for the last time before a failure. They are signs of life, like its entries. */
  readonly heardMs?: readonly number[]
}

/** `silent`: the other nodes got no response. `stopped`: it shut down, or another node stood in for it. */
export type SpeakerState = "running" | "stopped" | "silent" | "unknown"

interface Gap {
  readonly fromMs: number
  readonly toMs: number
  /** From when the speaker is known to have been gone. */
  readonly stoppedMs: number
}

interface Life {
  /** Its latest entry. */
  lastMs: number
  stoppedMs: number
  readonly gaps: Gap[]
}

/**
 * Finds the times of which a speaker has left no records. One that is killed records nothing, not even its end, so all is unknown
 * from its last sign of life to its next start.
 */
export class SpeakerLives {
  /** When an entry was last by or about each node. */
  readonly lastMentionMs = new Map<string, number>()
  readonly #lives = new Map<string, Life>()
  readonly #coverage: ReadonlyMap<string, Coverage>

  constructor(coverage: readonly Coverage[]) {
    this.#coverage = new Map(coverage.map((one) => [one.name, one]))
  }

  /** Call it with all entries, oldest first, also with those after the moment of interest. */
  apply(entry: SourcedHistoryEntry): void {
    const { by, atMs, type } = entry
    if (entry.component !== "speaker") return
    const other = "node" in entry ? entry.node : "from" in entry ? entry.from : "to" in entry ? entry.to : undefined
    for (const node of [by, other]) if (node !== undefined) this.lastMentionMs.set(node, atMs)
    if (type === "stood-in") {
      const life = this.#getLife(entry.node)
      life.stoppedMs = Math.min(life.stoppedMs, atMs)
    }

    const life = this.#getLife(by)
    if (type === "started" && life.lastMs > -Infinity) life.gaps.push(this.#toGap(by, life, atMs))
    life.lastMs = atMs
    // What a speaker records while it shuts down can follow that entry.
    life.stoppedMs =
      type === "stopped" || (type !== "started" && Math.abs(atMs - life.stoppedMs) < lateEntryMs)
        ? Math.min(atMs, life.stoppedMs)
        : Infinity
  }

  /** Returns the times without records, oldest first. */
  listGaps(node: string): readonly Gap[] {
    const life = this.#getLife(node)
    const { fromMs = Infinity, untilMs } = this.#coverage.get(node) ?? {}
    const before = { fromMs: -Infinity, toMs: fromMs, stoppedMs: fromMs === Infinity ? life.stoppedMs : Infinity }
    const isOver = untilMs !== undefined && fromMs < Infinity
    return [before, ...life.gaps, ...(isOver ? [this.#toGap(node, life, Infinity)] : [])]
  }

  getState(node: string, atMs: number): Exclude<SpeakerState, "silent"> {
    const gap = this.listGaps(node).findLast(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs)
    return gap === undefined ? "running" : gap.stoppedMs <= atMs ? "stopped" : "unknown"
  }

  #toGap(node: string, { lastMs, stoppedMs }: Life, toMs: number): Gap {
    const { heardMs = [], untilMs = Infinity } = this.#coverage.get(node) ?? {}
    const signMs = Math.max(lastMs, ...[...heardMs, untilMs].filter((ms) => ms < toMs))
    return { fromMs: Math.min(signMs + 1, stoppedMs), toMs, stoppedMs }
  }

  #getLife(node: string): Life {
    const life = this.#lives.get(node) ?? { lastMs: -Infinity, stoppedMs: Infinity, gaps: [] }
    this.#lives.set(node, life)
    return life
  }
}

const lateEntryMs = 1_000
