// The results of a run. A program writes them for its parent, into the file that `TROUPE_TEST_REPORT` names.
import { existsSync, readFileSync, writeFileSync } from "node:fs"

export interface Report {
  passed: number
  failed: number
  /** The titles of the skipped tests. Each ends with its reason in parentheses. */
  readonly skipped: string[]
  /** What has failed, and why. A CI system may keep only the end of a log. */
  readonly failures: string[]
  readonly fileTimes: { readonly file: string; readonly seconds: number }[]
  readonly stageTimes: string[]
}

export const createReport = (): Report => ({
  passed: 0,
  failed: 0,
  skipped: [],
  failures: [],
  fileTimes: [],
  stageTimes: [],
})

/** Returns a function that writes the report, if the parent wants one. The programs that this one starts will not see the name. */
export function claimReportFile(): (report: Report) => void {
  const file = process.env["TROUPE_TEST_REPORT"]
  delete process.env["TROUPE_TEST_REPORT"]
  return (report) => void (file && writeFileSync(file, JSON.stringify(report)))
}

/** Adds the report in `file` to `sum`, and returns it. It is empty if its program has written none. */
export function addReport(sum: Report, file: string): Report {
  const report = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Report) : createReport()
  sum.passed += report.passed
  sum.failed += report.failed
  sum.skipped.push(...report.skipped)
  sum.failures.push(...report.failures)
  sum.fileTimes.push(...report.fileTimes)
  return report
}

export const getSkipReason = (title: string): string =>
  /\(((?:needs|this kernel) .*)\)$/.exec(title)?.[1] ?? "see above"

export function printReport({ passed, failed, skipped, failures, fileTimes }: Report, hint?: string): void {
  if (fileTimes.length > 20) {
    console.log("Slowest files:")
    const slowest = fileTimes.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10)
    for (const { file, seconds } of slowest) console.log(`${seconds.toFixed(0).padStart(6)} s  ${file}`)
  }
  for (const [reason, { length }] of Map.groupBy(skipped, getSkipReason)) console.log(`Skipped ${length}: ${reason}`)
  for (const line of failures) console.log(line)
  if (hint !== undefined) console.log(hint)
  console.log(`${passed} passed, ${failed} failed, ${skipped.length} skipped`)
}
