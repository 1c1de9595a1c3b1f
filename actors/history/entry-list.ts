import { isDeepStrictEqual } from "node:util"
import { setLruEntry } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type HistoryEntry, isStateEntry, parseHistoryEntry, selectMentions } from "./entry.ts"
import type { HistoryMetrics, HistoryPage, HistoryQuery } from "./messages.ts"
import { RecordedState } from "./recorded-state.ts"

/** Returns the size limit of a history of up to `maxEntries` entries. The budget is 400 characters per entry. */
export const computeBudgetChars = (maxEntries: number): number => maxEntries * 400

/** A Service that is deleted while another controller leads leaves an active entry that nothing ends. */
export const maxActive = 30_000

/** Stores a daemon's event history in memory as JSON lines. When the buffer is full, the oldest lines are dropped. */
export class HistoryBuffer {
  readonly #maxEntries: number
  /** Identifies this buffer. Pagination cursors include the ID, so that a cursor from before a restart can be recognized. */
  readonly #instanceId: string
  #lines: string[] = []
  #atMs: number[] = []
  #dropped = 0
  #characters = 0
  /** The total number of events added to the history. */
  #written = 0
  /**
   * The events that describe the current state, such as the start of an ongoing BGP announcement.
   * These events are kept even when the event history is full.
   */
  readonly #active = new Map<string, { readonly line: string; readonly atMs: number; readonly position: number }>()
  /** What the speaker does now, by all entries. */
  readonly state = new RecordedState()
  /** The same by the dropped entries. The changes that are kept start from there. */
  readonly #base = new RecordedState()
  /** Readers sort by time, so no change of state gets an earlier one than this. */
  #stateMs = 0
  #baseMs = 0

  /** Creates a history buffer and fills it with `lines`, the JSON lines that the daemon saved before its restart. */
  constructor(maxEntries: number, instanceId: string, lines: readonly string[] = []) {
    this.#maxEntries = maxEntries
    this.#instanceId = instanceId
    // Remove duplicate lines. Rotating the history file copies some entries, such as ongoing announcements, to the new
    // file.
    const entries = [...new Set(lines)].flatMap((line) => parseLine(line) ?? [])
    entries.sort((a, b) => a.atMs - b.atMs)
    for (const [i, entry] of entries.entries())
      if (entry.type !== "alive" || (entries[i + 1]?.type ?? "started") === "started") this.add(entry)
  }

