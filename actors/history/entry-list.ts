import { isDeepStrictEqual } from "node:util"
import { type Entry, entryFrom, isAbout } from "./entry.ts"
import { allKnown, type Fact, isFact, isFactLine } from "./facts.ts"
import type { HistoryMetrics, Page, Question } from "./messages.ts"

/** Most entries are shorter. */
export const usualCharacters = 400

/**
 * The newest entries and facts, each as the line of JSON that people and files get. When the list is full, the oldest lines go.
 * Old lines that still hold are kept aside, so that the history always says which node announces what.
 */
export class EntryList {
  readonly #most: number
  /** Of this list, so that nobody takes a position in another one for one in this. */
  readonly #life: string
  #lines: string[] = []
  #atMs: number[] = []
  /** How many entries came before the first line. */
  #forgotten = 0
  #characters = 0
  /** How many of the lines are facts. */
  #facts = 0
  /** Entries since the list began. */
  #written = 0
  /** For each subject, the newest entry that still holds. */
  readonly #holding = new Map<string, { readonly line: string; readonly atMs: number; readonly position: number }>()

  /** `lines`: from an earlier life. */
  constructor(most: number, life: string, lines: readonly string[] = []) {
    this.#most = most
    this.#life = life
    // A new file begins with the entries that still hold. So these lines are in both files.
    const entries = [...new Set(lines)].flatMap((line) => readable(line) ?? [])
    for (const entry of entries.toSorted((a, b) => a.atMs - b.atMs)) this.add(entry)
  }

