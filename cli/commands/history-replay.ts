import {
  type EventHistoryReplayMismatch,
  type EventHistoryReplayResult,
  verifyEventHistoryByReplay,
} from "../../actors/history/replay.ts"
import { describeEventHistoryEntry } from "../../actors/history/describe.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { fetchDaemonHistories } from "../../admin/history.ts"
import { type SavedEventHistory, readSavedEventHistory, parseRecordedHistoryEntries } from "../history/recordings.ts"
import { formatLocalTime } from "../history/time.ts"
import { printError, print, describeSystemError } from "../../common/output.ts"
import { type DaemonSelectionOptions, withSelectedDaemons } from "../../admin/connect/daemons.ts"
import type { CliOutputFormat } from "../connect-options.ts"
import { formatTable } from "../../admin/table.ts"
import { isStructuredOutput, printJsonOrYaml } from "../output.ts"

interface ReplayOptions extends DaemonSelectionOptions {
  readonly output: CliOutputFormat
}

/**
 * Runs `troupe history replay` and returns the exit code.
 * @throws {UserError} if a recording cannot be read.
 */
export async function runReplayEventHistoryCommand(files: readonly string[], options: ReplayOptions): Promise<number> {
  const { recordings, silent } =
    files.length > 0 ? { recordings: files.map(readSavedEventHistory), silent: [] } : await fetchRecordings(options)
  const replays = recordings.map((recording) => ({ by: recording.name, ...replayRecording(recording) }))
  const differences = replays
    .flatMap(({ by, nodeName = by, differences: own }) => own.map((difference) => ({ by: nodeName, ...difference })))
    .toSorted((a, b) => a.was.atMs - b.was.atMs)
  const count = (select: (replay: EventHistoryReplayResult) => number) =>
    replays.reduce((sum, replay) => sum + select(replay), 0)
  const [same, unknown] = [count((replay) => replay.same), count((replay) => replay.unknown)]
  if (isStructuredOutput(options.output)) printJsonOrYaml(options.output, { same, unknown, differences })
  else {
    if (differences.length > 0) print(formatTable(differences.flatMap(formatDifference)))
    print(
      `Troupe recomputed ${same + differences.length} past address assignments and announcements. The result is unchanged for ${same} of them.`,
    )
    if (unknown > 0)
      print(
        `Troupe could not recompute ${unknown} past address assignments or announcements, because the cluster state at that time was not recorded.`,
      )
  }
  for (const error of silent) printError(`troupe: ${error}`)
  if (differences.length > 0) return exitCode.failed
  return silent.length > 0 || same === 0 ? exitCode.unknown : exitCode.ok
}

async function fetchRecordings(options: ReplayOptions) {
  return withSelectedDaemons(options, async ({ daemons, missing }) => {
    const { responses, silent } = await fetchDaemonHistories(daemons, { subjects: [], includesSnapshots: true })
    const recordings = responses.map(
      ({ history: { name, entries } }): SavedEventHistory => ({ name, entries: parseRecordedHistoryEntries(entries) }),
    )
    return { recordings, silent: [...missing, ...silent] }
  })
}

function replayRecording({ name, entries }: SavedEventHistory): EventHistoryReplayResult {
  try {
    return verifyEventHistoryByReplay(entries)
  } catch (thrown) {
    // Replaying failed, so the history file was either written by an incompatible Troupe version or edited.
    const { version } = entries.findLast((entry) => entry.type === "started") ?? { version: "unknown" }
    throw new UserError(
      `Cannot replay the event history of ${name} (written by Troupe version ${version}): ${describeSystemError(thrown)}`,
    )
  }
}

const formatDifference = ({ by, was, now }: EventHistoryReplayMismatch & { readonly by: string }) => [
  [formatLocalTime(was.atMs), "then", describeEventHistoryEntry(was, by)],
  ["", "now", describeNow(now, by)],
]

function describeNow(now: EventHistoryReplayMismatch["now"], daemonName: string): string {
  if ("type" in now && now.type === "unchanged")
    return `${daemonName} changes nothing${now.reason ? `: ${now.reason}` : ""}`
  if ("type" in now) return describeEventHistoryEntry(now, daemonName)
  if (now.kind === "release") return `${daemonName} releases the Service's current addresses`
  const description = now.kind === "assign" ? now.addresses.join(", ") : now.families.join(" and ")
  return `${daemonName} asks pool ${now.pool} for ${description}`
}