  /** Adds a history entry and returns its JSON line, or undefined if it only repeats state that is already recorded. */
  add(given: HistoryEntry): string | undefined {
    if (!this.state.apply(given)) return undefined
    const entry = isStateEntry(given) ? { ...given, atMs: Math.max(given.atMs, this.#stateMs) } : given
    if (isStateEntry(entry) || entry.type === "started") this.#stateMs = entry.atMs

    const line = JSON.stringify(entry)
    const position = this.#dropped + this.#lines.length
    const subject = getSubject(entry)
    // A restart ends the daemon's sessions and announcements. Only address assignments outlive it.
    if (entry.type === "started")
      for (const key of this.#active.keys()) if (!key.startsWith("address ")) this.#active.delete(key)
    if (subject !== undefined) {
      const known = this.#active.get(subject)
      if (!endings.has(entry.type)) {
        const isRepeat = known !== undefined && isDuplicate(JSON.parse(known.line) as HistoryEntry, entry)
        setLruEntry(this.#active, subject, isRepeat ? known : { line, atMs: entry.atMs, position }, maxActive)
        if (isRepeat) return undefined
      } else this.#active.delete(subject)
    }
    this.#lines.push(line)
    this.#atMs.push(entry.atMs)
    this.#characters += line.length
    this.#written++
    while (this.#lines.length > this.#maxEntries || this.#characters > computeBudgetChars(this.#maxEntries))
      this.#drop(Math.ceil(this.#lines.length / 10))
    return line
  }

  /** Returns the history entries that match a query as JSON lines, oldest first, with the cursor for the next query. */
  read({ subjects, sinceMs = 0, after, hasState }: HistoryQuery): HistoryPage {
    const total = this.#dropped + this.#lines.length
    const [instanceId, position, atMs] = (after ?? "").split(".")
    // Resume at the position where the previous page of events ended, unless the daemon has restarted since then.
    const from = instanceId === this.#instanceId ? Number(position) : 0
    // A daemon restart renumbers the event history, so an older pagination cursor resumes by timestamp instead.
    const laterThanMs =
      instanceId === this.#instanceId || after === undefined ? sinceMs : Math.max(sinceMs, Number(atMs))
    const select = (line: string, at: number): string | readonly [] =>
      at > laterThanMs || (hasState && after === undefined && concernsState(line)) ? selectLine(line, subjects) : []
    const olderActive = [...this.#active.values()]
      .filter(({ position: at }) => at < this.#dropped && at >= from)
      .toSorted((a, b) => a.position - b.position)
      .flatMap((active) => select(active.line, active.atMs))
    const first = Math.max(0, from - this.#dropped)
    const lines = this.#lines.slice(first).flatMap((line, i) => select(line, this.#atMs[first + i] ?? 0))
    const [oldestMs] = this.#atMs
    const baseMs = this.#baseMs
    const base = from < this.#dropped && (hasState || baseMs > laterThanMs) ? this.#base.repeat(baseMs) : []
    return omitUndefined({
      lines: [...olderActive, ...base.flatMap((entry) => selectLine(JSON.stringify(entry), subjects)), ...lines],
      next: `${this.#instanceId}.${total}.${this.#atMs.at(-1) ?? 0}`,
      oldestMs,
      completeSinceMs: this.#dropped > 0 ? oldestMs : undefined,
    })
  }

  /**
   * Returns the history events that describe the current state, such as active BGP announcements, as JSON lines.
   * Oldest first.
   */
  listActiveLines(): readonly string[] {
    return [...this.#active.values()].toSorted((a, b) => a.position - b.position).map(({ line }) => line)
  }

  /** Returns the lines from which a new file tells the speaker's state. */
  repeatState(nowMs: number): readonly string[] {
    this.#stateMs = Math.max(this.#stateMs, nowMs)
    return this.state.repeat(this.#stateMs).map((entry) => JSON.stringify(entry))
  }

  get counts(): Omit<HistoryMetrics, "lost"> {
    return {
      entries: this.#lines.length,
      characters: this.#characters,
      written: this.#written,
    }
  }

  #drop(count: number): void {
    for (const line of this.#lines.splice(0, count)) {
      this.#characters -= line.length
      const entry = concernsState(line) ? parseLine(line) : undefined
      if (entry !== undefined && this.#base.apply(entry)) this.#baseMs = entry.atMs
    }
    this.#atMs.splice(0, count)
    this.#dropped += count
  }
}

/** Parses a line of a history file. Returns undefined for an invalid line, such as one cut off by a killed process. */
function parseLine(line: string): HistoryEntry | undefined {
  try {
    return parseHistoryEntry(JSON.parse(line))
  } catch {
    return undefined
  }
}

/** Returns true if `RecordedState` needs the line. */
const concernsState = (line: string): boolean => /"type":"(?:started"|recording-|answers-|prefixes-)/.test(line)

/** Returns what a line says of these names, or all if there are none. The substring tests avoid parsing most lines. */
function selectLine(line: string, names: readonly string[]): string | readonly [] {
  if (names.length === 0) return line
  if (!line.includes('"prefixes":') && !names.some((name) => line.includes(name))) return []
  const selected = selectMentions(JSON.parse(line) as HistoryEntry, names)
  return selected === undefined ? [] : JSON.stringify(selected)
}

/**
 * Returns a key for the state that a history entry describes, such as `session router-1`. A later entry with the same key
 * supersedes the earlier one. Returns undefined for an entry that describes no lasting state.
 */
function getSubject(entry: HistoryEntry): string | undefined {
  switch (entry.type) {
    case "address-assigned":
    case "address-kept":
    case "address-released":
    case "address-refused":
      return `address ${entry.service}`
    case "announcement-started":
    case "announcement-ended":
      return `${entry.protocol} ${entry.service}`
    case "session-up":
    case "session-down":
      return `session ${entry.peer}`
    case "session-wanted":
    case "session-unwanted":
      return `wanted ${entry.peer}`
    case "path-up":
    case "path-down":
      return `path ${entry.address}`
    case "configuration-adopted":
    case "configuration-refused":
      return "configuration"
    case "started":
    case "stopped":
    case "taken-over":
    case "handed-back":
    case "handed-over":
    case "stood-in":
    case "conflict":
    case "split-brain":
    case "routes-sent":
    case "node-silent":
    case "node-responds":
    case "pods-avoided":
    case "avoidance-ended":
    case "actor-crashed":
    case "recording-started":
    case "recording-ended":
    case "answers-started":
    case "answers-ended":
    case "prefixes-sent":
    case "prefixes-withdrawn":
    case "link-down":
    case "link-up":
    case "alive":
      return undefined
  }
}

const endings: ReadonlySet<string> = new Set<HistoryEntry["type"]>([
  "address-released",
  "address-refused",
  "announcement-ended",
  "session-down",
  "session-unwanted",
  "path-down",
  "configuration-adopted",
])

/** Returns true if two entries differ only in their time. */
const isDuplicate = (a: HistoryEntry, b: HistoryEntry): boolean =>
  // Each overwrite of a Service's status is recorded.
  !("overwrittenBy" in b) && isDeepStrictEqual({ ...a, atMs: 0 }, { ...b, atMs: 0 })
