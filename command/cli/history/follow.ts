import { isBookkeeping } from "../../../actors/history/entry.ts"
import { mergeHistories } from "../../../actors/history/merge.ts"
import { printError, print } from "../../../common/output.ts"
import type { OutputFormat } from "../connect-options.ts"
import { tryFetchHistory, type HistoryResponse } from "../../admin/history.ts"
import { formatHistoryEntries } from "./text.ts"
import { isStructuredOutput, printStreamItem } from "../output.ts"

const waitSeconds = 20
const retryMs = 2_000
/** How long new history entries are buffered before printing, so that entries from different nodes can be sorted by time. */
const gatherMs = 200

/** Long-polls the histories of these daemons, and prints new entries until the process ends. */
export async function followHistories(
  responses: readonly HistoryResponse[],
  subjects: readonly string[],
  output: OutputFormat,
): Promise<void> {
  let gathered: HistoryResponse[] = []
  const show = () => {
    const entries = mergeHistories(gathered).filter((entry) => !isBookkeeping(entry))
    gathered = []
    if (isStructuredOutput(output)) for (const entry of entries) printStreamItem(output, entry)
    else if (entries.length > 0) print(formatHistoryEntries(entries))
  }

  async function follow({ daemon, history }: HistoryResponse): Promise<never> {
    let after = history.next
    let isErrorReported = false
    for (;;) {
      const response = await tryFetchHistory(daemon, { subjects, after, waitSeconds })
      if (typeof response === "string") {
        if (!isErrorReported) printError(`troupe: ${response}. Retrying.`)
        isErrorReported = true
        await new Promise((resolve) => setTimeout(resolve, retryMs))
        continue
      }

      after = response.history.next
      if (response.history.entries.length === 0) continue
      isErrorReported = false
      if (gathered.length === 0) setTimeout(show, gatherMs)
      gathered.push(response)
    }
  }

  await Promise.all(responses.map(follow))
}