  /** Gives the line of the entry. Undefined: the entry says nothing new. */
  add(entry: Entry | Fact): string | undefined {
    const line = JSON.stringify(entry)
    const position = this.#forgotten + this.#lines.length
    const subject = subjectOf(entry)
    // A Service keeps its address when the controller restarts. An announcement ends with the speaker's process.
    if (entry.what === "started") this.#forget(/^(?!address |fact )/)
    if (entry.what === "fact" && entry.about === "everything" && entry.is === undefined) this.#forget(/^fact /)
    if (subject !== undefined) {
      const known = this.#holding.get(subject)
      if (isBeginning(entry)) {
        if (known !== undefined && saysTheSame(JSON.parse(known.line) as Entry | Fact, entry)) return undefined
        this.#holding.set(subject, { line, atMs: entry.atMs, position })
      } else this.#holding.delete(subject)
    }
    this.#lines.push(line)
    this.#atMs.push(entry.atMs)
    this.#characters += line.length
    if (entry.what === "fact") this.#facts++
    else this.#written++
    while (this.counts.entries > this.#most || this.#characters > this.#most * usualCharacters)
      this.#drop(Math.ceil(this.#lines.length / 10))
    return line
  }

  read({ about, facts = false, sinceMs = 0, after }: Question): Page {
    const total = this.#forgotten + this.#lines.length
    const [life, position, atMs] = (after ?? "").split(".")
    // After a restart the positions count anew. Then the time in `after` says what the asker has seen already.
    const from = life === this.#life ? Number(position) : 0
    const laterThanMs = life === this.#life || after === undefined ? sinceMs : Math.max(sinceMs, Number(atMs))
    const wanted = (line: string, at: number): boolean =>
      at > laterThanMs && (isFactLine(line) ? facts : about.length === 0 || isLineAbout(line, about))
    const aside = [...this.#holding.values()]
      .filter(({ position: at }) => at < this.#forgotten && at >= from)
      .toSorted((a, b) => a.position - b.position)
      .flatMap((one) => (wanted(one.line, one.atMs) ? [one.line] : []))
    const first = Math.max(0, from - this.#forgotten)
    const lines = this.#lines.slice(first).filter((line, i) => wanted(line, this.#atMs[first + i] ?? 0))
    const [oldestMs] = this.#atMs
    const between = facts && aside.length > 0 ? [JSON.stringify(allKnown(oldestMs ?? 0))] : []
    return {
      lines: [...aside, ...between, ...lines],
      next: `${this.#life}.${total}.${this.#atMs.at(-1) ?? 0}`,
      ...(this.#forgotten > 0 && oldestMs !== undefined && { completeSinceMs: oldestMs }),
    }
  }

  /** The entries that still hold, such as announcements that have not ended. The oldest comes first. There is no fact among them. */
  holding(): readonly string[] {
    const lines = [...this.#holding.values()].toSorted((a, b) => a.position - b.position).map(({ line }) => line)
    return lines.filter((line) => !isFactLine(line))
  }

  get counts(): Omit<HistoryMetrics, "lost"> {
    return {
      entries: this.#lines.length - this.#facts,
      characters: this.#characters,
      written: this.#written,
    }
  }

  #drop(count: number): void {
    for (const line of this.#lines.splice(0, count)) {
      this.#characters -= line.length
      if (isFactLine(line)) this.#facts--
    }
    this.#atMs.splice(0, count)
    this.#forgotten += count
    this.#forgetIdleServices()
  }

  /**
   * Forgets the facts of Services without an address and an announcement. Such a Service may be deleted, and then no decision says
   * so. If it is still there, its next decision writes down the facts again.
   */
  #forgetIdleServices(): void {
    const subjects = (service: string) => ["address", "bgp", "layer2"].map((kind) => `${kind} ${service}`)
    for (const subject of this.#holding.keys()) {
      const [, service] = /^fact service (.+)/.exec(subject) ?? []
      if (service !== undefined && !subjects(service).some((one) => this.#holding.has(one)))
        this.#holding.delete(subject)
    }
  }

  /** The entries about these subjects do not hold any more. */
  #forget(which: RegExp): void {
    for (const subject of this.#holding.keys()) if (which.test(subject)) this.#holding.delete(subject)
  }
}

/** A process that was killed may have left half a line. */
function readable(line: string): Entry | Fact | undefined {
  try {
    const value: unknown = JSON.parse(line)
    return isFact(value) ? value : entryFrom(value)
  } catch {
    return undefined
  }
}

/** Most lines need not be parsed. */
const isLineAbout = (line: string, about: readonly string[]): boolean =>
  about.some((name) => line.includes(name)) && isAbout(JSON.parse(line) as Entry, about)

/**
 * Names what lasts, such as an announcement: the next entry about the same subject replaces this one. Undefined: the entry is
 * about a moment.
 */
function subjectOf(entry: Entry | Fact): string | undefined {
  switch (entry.what) {
    case "fact":
      return entry.about === "everything" ? undefined : `fact ${entry.about}`
    case "address-given":
    case "address-kept":
    case "address-freed":
    case "address-refused":
      return `address ${entry.service}`
    case "announcement-begun":
    case "announcement-ended":
      return `${entry.protocol} ${entry.service}`
    case "session-up":
    case "session-down":
      return `session ${entry.peer}`
    case "path-up":
    case "path-down":
      return `path ${entry.address}`
    case "configuration-adopted":
    case "configuration-refused":
      return "configuration"
    case "started":
    case "stopped":
    case "taken-over":
    case "given-back":
    case "handed-over":
    case "conflict":
    case "split-brain":
    case "routes-sent":
    case "actor-crashed":
      return undefined
  }
}

const endings: ReadonlySet<string> = new Set<Entry["what"]>([
  "address-freed",
  "address-refused",
  "announcement-ended",
  "session-down",
  "path-down",
  "configuration-adopted",
])
const isBeginning = (entry: Entry | Fact): boolean =>
  entry.what === "fact" ? entry.is !== undefined : !endings.has(entry.what)

/** An actor that was restarted tells everything again. */
const saysTheSame = (a: Entry | Fact, b: Entry | Fact): boolean =>
  isDeepStrictEqual({ ...a, atMs: 0 }, { ...b, atMs: 0 })
