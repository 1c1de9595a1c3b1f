import { mergeHistories } from "../../actors/history/merge.ts"
import { printError, print } from "../../common/output.ts"
import type { OutputFormat } from "../connect-options.ts"
import { tryFetchHistory, type HistoryResponse } from "../../admin/history.ts"
import { formatEntries } from "./text.ts"
import { isStructuredOutput, printStreamItem } from "../output.ts"

const waitSeconds = 20
const retryMs = 2_000
/** How long history entries are buffered, so that those of different nodes can be sorted. */
const gatherMs = 200

interface Following {
  /** Names to filter by. */
  readonly subjects: readonly string[]
  /** Called with new entries. */
  readonly onEntries: (responses: HistoryResponse) => void
  /** Called with an error. Returns true to retry. */
  readonly onError: (error: string) => boolean
  readonly stopped?: AbortSignal
}

/** Long-polls one daemon's history. */
export async function followDaemonHistory({ daemon, history }: HistoryResponse, on: Following): Promise<void> {
  let after = history.next
  const isOver = () => on.stopped?.aborted === true
  while (!isOver()) {
    const answer = await tryFetchHistory(daemon, { subjects: on.subjects, after, waitSeconds })
    if (isOver()) return
    if (typeof answer === "string") {
      if (!on.onError(answer)) return
      await new Promise((resolve) => setTimeout(resolve, retryMs))
      continue
    }
    after = answer.history.next
    if (answer.history.entries.length > 0) on.onEntries(answer)
  }
}

/** Prints new entries of these daemons until the process ends. */
export async function printNewEntries(
  responses: readonly HistoryResponse[],
  subjects: readonly string[],
  output: OutputFormat,
): Promise<void> {
  let gathered: HistoryResponse[] = []
  const show = () => {
    const entries = mergeHistories(gathered)
    gathered = []
    if (isStructuredOutput(output)) for (const entry of entries) printStreamItem(output, entry)
    else print(formatEntries(entries))
  }
  const silent = new Set<string>()
  await Promise.all(
    responses.map((one) =>
      followDaemonHistory(one, {
        subjects,
        onEntries(more) {
          silent.delete(one.daemon.name)
          if (gathered.length === 0) setTimeout(show, gatherMs)
          gathered.push(more)
        },
        onError(error) {
          if (!silent.has(one.daemon.name)) printError(`troupe: ${error}. Retrying.`)
          silent.add(one.daemon.name)
          return true
        },
      }),
    ),
  )
}
