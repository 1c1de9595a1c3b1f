import fs from "node:fs"
import { type HistoryEntry, parseHistoryEntry } from "../../actors/history/entry.ts"
import { type ClusterObjectSnapshot, isClusterObjectSnapshot } from "../../actors/history/snapshots.ts"
import type { History } from "../../actors/history/messages.ts"
import { UserError } from "../../common/user-error.ts"
import { describeSystemError } from "../../common/output.ts"
import { parseJson } from "../../kubernetes/client/connection/json.ts"

/** The history entries that one controller or speaker process recorded. */
export interface HistoryRecording {
  readonly name: string
  readonly entries: readonly (HistoryEntry | ClusterObjectSnapshot)[]
}

/**
 * Reads a file of `--history-dir`, or a `history.json` of `troupe collect`.
 * @throws {UserError} if it is unreadable or has no entries.
 */
export function readRecording(file: string): HistoryRecording {
  let text: string
  try {
    text = fs.readFileSync(file, "utf8")
  } catch (thrown) {
    throw new UserError(`${file} cannot be read: ${describeSystemError(thrown)}`)
  }
  // Remove duplicate lines. Rotated history files overlap, and the user may have concatenated several of them.
  const values = [...new Set(text.split("\n"))].map(parseJson)
  const [whole] = values as readonly (Partial<History> | undefined)[]
  const entries = parseRecordedEntries(Array.isArray(whole?.entries) ? whole.entries : values)
  if (entries.length === 0) throw new UserError(`${file} contains no Troupe event history`)
  return { name: whole?.name ?? file, entries }
}

/**
 * Returns the valid records of a saved event history: the events, and the copies of cluster objects that were saved
 * with them.
 */
export const parseRecordedEntries = (values: readonly unknown[]): HistoryRecording["entries"] =>
  values.flatMap((value) => (isClusterObjectSnapshot(value) ? value : (parseHistoryEntry(value) ?? [])))
