// Runs in ava's own process, and turns its events into a report. With ava's TAP, a failure would lose its excerpt of the
// test and all but one frame of its stack.
import path from "node:path"
import { stripVTControlCharacters } from "node:util"
import type { Event, ObservedRun } from "ava/internal"
import { claimReportFile, createReport } from "./report.ts"

/** The fields of all events that report a failure. ava declares types only for some of them. */
interface Failure {
  readonly type: string
  readonly testFile?: string
  readonly title?: string
  readonly err?: {
    readonly message?: string
    readonly source?: { readonly line: number }
    readonly formattedDetails?: readonly { readonly formatted: string }[]
  }
}

const failureTypes = /failed$|error$|^(uncaught-exception|unhandled-rejection|process-exit)$/
/** The details of the first failures are repeated in the summary. Later ones often follow from those. */
const maxDetails = { failures: 5, lines: 15, columns: 200 }

function describe({ type, testFile, title, err }: Failure, hasDetails: boolean): readonly string[] {
  const place = [testFile && path.relative(".", testFile), err?.source?.line].filter(Boolean).join(":")
  const details = [err?.message ?? "", ...(err?.formattedDetails ?? []).map(({ formatted }) => formatted)]
  const lines = stripVTControlCharacters(details.join("\n")).split("\n").filter(Boolean)
  const shown = hasDetails ? lines.slice(0, maxDetails.lines) : []
  return [`✘ ${place} › ${title ?? type}`, ...shown.map((line) => `    ${line.slice(0, maxDetails.columns)}`)]
}

function listFailures(event: Event): readonly Failure[] {
  if (event.type !== "timeout") return failureTypes.test(event.type) ? [event as Failure] : []
  const err = { message: "It was pending when the run timed out." }
  return [...event.pendingTests].flatMap(([testFile, titles]) =>
    Array.from(titles, (title) => ({ type: event.type, testFile, title, err })),
  )
}

export async function observeRun({ events }: ObservedRun): Promise<void> {
  const write = claimReportFile()
  const report = createReport()
  for await (const event of events) {
    if (event.type === "test-passed") report.passed++
    if (event.type === "selected-test" && (event.skip || event.todo)) report.skipped.push(event.title)
    for (const failure of listFailures(event))
      report.failures.push(...describe(failure, ++report.failed <= maxDetails.failures))
  }
  write(report)
}
