import type { Entry } from "../../../actors/history/entry.ts"
import type { Fact } from "../../../actors/history/facts.ts"
import type { HistoryFiles } from "../../../actors/history/history.ts"

export interface Disk {
  readonly files: HistoryFiles
  readonly recorded: () => readonly (Entry | Fact)[]
}

/** Keeps all that a process writes down, over all its lives. */
export function disk(): Disk {
  const lines: string[] = []
  return {
    files: {
      read: async () => ({ lines, characters: 0 }),
      append: (more) => void lines.push(...more),
      beginWith: (more) => void lines.push(...more),
      written: async () => undefined,
      lost: 0,
    },
    recorded: () => lines.map((line) => JSON.parse(line) as Entry | Fact),
  }
}
