import type { HistoryEntry } from "../../../actors/history/entry.ts"
import type { HistoryFiles } from "../../../actors/history/history.ts"

interface Disk {
  readonly files: HistoryFiles
  readonly recorded: () => readonly HistoryEntry[]
}

/** In-memory history files that keep every line across restarts. */
export function disk(): Disk {
  const lines: string[] = []
  return {
    files: {
      read: async () => ({ lines, characters: 0 }),
      append: (more) => void lines.push(...more),
      rotate: (more) => void lines.push(...more),
      flush: async () => undefined,
      lost: 0,
    },
    recorded: () => lines.map((line) => JSON.parse(line) as HistoryEntry),
  }
}
