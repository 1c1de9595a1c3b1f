import { type ReplayDifference, type ReplayResult, replay } from "../../actors/history/replay.ts"
import { describeEntry } from "../../actors/history/describe.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { askAll } from "../../admin/history.ts"
import { type Recording, readRecording, recorded } from "../history/recordings.ts"
import { timeText } from "../history/time.ts"
import { complain, print, reasonOf } from "../../common/output.ts"
import { type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"
import { table } from "../../admin/status/table.ts"
import { isStructured, printStructured } from "../output.ts"

interface ReplayOptions extends DaemonOptions {
  readonly output: Output
}

/** Gives the exit code. */
export async function historyReplayCommand(files: readonly string[], options: ReplayOptions): Promise<number> {
  const { recordings, silent } =
    files.length > 0 ? { recordings: files.map(readRecording), silent: [] } : await ask(options)
  const replays = recordings.map((recording) => ({ by: recording.name, ...replayed(recording) }))
  const differences = replays
    .flatMap(({ by, nodeName = by, differences: own }) => own.map((one) => ({ by: nodeName, ...one })))
    .toSorted((a, b) => a.was.atMs - b.was.atMs)
  const count = (of: (one: ReplayResult) => number) => replays.reduce((sum, one) => sum + of(one), 0)
  const [same, unknown] = [count((one) => one.same), count((one) => one.unknown)]
  if (isStructured(options.output)) printStructured(options.output, { same, unknown, differences })
  else {
    if (differences.length > 0) print(table(differences.flatMap(rowsOf)))
    print(`${same} of ${same + differences.length} decisions come out as they did`)
    if (unknown > 0) print(`${unknown} cannot be made again: the history does not have their facts`)
  }
  for (const one of silent) complain(`troupe: ${one}`)
  if (differences.length > 0) return exitCode.wrong
  return silent.length > 0 || same === 0 ? exitCode.unknown : exitCode.fine
}

async function ask(options: ReplayOptions) {
  return withDaemons(options, async ({ daemons, missing }) => {
    const { heard, silent } = await askAll(daemons, { about: [], facts: true })
    const recordings = heard.map(({ history: { name, entries } }): Recording => ({ name, entries: recorded(entries) }))
    return { recordings, silent: [...missing, ...silent] }
  })
}

function replayed({ name, entries }: Recording): ReplayResult {
  try {
    return replay(entries)
  } catch (thrown) {
    // A much older or newer version wrote the facts, or somebody has changed the file.
    const { version } = entries.findLast((entry) => entry.what === "started") ?? { version: "unknown" }
    throw new UserError(
      `${name}: this program cannot read the facts in it (written by version ${version}): ${reasonOf(thrown)}`,
    )
  }
}

const rowsOf = ({ by, was, now }: ReplayDifference & { readonly by: string }) => [
  [timeText(was.atMs), by, "then", describeEntry(was)],
  ["", "", "now", describeNow(now)],
]

function describeNow(now: ReplayDifference["now"]): string {
  if ("what" in now && now.what === "unchanged") return `changes nothing${now.because ? `: ${now.because}` : ""}`
  if ("what" in now) return describeEntry(now)
  if (now.kind === "release") return "frees its addresses first"
  const what = now.kind === "assign" ? now.addresses.join(", ") : now.families.join(" and ")
  return `asks pool ${now.pool} for ${what}, which nobody did then`
}
