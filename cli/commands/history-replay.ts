import { type ReplayDifference, type ReplayResult, replayDecisions } from "../../actors/history/replay.ts"
import { describeEntry } from "../../actors/history/describe.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { fetchHistories } from "../../admin/history.ts"
import { type HistoryRecording, readRecording, parseRecordedEntries } from "../history/recordings.ts"
import { formatLocalTime } from "../history/time.ts"
import { printError, print, describeSystemError } from "../../common/output.ts"
import { type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { formatTable } from "../../admin/table.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

interface ReplayOptions extends DaemonOptions {
  readonly output: OutputFormat
}

/**
 * Runs `troupe history replay` and returns the exit code.
 * @throws {UserError} if a recording cannot be read.
 */
export async function runHistoryReplayCommand(files: readonly string[], options: ReplayOptions): Promise<number> {
  const { recordings, silent } =
    files.length > 0 ? { recordings: files.map(readRecording), silent: [] } : await fetchRecordings(options)
  const replays = recordings.map((recording) => ({ by: recording.name, ...replayRecording(recording) }))
  const differences = replays
    .flatMap(({ by, nodeName = by, differences: own }) => own.map((difference) => ({ by: nodeName, ...difference })))
    .toSorted((a, b) => a.was.atMs - b.was.atMs)
  const count = (select: (replay: ReplayResult) => number) => replays.reduce((sum, replay) => sum + select(replay), 0)
  const [same, unknown] = [count((replay) => replay.same), count((replay) => replay.unknown)]
  if (isStructuredOutput(options.output)) printStructured(options.output, { same, unknown, differences })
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
  return withDaemons(options, async ({ daemons, missing }) => {
    const { responses, silent } = await fetchHistories(daemons, { subjects: [], includesSnapshots: true })
    const recordings = responses.map(
      ({ history: { name, entries } }): HistoryRecording => ({ name, entries: parseRecordedEntries(entries) }),
    )
    return { recordings, silent: [...missing, ...silent] }
  })
}

function replayRecording({ name, entries }: HistoryRecording): ReplayResult {
  try {
    return replayDecisions(entries)
  } catch (thrown) {
    // Replaying failed, so the history file was either written by an incompatible Troupe version or edited.
    const { version } = entries.findLast((entry) => entry.type === "started") ?? { version: "unknown" }
    throw new UserError(
      `Cannot replay the event history of ${name} (written by Troupe version ${version}): ${describeSystemError(thrown)}`,
    )
  }
}

const formatDifference = ({ by, was, now }: ReplayDifference & { readonly by: string }) => [
  [formatLocalTime(was.atMs), "then", describeEntry(was, by)],
  ["", "now", describeNow(now, by)],
]

function describeNow(now: ReplayDifference["now"], daemonName: string): string {
  if ("type" in now && now.type === "unchanged")
    return `${daemonName} changes nothing${now.reason ? `: ${now.reason}` : ""}`
  if ("type" in now) return describeEntry(now, daemonName)
  if (now.kind === "release") return `${daemonName} releases the Service's current addresses`
  const description = now.kind === "assign" ? now.addresses.join(", ") : now.families.join(" and ")
  return `${daemonName} asks pool ${now.pool} for ${description}`
}
