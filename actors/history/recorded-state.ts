import { toChunks } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActivityUpdate } from "./activity.ts"
import type { HistoryEntry, StateEntry } from "./entry.ts"
import { type GroupChange, GroupedSets } from "./grouped-sets.ts"

/** 10,000 addresses on 20 sessions, which are about 4 MB of entries. A speaker with more stops recording its state. */
export const maxStateItems = 200_000
const maxEntryItems = 500

type Kind = ActivityUpdate["kind"]

/** What one speaker answers for and has sent, by its entries. */
export class RecordedState {
  /** False while the entries do not tell all of it. */
  isComplete = false
  readonly #sets = { answers: new GroupedSets(), prefixes: new GroupedSets() }

  get size(): number {
    return this.#sets.answers.size + this.#sets.prefixes.size
  }

  /** Returns false if the entry is about this state, and changes nothing. */
  apply(entry: HistoryEntry): boolean {
    const { type } = entry
    // Each file begins with the whole state, which is no news after the file before it.
    if (type === "recording-started" && entry.repeated && this.isComplete) return false
    if (type === "recording-started" || type === "recording-ended")
      for (const sets of Object.values(this.#sets)) sets.clear()
    if (type === "recording-started" || type === "recording-ended" || type === "started")
      this.isComplete = type === "recording-started"

    const [kind, change] = toChange(entry) ?? []
    if (kind === undefined || change === undefined) return true
    const { added, removed } = this.#sets[kind].apply(change)
    return added.length + removed.length > 0
  }

  /** Returns the entries that record an update. An end comes first, because an address can change its group. */
  toEntries({ kind, atMs, isFull, changes }: ActivityUpdate, reason?: string): readonly StateEntry[] {
    const sets = this.#sets[kind]
    const wanted = new Map(changes.map(({ group, added }) => [group, added]))
    const groups = [...new Set([...sets.groups.keys(), ...wanted.keys()])]
    const all = isFull ? groups.map((group) => sets.diff(group, wanted.get(group) ?? [])) : changes

    const has = (group: string, item: string) => sets.groups.get(group)?.has(item) === true
    const ends = all.flatMap(({ group, removed, reason: own = reason }) =>
      buildEntries(
        kind,
        "removed",
        group,
        removed.filter((item) => has(group, item)),
        omitUndefined({ atMs, reason: own }),
      ),
    )
    const starts = all.flatMap(({ group, added }) =>
      buildEntries(
        kind,
        "added",
        group,
        added.filter((item) => !has(group, item)),
        { atMs },
      ),
    )
    return [...ends, ...starts]
  }

  /** Returns entries that replace all those applied so far. */
  repeat(atMs: number): readonly StateEntry[] {
    if (!this.isComplete) return []
    const common = { atMs, repeated: true } as const
    const list = (kind: Kind) =>
      this.#sets[kind].list().flatMap(({ group, added }) => buildEntries(kind, "added", group, added, common))
    return [{ ...common, type: "recording-started" }, ...list("answers"), ...list("prefixes")]
  }
}

const buildEntries = (
  kind: Kind,
  side: "added" | "removed",
  group: string,
  items: readonly string[],
  common: Pick<StateEntry, "atMs" | "reason" | "repeated">,
): readonly StateEntry[] =>
  Array.from(toChunks(items, maxEntryItems), (part) =>
    kind === "prefixes"
      ? { ...common, type: side === "added" ? "prefixes-sent" : "prefixes-withdrawn", peer: group, prefixes: part }
      : {
          ...common,
          type: side === "added" ? "answers-started" : "answers-ended",
          ips: part,
          ...(group && { owner: group }),
        },
  )

function toChange(entry: HistoryEntry): readonly [Kind, GroupChange] | undefined {
  const { type } = entry
  if (type === "answers-started") return ["answers", { group: entry.owner ?? "", added: entry.ips, removed: [] }]
  if (type === "answers-ended") return ["answers", { group: entry.owner ?? "", added: [], removed: entry.ips }]
  if (type === "prefixes-sent") return ["prefixes", { group: entry.peer, added: entry.prefixes, removed: [] }]
  if (type === "prefixes-withdrawn") return ["prefixes", { group: entry.peer, added: [], removed: entry.prefixes }]
  return undefined
}
