import { listItems } from "./entry.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { RecordedState } from "./recorded-state.ts"
import { SilentNodes } from "./silence.ts"

/** An entry takes about as much memory as this many addresses or prefixes in one. */
const itemsPerEntry = 10

const weigh = (entry: SourcedHistoryEntry): number => 1 + Math.floor(listItems(entry).length / itemsPerEntry)

/**
 * Drops the oldest entries if there are more than `max`, where one with many addresses counts as several. The state that they
 * lead to is repeated in their place, in up to half of the room. A speaker whose state does not fit becomes unknown.
 */
export function trimEntries(entries: readonly SourcedHistoryEntry[], max: number): readonly SourcedHistoryEntry[] {
  let weight = entries.reduce((sum, entry) => sum + weigh(entry), 0)
  if (weight <= max) return entries

  const states = new Map<string, RecordedState>()
  const silent = new SilentNodes()
  let [count, items] = [0, 0]
  // Dropping a tenth more makes this rare.
  for (const entry of entries) {
    if (weight + Math.min(items / itemsPerEntry, max / 2) <= 0.9 * max) break
    count++
    weight -= weigh(entry)
    if (entry.component !== "speaker") continue
    silent.apply(entry)
    const state = states.getOrInsertComputed(entry.by, () => new RecordedState())
    items -= state.size
    state.apply(entry)
    items += state.size
  }

  // A dead node never records that it has stopped, and the entries that say so are dropped.
  for (const node of silent.list()) states.delete(node)
  const atMs = entries[count - 1]?.atMs ?? 0
  let room = max / 2
  const repeated = [...states].flatMap(([by, state]) => {
    const own = state.repeat(atMs).map((entry) => ({ ...entry, by, component: "speaker" }) as const)
    const needed = own.reduce((sum, entry) => sum + weigh(entry), 0)
    if (needed > room) return []
    room -= needed
    return own
  })
  return [...repeated, ...entries.slice(count)]
}
